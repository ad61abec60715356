"""Cuts the power of servers on a loop mount. A failure is never retried, because that could hide a loss."""

import argparse
import contextlib
import os
import random
import sys
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).parent.parent / "conformance"))
from card import isolate_mounts
from cuts import CASES
from defaults import DEFAULT_CASES
from failed_syncs import FAILED_SYNC_CASES
from figures import print_table
from hub import HUB_CASES
from lib import Env
from runner import Case, run_cases
from sites import SITE_CASES


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sut", required=True, help="command of the server under test")
    parser.add_argument("--ref", required=True, help="command of the hub")
    parser.add_argument("-k", action="append", default=[], help="run the cases whose name contains this word")
    parser.add_argument("-j", type=int, default=2, help="cases to run at a time")
    parser.add_argument("--only", choices=["figures"], help="measure loss and wear instead")
    args = parser.parse_args()
    if not isolate_mounts():
        return print("skip power cuts: they need Linux, root and loop devices")
    seed = int(os.environ.get("FROND_SEED", "1"))

    def run_case(case, seed):
        with contextlib.closing(Env(args.sut, args.ref)) as env:
            return case(env, random.Random(seed))

    if args.only:
        return print_table(run_case, seed)
    every = DEFAULT_CASES + CASES + HUB_CASES + SITE_CASES + FAILED_SYNC_CASES
    chosen = [case for case in every if not args.k or any(word in case.__name__ for word in args.k)]
    cases = [Case(f"{case.__name__}, seed {seed}", partial(run_case, case, seed)) for case in chosen]
    return run_cases(cases, args.j, retries=0, verbose=True) if cases else "no case was found"


if __name__ == "__main__":
    sys.exit(main())
