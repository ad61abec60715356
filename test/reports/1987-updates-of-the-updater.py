"""Each update replaces the updater, and the previous updater undoes a package whose own does not work."""

import glob
import os
import signal

from aptkit import FROND, write
from lib import eq, true
from updatekit import main, updated

UPDATER, SCRIPT = "usr/lib/frond/updater", "/etc/frond/maintenance.sh"
NO_LINK = "#!/bin/sh\necho '    \"up\": 0,'\n"
# It answers the updater's probe as well.
ANSWERING = FROND + 'case "$*" in *" request "*) echo use maintenance.report ;; esac\n'


def offer(device, version, files):
    write("/run/bin/sleep", "#!/bin/sh\n[ $1 != 20 ]\n", 0o755)
    return device.offer("frond", "frond", version, {"run/bin/frond": FROND, **files})


def is_undone(device, fault, old=1):
    code, answer = device.request("update-frond")
    true(code != 0 and answer.startswith(f"frond stays at {old}: the update failed") and fault in answer, answer)
    eq(device.state("frond"), f"{old} installed")


def cut_after_installation(device):
    write("/etc/apt/apt.conf.d/pause", 'DPkg::Post-Invoke { "touch /run/installed; /bin/sleep 60"; };\n')
    job = device.begin("update-frond")
    device.env.wait("the installation", lambda: os.path.exists("/run/installed"), 60)
    device.stop(job, signal.SIGKILL)
    device.shell("rm /etc/apt/apt.conf.d/pause /run/installed")
    device.boot()


def an_update_replaces_the_updater(device):
    text = (device.checkout / "scripts/package/updater/main.sh").read_text()
    offer(device, 2, {f"{UPDATER}/main.sh": text.replace("== log", "== new log")})
    eq(device.request("update-frond"), updated(1, 2))
    true("== new log" in device.request("report")[1])


def a_broken_updater_is_undone(device):
    parts = [os.path.basename(path) for path in glob.glob(f"/{UPDATER}/*")]
    breaks = [(part, "") for part in parts] + [("main.sh", "exit 1\n"), ("download.sh", "if then\n")]
    for version, (part, text) in enumerate(breaks, 2):
        offer(device, version, {f"{UPDATER}/{part}": text})
        is_undone(device, "has a broken updater")
    offer(device, 20, {})
    eq(device.request("update-frond"), updated(1, 20))


def a_broken_updater_or_program_is_undone_after_a_reboot(device):
    for version, path in enumerate([f"{UPDATER}/main.sh", f"{UPDATER}/rollback.sh", "run/bin/frond"], 2):
        offer(device, version, {path: "#!/bin/sh\nexit 1\n"})
        cut_after_installation(device)
        eq(device.state("frond"), "1 installed")


def a_program_that_links_but_cannot_answer_is_undone(device):
    offer(device, 2, {"run/bin/frond": ANSWERING})
    eq(device.request("update-frond"), updated(1, 2))
    offer(device, 3, {})
    is_undone(device, "does not answer maintenance requests", 2)


def a_broken_updater_from_another_installer_is_not_used(device):
    offer(device, 2, {})
    eq(device.request("update-frond"), updated(1, 2))
    device.shell("dpkg --install " + offer(device, 3, {f"{UPDATER}/main.sh": "exit 1\n"}))
    offer(device, 4, {})
    eq(device.request("update-frond"), updated(3, 4))


def the_owners_jobs_run_and_survive_an_update(device):
    text = open(SCRIPT).read().replace("#   ", "").replace("systemctl restart", "echo").replace("/usr/local/s", "/run/")
    write(SCRIPT, text)
    write("/run/bin/my-update", f"#!/bin/sh\ndpkg --install {offer(device, 2, {'run/bin/frond': NO_LINK})}\n", 0o755)
    code, answer = device.request("update")
    true(code != 0 and "frond 2 has no link to the hub: reinstalling 1" in answer, answer)
    eq((device.request("restart-app"), open(SCRIPT).read()), ((0, "my-app"), text))
    for job in ("listen", "check", "probe"):
        eq(device.request(job)[0], 2)


main(
    an_update_replaces_the_updater,
    a_broken_updater_is_undone,
    a_broken_updater_or_program_is_undone_after_a_reboot,
    a_program_that_links_but_cannot_answer_is_undone,
    a_broken_updater_from_another_installer_is_not_used,
    the_owners_jobs_run_and_survive_an_update,
)
