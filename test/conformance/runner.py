"""Runs black-box cases in parallel, and decides which failed ones get another attempt.

Only a `lib.Transient` failure (start-up or timing) is retried. Any other failure may be a lost,
repeated or forbidden message, so it is final, also when it occurs during a retry.
"""

import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, as_completed
from typing import NamedTuple

from lib import Skip, Transient


class Case(NamedTuple):
    name: str
    run: Callable[[], None]
    # A case that sleeps most of the time starts at once and does not count against `jobs`.
    mostly_waits: bool = False


def attempt(case):
    """Returns the case's exception (or None) and its duration in seconds."""
    start = time.monotonic()
    try:
        case.run()
        error = None
    except Exception as raised:
        error = raised
    return error, time.monotonic() - start


def run_cases(cases, jobs, retries, verbose=False):
    """Prints every failure, retry and skip, then the totals. Returns the exit code."""
    totals = Counter()

    def report(case, error, seconds):
        label = f"{case.name} ({seconds:.1f} s)"
        if isinstance(error, Skip):
            totals["skipped"] += 1
            print(f"skip {case.name}: {error}", flush=True)
        elif error:
            totals["failed"] += 1
            print(f"FAIL {label}: {error}", flush=True)
        else:
            totals["passed"] += 1
            if verbose:
                print(f"ok   {label}", flush=True)

    to_retry = []
    with ThreadPoolExecutor(jobs) as busy, ThreadPoolExecutor(len(cases)) as waiting:
        running = {(waiting if case.mostly_waits else busy).submit(attempt, case): case for case in cases}
        for future in as_completed(running):
            error, seconds = future.result()
            if retries and isinstance(error, Transient):
                to_retry.append((running[future], error))
            else:
                report(running[future], error, seconds)

    # Retries run alone, because the load of other cases is the usual cause of a timing failure.
    for case, error in to_retry:
        for _ in range(retries):
            print(f"RETRY {case.name}: {error}", flush=True)
            error, seconds = attempt(case)
            if not isinstance(error, Transient):
                break
        report(case, error, seconds)

    print(
        f"{totals['passed']} passed, {totals['failed']} failed, {totals['skipped']} skipped, {len(to_retry)} retried"
    )
    return 1 if totals["failed"] else 0
