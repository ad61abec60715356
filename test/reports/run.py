"""Runs the scenario scripts of this folder, each in its own process."""

import argparse
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path

import rep
from lib import Fail, Skip, Transient
from runner import Case, run_cases

TIMEOUT_SECONDS = 400
ERROR_OF_EXIT_CODE = {rep.EXIT_TRANSIENT: Transient, rep.EXIT_SKIP: Skip}


def mostly_waits(path):
    """Scenarios on an emulated line spend their time waiting for it, each in its own network namespace."""
    return "from linekit import" in path.read_text()


def number_of(path):
    """Running in this order starts the longest scenarios (92, 93 and 101) early."""
    return int(path.name.partition("-")[0])


def run_script(path, sut, ref):
    process = subprocess.Popen(
        [sys.executable, path.name, sut, ref],
        cwd=path.parent,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )
    try:
        output, _ = process.communicate(timeout=TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired:
        process.send_signal(signal.SIGINT)  # lets the script stop its servers
        try:
            process.communicate(timeout=20)
        except subprocess.TimeoutExpired:
            process.kill()
        raise Fail(f"still running after {TIMEOUT_SECONDS} s") from None
    if process.returncode != 0:
        last_line = output.strip().rpartition("\n")[2]
        message = last_line.partition(f"{path.stem}: ")[2] or " ".join(output.split())[-600:]
        raise ERROR_OF_EXIT_CODE.get(process.returncode, Fail)(message or f"exit code {process.returncode}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--sut", required=True, help="command of the server under test")
    parser.add_argument("--ref", required=True, help="command of the reference server")
    parser.add_argument("-k", action="append", default=[], help="run the scripts whose name contains this word")
    parser.add_argument("-j", type=int, default=3, help="scripts to run at a time")
    parser.add_argument("--only", choices=["lines", "others"], help="run the scripts with or without an emulated line")
    parser.add_argument("--retry", action="store_true", help="retry start-up and timing failures up to twice")
    parser.add_argument("files", nargs="*", type=Path)
    args = parser.parse_args()
    cases = [
        Case(path.stem, partial(run_script, path, args.sut, args.ref), mostly_waits(path))
        for path in args.files or sorted(Path(__file__).parent.glob("[0-9]*.py"), key=number_of)
        if not args.k or any(word in path.name for word in args.k)
        if not args.only or mostly_waits(path) == (args.only == "lines")
    ]
    if not cases:
        sys.exit("no scenario was found")
    sys.exit(run_cases(cases, args.j, retries=2 if args.retry else 0, verbose=True, extra_jobs=args.j // 2))


if __name__ == "__main__":
    main()
