"""Measures the table of loss and wear in docs/reference/performance.md. All devices run side by side."""

import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from device import Device

SETTINGS = ("auto", "2m", "5s", "always")
DEVICES, CUTS = 3, 8
SHORTEST_TRIP, LONGEST_TRIP = 10, 130
# The kernel writes back the files of the start within 35 s. A sample is two of the longest intervals.
SETTLE, SAMPLE = 40, 240
YEAR = 365 * 24 * 3600


def drive(device, seconds):
    began = time.time()
    for second in range(int(seconds) + 1):
        device.read()
        device.card.write_back_as_usual()
        time.sleep(max(0, began + min(second + 1, seconds) - time.time()))


def measure(sync, env, rng):
    """Returns the readings that each cut has lost while the link was down, and the GB in a year while it is up."""
    device, trips = Device(env, sync), []
    for _ in range(CUTS):
        device.boot(online=False)
        first = device.acknowledged
        drive(device, rng.uniform(SHORTEST_TRIP, LONGEST_TRIP))
        device.cut()
        trips.append(set(range(first, device.acknowledged)))
    device.boot(online=True)
    delivered = set(device.delivered())
    drive(device, SETTLE)
    before = device.card.bytes_written()
    drive(device, SAMPLE)
    return [len(trip - delivered) for trip in trips], (device.card.bytes_written() - before) * YEAR / SAMPLE / 1e9


def print_table(run_case, first_seed):
    rows = {sync: [] for sync in SETTINGS}
    with ThreadPoolExecutor(len(SETTINGS) * DEVICES) as pool:
        for sync, row in rows.items():
            for seed in range(first_seed, first_seed + DEVICES):
                row.append(pool.submit(run_case, partial(measure, sync), seed))
                time.sleep(4)  # Each start needs CPU time.
    print("| Setting | Mean loss | Largest loss | Writes in a year |")
    for sync, row in rows.items():
        losses = [loss for future in row for loss in future.result()[0]]
        wear = sorted(round(future.result()[1]) for future in row)
        written = f"{statistics.median(wear)} GB ({wear[0]} to {wear[-1]})"
        print(f"| {sync} | {statistics.mean(losses):.1f} | {max(losses)} | {written} |")
