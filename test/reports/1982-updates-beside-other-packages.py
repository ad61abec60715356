"""The updater repairs an interrupted upgrade, waits for apt's locks, and changes no package without need."""

import glob
import os
import signal

from aptkit import FROND, write
from lib import eq, true
from updatekit import Publisher, main, updated

# dpkg runs the old version's postrm after it has written the new files.
PAUSE = "#!/bin/sh\n[ ! -e /run/pause ] || { rm /run/pause; /bin/sleep 60; }\n"
HOOK = '#!/bin/sh\necho "${NEEDRESTART_SUSPEND:+suspended}." >/run/needrestart\n'


def offer_pair(device, version):
    library = device.offer("system", "libgauge", version, {"DEBIAN/postrm": PAUSE})
    return library, device.offer("system", "gauge", version, fields=f"Depends: libgauge (= {version})\n")


def cut_upgrade(device):
    device.shell("dpkg --install " + " ".join(offer_pair(device, 1)))
    offer_pair(device, 2)
    write("/run/pause", "")
    job = device.begin("update")
    device.env.wait("the unpacking", lambda: not os.path.exists("/run/pause"), 60)
    device.stop(job, signal.SIGKILL)
    device.boot()


def states(device):
    return [device.state(name) for name in ("libgauge", "gauge", "frond")]


def update_finishes_a_cut_upgrade(device):
    cut_upgrade(device)
    eq(device.request("update")[0], 0)
    eq(states(device), ["2 installed", "2 installed", "1 installed"])


def update_frond_finishes_a_cut_upgrade(device):
    cut_upgrade(device)
    device.offer_frond(2)
    eq(device.request("update-frond"), updated(1, 2))
    eq(states(device), ["2 installed"] * 3)


def a_cut_in_a_dependency_of_frond_is_repaired(device):
    device.offer("frond", "frond", 2, {"run/bin/frond": FROND}, "Depends: libgauge (>= 2)\n")
    cut_upgrade(device)
    eq(device.request("update")[0], 0)
    eq(states(device), ["2 installed"] * 3)


def a_healthy_device_upgrades_only_frond(device):
    device.shell("dpkg --install " + " ".join(offer_pair(device, 1)))
    offer_pair(device, 2)
    device.shell("apt-get -qq update")
    device.offer_frond(2)
    eq(device.request("update-frond"), updated(1, 2))
    eq(states(device), ["1 installed", "1 installed", "2 installed"])


def no_repair_removes_a_package(device):
    device.shell("dpkg --force-depends --install " + device.offer("system", "gauge", 1, fields="Depends: missing\n"))
    device.offer_frond(2)
    for job in ("update", "update-frond"):
        code, answer = device.request(job)
        true(code != 0 and "could not be repaired" in answer, answer)
    eq([device.state("gauge"), device.state("frond")], ["1 installed"] * 2)


def a_held_package_is_not_downloaded(device):
    device.shell("apt-mark hold frond")
    device.offer_frond(2)
    code, answer = device.request("update-frond")
    true(code != 0 and "Held packages were changed" in answer, answer)
    eq(device.request("update")[0], 0)
    true(".deb" not in open("/run/access.log").read())


def a_request_waits_for_the_daily_download(device):
    for version, job in enumerate(("update-frond", "update"), 2):
        device.offer_frond(version)
        device.index["system"] += f"Package: filler\nVersion: {version}\nDescription: {'x' * 400_000}\n\n"
        device.write_index("system")
        write("/run/slow", "")
        device.start("apt-get -qq update")
        device.env.wait("the daily job", lambda: glob.glob("/var/lib/apt/lists/partial/*system*Packages"), 30)
        eq((device.request(job)[0], device.state("frond")), (0, f"{version} installed"))


def a_wrong_signature_fails_at_once(device):
    publisher = Publisher(device)
    publisher.publish(publisher.build(2))
    publisher.run("gpg --batch --passphrase '' --quick-generate-key Other ed25519; gpg --export Other >/run/frond.gpg")
    write("/run/bin/sleep", "#!/bin/sh\ntouch /run/waited\n", 0o755)
    code, answer = device.request("update-frond")
    true(code != 0 and ("NO_PUBKEY" in answer or "Missing key" in answer), answer)
    true(not os.path.exists("/run/waited"))


def needrestart_leaves_the_job_alone(device):
    write("/run/bin/hook", HOOK, 0o755)
    write("/etc/apt/apt.conf.d/restart", 'DPkg::Post-Invoke { "/run/bin/hook"; };\n')
    for version, (job, seen) in enumerate(
        [("update-frond", "suspended."), ("update", "suspended."), ("update", ".")], 2
    ):
        if seen == ".":
            write("/etc/needrestart/conf.d/frond.conf", "")
        device.offer_frond(version)
        eq((device.request(job)[0], open("/run/needrestart").read().strip()), (0, seen))


main(
    update_finishes_a_cut_upgrade,
    update_frond_finishes_a_cut_upgrade,
    a_cut_in_a_dependency_of_frond_is_repaired,
    a_healthy_device_upgrades_only_frond,
    no_repair_removes_a_package,
    a_held_package_is_not_downloaded,
    a_request_waits_for_the_daily_download,
    a_wrong_signature_fails_at_once,
    needrestart_leaves_the_job_alone,
)
