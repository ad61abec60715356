"""Power cuts during a download lose nothing that has arrived, and leave no file that blocks a later update."""

import glob
import os
import signal

from aptkit import write
from lib import eq, true
from updatekit import main, sent, traffic, updated

SIZE, PER_RUN = 3_000_000, 600_000


def cut_download(device, job):
    write("/run/slow", "")
    before, process = traffic(), device.begin(job)
    device.env.wait("a part of the package", lambda: traffic() >= before + PER_RUN, 60)
    device.stop(process, signal.SIGKILL)
    os.remove("/run/slow")
    device.boot()


def each_run_adds_to_the_download(device):
    device.offer_frond(2, SIZE)
    for job in ("update-frond", "update", "update-frond"):
        cut_download(device, job)
    eq(device.request("update-frond"), updated(1, 2))
    true(sent(".deb")[-1] < SIZE - 2 * PER_RUN, f"responses: {sent('.deb')}")


def a_replaced_package_arrives(device):
    device.offer_frond(2, SIZE)
    cut_download(device, "update-frond")
    device.index["frond"] = "\n"
    device.offer_frond(2, SIZE)
    eq(device.request("update-frond"), updated(1, 2))


def a_damaged_part_is_fetched_again(device):
    device.offer_frond(2, SIZE)
    cut_download(device, "update-frond")
    with open(glob.glob("/var/cache/frond-update/next/partial/*")[0], "r+b") as part:
        part.write(bytes(4096))
    eq(device.request("update-frond"), updated(1, 2))


def damaged_lists_are_fetched_again(device):
    damages = [("Packages", lambda text: b""), ("Packages", lambda text: text[:99]), ("Release", lambda text: b"")]
    for version, (name, damage) in enumerate(damages, 2):
        device.offer_frond(version)
        device.shell("apt-get -qq update")
        [path] = glob.glob(f"/var/lib/apt/lists/*frond*{name}")
        times = os.stat(path)
        write(path, damage(open(path, "rb").read()))
        os.utime(path, (times.st_atime, times.st_mtime))
        eq(device.request("update" if version == 3 else "update-frond")[0], 0)
        eq(device.state("frond"), f"{version} installed")


def unsynced_packages_in_the_cache_are_fetched_again(device):
    device.shell("dpkg --install " + device.offer("system", "gauge", 1))
    for file in (device.offer("system", "gauge", 2), device.offer_frond(2)):
        write(f"/var/cache/apt/archives/{os.path.basename(file)}", bytes(os.path.getsize(file)))
    eq(device.request("update-frond"), updated(1, 2))
    eq((device.request("update")[0], device.state("gauge")), (0, "2 installed"))


def a_missing_package_fails_the_request(device):
    os.remove(device.offer_frond(2))
    code, answer = device.request("update-frond")
    true(code != 0 and answer.startswith("frond stays at 1: the update failed\nE: Failed to fetch"), answer)


main(
    each_run_adds_to_the_download,
    a_replaced_package_arrives,
    a_damaged_part_is_fetched_again,
    damaged_lists_are_fetched_again,
    unsynced_packages_in_the_cache_are_fetched_again,
    a_missing_package_fails_the_request,
)
