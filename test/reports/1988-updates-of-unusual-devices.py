"""Unusual installations get their updates: with maintenance.sh alone, and with unusual sources."""

import os
import shutil

from aptkit import FROND, NGINX, write
from lib import eq, true
from updatekit import main, updated

UPDATER, SCRIPT = "/usr/lib/frond/updater", "/etc/frond/maintenance.sh"
# It records its arguments, and answers the updater's probe unless it has a restricted login.
RECORDING = (
    FROND
    + 'echo "$*" >/run/arguments\n'
    + 'case "$*" in *restricted*) ;; *" request "*) echo use maintenance.report ;; esac\n'
)


def the_script_alone_serves_a_frond_without_a_package(device):
    device.shell("dpkg --purge frond; mount -o remount,ro /var/lib")
    write("/run/bin/frond", RECORDING, 0o755)
    write("/run/bin/sleep", "#!/bin/sh\nexit 1\n", 0o755)
    write("/run/bin/shutdown", '#!/bin/sh\necho "shutdown $*"\n', 0o755)
    device.boot()
    true(open("/run/arguments").read().endswith(f" sh {SCRIPT}\n"))
    true(device.request("report")[1].startswith("== frond links"))
    eq(device.request("reboot"), (0, "shutdown -r +1"))
    as_nobody = f"NATS_REQUEST_SUBJECT=maintenance.reboot TMPDIR=/run/tmp setpriv --reuid 65534 sh {SCRIPT}"
    eq(device.shell(f"mkdir -m 1777 /run/tmp; {as_nobody}"), "shutdown -r +1\n")
    device.shell("mount -o remount,rw /var/lib; dpkg --install " + device.offer("system", "gauge", 1))
    device.offer("system", "gauge", 2)
    eq((device.request("update")[0], device.state("gauge")), (0, "2 installed"))
    eq(device.request("update-frond"), (1, "frond was not installed from its Debian package, so apt cannot update it"))


def the_units_login_does_not_fail_the_probe_after_a_reboot(device):
    device.shell("dpkg --install " + device.offer("frond", "frond", 2, {"run/bin/frond": RECORDING}))
    device.offer("frond", "frond", 3, {"run/bin/frond": RECORDING})
    write("/run/bin/sleep", "#!/bin/sh\n[ $1 != 20 ]\n", 0o755)
    write("/etc/apt/apt.conf.d/cut", 'DPkg::Post-Invoke { "kill -9 -$(cat /run/job)"; };\n')
    device.start(f"echo $$ >/run/job; NATS_REQUEST_SUBJECT=maintenance.update-frond exec sh {SCRIPT}").communicate()
    true(os.path.exists("/var/lib/frond-update/probed"))
    device.variables["NATS_URL"] = "nats://restricted:secret@127.0.0.1:4222"
    device.boot()
    eq(device.state("frond"), "3 installed")


def a_restart_of_the_server_does_not_fail_the_probe(device):
    device.shell("dpkg --install " + device.offer("frond", "frond", 2, {"run/bin/frond": RECORDING}))
    # The client port opens after the updater has waited for ten seconds or more.
    closed = FROND + "[ -e /run/open ] && echo use maintenance.report\n"
    write("/run/bin/sleep", "#!/bin/sh\n[ $1 -lt 10 ] || touch /run/open\n", 0o755)
    device.offer("frond", "frond", 3, {"run/bin/frond": closed})
    eq(device.request("update-frond"), updated(2, 3))


def a_login_in_the_url_may_have_an_apostrophe(device):
    write("/run/passwords", "acme:{PLAIN}it's\n")
    login = "listen 127.0.0.1:81; auth_basic apt; auth_basic_user_file /run/passwords;"
    write("/run/login.conf", NGINX.replace("nginx.pid", "login.pid").replace("listen 127.0.0.1:80;", login))
    device.start("exec nginx -e /run/nginx.log -c /run/login.conf")
    device.env.wait("nginx", lambda: os.path.exists("/run/login.pid"), 30)
    device.shell("sed -i s/127.0.0.1/acme:it%27s@127.0.0.1:81/ /etc/apt/sources.list.d/frond.sources")
    device.offer_frond(2)
    eq(device.request("update-frond"), updated(1, 2))


def a_program_that_a_package_starts_does_not_hold_the_job(device):
    device.shell("dpkg --install " + device.offer("system", "gauge", 1))
    program = "while [ ! -e /run/end ]; do /bin/sleep 0.1; done; echo reading && touch /run/survived"
    postinst = f"#!/bin/sh\ncd /run\nnohup sh -c 'touch /run/started; {program}' &\n"
    postinst += "until [ -e /run/started ]; do /bin/sleep 0.1; done\n"
    file = device.offer("system", "gauge", 2, {"DEBIAN/postinst": postinst})
    try:
        eq(device.request("update")[0], 0)
        write("/run/end", "")
        device.env.wait("the program's output", lambda: os.path.exists("/run/survived"), 30)
        # The repair runs the same script.
        device.shell(f"rm /run/end /run/started; dpkg --unpack {file}")
        device.offer_frond(2)
        eq(device.request("update-frond"), updated(1, 2))
    finally:
        write("/run/end", "")
        device.shell("/bin/sleep 0.5")


def a_small_var_cache_leaves_the_download_to_apt(device):
    write("/etc/apt/apt.conf.d/cache", 'Dir::Cache "/run/cache";\n')
    device.shell("mkdir -p /run/cache/archives/partial; mount -o remount,size=1m /var/cache")
    device.offer_frond(2, 2_000_000)
    eq(device.request("update-frond"), updated(1, 2))
    eq(shutil.disk_usage("/var/cache").used, 0)


def arguments_do_not_reach_the_updater(device):
    device.start(f"NATS_REQUEST_SUBJECT=maintenance.other sh {SCRIPT} update touch /run/forced").communicate()
    true(not os.path.exists("/run/forced"))


main(
    the_script_alone_serves_a_frond_without_a_package,
    the_units_login_does_not_fail_the_probe_after_a_reboot,
    a_restart_of_the_server_does_not_fail_the_probe,
    a_login_in_the_url_may_have_an_apostrophe,
    a_program_that_a_package_starts_does_not_hold_the_job,
    a_small_var_cache_leaves_the_download_to_apt,
    arguments_do_not_reach_the_updater,
)
