"""The server's user owns device.conf, so the updater reads the configuration with that user's rights."""

import os
import shutil

from aptkit import FROND, write
from lib import eq, true
from updatekit import main, updated

USER, OTHER, GROUP = 61234, 61235, 61236
SECRET = "j9T$made.up.salt$made.up.hash"
CONFIG = "/var/lib/frond/config/device.conf"
# It records the user of each run that reads the configuration.
RECORDING = '#!/bin/sh\ncase "$*" in *server.conf*) id -u >>/run/readers ;; *) echo "$*" >/run/arguments ;; esac\n'


def set_unit(**values):
    branches = "".join(f'*" --property={name} "*) echo {value} ;; ' for name, value in values.items())
    write("/run/bin/systemctl", f'#!/bin/sh\ncase "$*" in {branches}esac\n', 0o755)


def install(device, text, user="frond"):
    """A server whose user has written this text into device.conf."""
    device.shell("sed -i -E '/^(frond|other|keys):/d' /etc/passwd /etc/group")
    for name, number in {"frond": USER, "other": OTHER, "keys": GROUP}.items():
        device.shell(f"echo {name}:x:{number}:{number}::/:/bin/false >>/etc/passwd")
        device.shell(f"echo {name}:x:{number}: >>/etc/group")
    set_unit(User=user)
    write("/etc/frond/server.conf", f'http: "127.0.0.1:8222"\ninclude "../..{CONFIG}"\n')
    write("/var/lib/passwords", f"owner:$y${SECRET}:20000:0:99999:7:::\n", 0o600)
    write(CONFIG, text + "\n", 0o600)
    device.shell(f"chown -R {user}: /var/lib/frond; chmod 700 /var/lib/frond")


def report(device):
    """The report of the real command, from a copy that every user can start."""
    if not os.path.exists("/run/code"):
        for folder in ("bin", "cjs"):
            shutil.copytree(device.checkout / "dist" / folder, f"/run/code/{folder}")
        write("/run/code/node", "")
        device.shell(f"mount --bind {shutil.which('node')} /run/code/node")
        os.mkdir("/run/code/node_modules")
        device.shell(f"mount --bind {device.checkout}/node_modules /run/code/node_modules")
    write("/run/bin/frond", '#!/bin/sh\nexec /run/code/node /run/code/bin/frond.js "$@"\n', 0o755)
    write("/run/bin/journalctl", '#!/bin/sh\necho "the log for $(id -un)"\n', 0o755)
    device.variables["HOME"] = "/root"
    return device.request("report")[1]


def the_report_quotes_no_file_of_root(device):
    install(device, 'include "../../passwords"')
    for unit in ({"User": "frond"}, {}):
        set_unit(**unit)
        answer = report(device)
        true(SECRET not in answer and answer.count("passwords") >= 2, answer)


def the_report_shows_a_fault_in_device_conf_and_the_log(device):
    install(device, "max_paylod: 1MB", "other")
    answer = report(device)
    true("max_paylod" in answer.partition("== frond doctor")[2], answer)
    true(answer.endswith("== log\nthe log for root"), answer)


def the_report_has_the_units_groups_and_capabilities(device):
    install(device, 'include "../../shared.conf"')
    write("/var/lib/shared.conf", "max_paylod: 1MB\n", 0o640)
    os.chown("/var/lib/shared.conf", 0, GROUP)
    true("max_paylod" not in report(device))
    for name, value in (
        ("Group", "keys"),
        ("SupplementaryGroups", f"other {GROUP}"),
        ("AmbientCapabilities", "cap_dac_read_search cap_net_bind_service"),
    ):
        set_unit(User="frond", **{name: value})
        true("max_paylod" in report(device), name)


def a_unit_without_a_user_keeps_the_rights_of_root(device):
    install(device, 'include "../../shared.conf"')
    write("/var/lib/shared.conf", "max_paylod: 1MB\n", 0o600)
    set_unit(LoadState="loaded")
    true("max_paylod" in report(device))


def the_rights_are_the_same_without_setpriv_and_with_a_dynamic_user(device):
    def check():
        write(CONFIG, "max_paylod: 1MB\n", 0o600)
        true("max_paylod" in (answer := report(device)), answer)
        write(CONFIG, 'include "../../../../../var/lib/passwords"\n', 0o600)
        true(SECRET not in (answer := report(device)) and "passwords" in answer, answer)

    install(device, "")
    write("/run/bin/setpriv", "#!/bin/sh\nexit 127\n", 0o755)
    check()
    os.remove("/run/bin/setpriv")
    device.shell("cd /var/lib; mkdir -m 700 private; mv frond private; ln -s private/frond frond")
    set_unit(User="dynamic", Group="dynamic")
    check()
    eq(os.stat("/var/lib/private").st_mode & 0o777, 0o700)


def an_update_never_reads_the_configuration_as_root(device):
    install(device, "")
    write("/run/readers", "", 0o666)
    write("/run/bin/frond-server", RECORDING, 0o755)
    write("/run/bin/sleep", "#!/bin/sh\n", 0o755)
    for version, answer in ((2, FROND), (4, "echo server.conf has no fixed monitoring port\n")):
        files = {"run/bin/frond": RECORDING + answer}
        device.shell("dpkg --install " + device.offer("frond", "frond", version, files))
        device.offer("frond", "frond", version + 1, files)
        code, text = device.request("update-frond")
        eq((code, text.split("\n")[0]), updated(version, version + 1))
    # Each update asks once before the installation, and three times after it.
    eq(open("/run/readers").read().split(), [str(USER)] * 8)


def the_listener_reads_only_the_users_own_files(device):
    install(device, "fleet { strip_prefix: true }")
    write("/run/bin/frond", RECORDING, 0o755)
    write("/run/bin/sleep", "#!/bin/sh\nexit 1\n", 0o755)
    device.boot()
    true(" reply maintenance.* " in open("/run/arguments").read())
    device.shell(f"cp {CONFIG} /var/lib/passwords; ln -sf /var/lib/passwords {CONFIG}")
    device.boot()
    true(" reply commands.pump-1.maintenance.* " in open("/run/arguments").read())


def the_server_reads_its_name_if_the_unit_passes_none(device):
    write("/usr/lib/frond/name-device", "")
    write("/var/lib/frond/name", "FROND_DEFAULT_NAME=pi-3f2a\n")
    for given, name in (("", "pi-3f2a"), ("chosen", "chosen")):
        server = f"{shutil.which('node')} {device.checkout}/dist/bin/frond-server.js -c /etc/frond/server.conf -p -1"
        log = device.start(f"FROND_DEFAULT_NAME={given} exec {server}").stdout
        eq(next(line for line in log if "Name:" in line).split()[-1], name)


main(
    the_report_quotes_no_file_of_root,
    the_report_shows_a_fault_in_device_conf_and_the_log,
    the_report_has_the_units_groups_and_capabilities,
    a_unit_without_a_user_keeps_the_rights_of_root,
    the_rights_are_the_same_without_setpriv_and_with_a_dynamic_user,
    an_update_never_reads_the_configuration_as_root,
    the_listener_reads_only_the_users_own_files,
    the_server_reads_its_name_if_the_unit_passes_none,
)
