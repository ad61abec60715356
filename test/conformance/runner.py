"""Runs black-box cases in parallel, and decides which failed ones get another attempt.

Only a `lib.Transient` failure (start-up or timing) is retried. Any other failure may be a lost,
repeated or forbidden message, so it is final, also when it occurs during a retry.
"""

import time
from collections import Counter, deque
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from typing import NamedTuple

from lib import Skip, Transient

SAMPLE_SECONDS = 0.5
MIN_IDLE_SHARE = 0.35
# Cases that mostly wait are busy at their start, so they do not all start together.
WAITING_CASE_GAP_SECONDS = 2


class Case(NamedTuple):
    name: str
    run: Callable[[], None]
    # A case that sleeps most of the time starts first and does not count against `jobs`.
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


class Cores:
    """Watches the machine's idle time. Without /proc/stat, the cores never count as idle."""

    def __init__(self):
        self._sampled_at, self._ticks = time.monotonic(), self._read()

    def were_idle(self):
        """True at most once per sample, so that the load of one extra case shows before the next starts."""
        if time.monotonic() - self._sampled_at < SAMPLE_SECONDS:
            return False
        before, self._ticks, self._sampled_at = self._ticks, self._read(), time.monotonic()
        return self._ticks[0] - before[0] > MIN_IDLE_SHARE * (self._ticks[1] - before[1])

    @staticmethod
    def _read():
        """The idle and the total clock ticks."""
        try:
            with open("/proc/stat") as stat:
                ticks = [int(word) for word in stat.readline().split()[1:9]]
        except OSError:
            return 0, 0
        return ticks[3], sum(ticks)


def attempt_all(cases, jobs, extra_jobs):
    """Yields (case, exception, seconds) as the cases end. Up to `extra_jobs` more run while the cores are idle."""
    queue, running, cores = deque(case for case in cases if not case.mostly_waits), {}, Cores()
    with ThreadPoolExecutor(len(cases)) as pool:
        for case in cases:
            if case.mostly_waits:
                running[pool.submit(attempt, case)] = case
                wait(running, WAITING_CASE_GAP_SECONDS)
        while queue or running:
            busy = sum(not case.mostly_waits for case in running.values())
            if queue and (busy < jobs or (cores.were_idle() and busy < jobs + extra_jobs)):
                case = queue.popleft()
                running[pool.submit(attempt, case)] = case
                continue
            for future in wait(running, SAMPLE_SECONDS, FIRST_COMPLETED).done:
                yield running.pop(future), *future.result()


def run_cases(cases, jobs, retries, verbose=False, extra_jobs=0):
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
    for case, error, seconds in attempt_all(cases, jobs, extra_jobs):
        if retries and isinstance(error, Transient):
            to_retry.append((case, error))
        else:
            report(case, error, seconds)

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
