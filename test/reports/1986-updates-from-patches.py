"""A device rebuilds the new package from a patch. Whatever is wrong with the patch, it gets the right package."""

import os
import signal

from aptkit import write
from lib import eq, true
from updatekit import REPOSITORY, Publisher, main, sent, traffic, updated

PATCH, WHOLE = "downloaded a patch of 0.3 MB", "downloaded the whole package of 2.3 MB"
BASE = "/var/cache/frond-update/base.deb"


def after_one_update(device):
    publisher = Publisher(device)
    publisher.publish(publisher.build(2))
    eq(device.request("update-frond"), updated(1, 2, WHOLE))
    return publisher


def gets_whole_package(device, version, reason):
    code, answer = device.request("update-frond")
    true(code == 0 and answer.startswith(updated(version - 1, version, WHOLE)[1]) and reason in answer, answer)
    eq(open("/run/own", "rb").read(), open(f"/run/build/frond-{version}/run/own", "rb").read())


def later_updates_download_only_a_patch(device):
    publisher = after_one_update(device)
    for version in (3, "10~rc1+a"):
        publisher.publish(publisher.build(version))
    eq(device.request("update-frond"), updated(2, "10~rc1+a", PATCH))
    eq((sent(".deb"), len(sent(".zst"))), ([], 1))
    publisher.publish(publisher.build(10))
    code, answer = device.request("update")
    true(code == 0 and PATCH in answer, answer)
    eq((sent(".deb"), device.state("frond")), ([], "10 installed"))


def a_cut_patch_continues(device):
    publisher = after_one_update(device)
    publisher.shared += os.urandom(1_000_000)
    publisher.publish(publisher.build(3))
    write("/run/slow", "")
    before, job = traffic(), device.begin("update-frond")
    device.env.wait("a part of the patch", lambda: traffic() >= before + 600_000, 60)
    device.stop(job, signal.SIGKILL)
    os.remove("/run/slow")
    eq(device.request("update-frond"), updated(2, 3, "downloaded a patch of 1.3 MB"))
    true(sent(".zst")[-1] < 1_000_000, sent(".zst"))


def a_signed_patch_with_a_wrong_result_is_not_installed(device):
    publisher = after_one_update(device)
    zstd = publisher.device.shell("command -v zstd").strip()
    # This is a valid package of the right size, with one other byte in a file.
    right, forged = publisher.build(3), bytearray(open("/run/www/frond/frond_3_all.deb", "rb").read())
    forged[forged.index(publisher.shared[:32])] ^= 1
    write("/run/forged.deb", bytes(forged))
    write("/run/publisher/zstd", f"#!/bin/sh\n{zstd} -qc --patch-from={BASE} /run/forged.deb\n", 0o755)
    publisher.publish(right)
    gets_whole_package(device, 3, "failed")
    eq(open("/run/shared", "rb").read() == publisher.shared, True)
    # The result of this patch has 20 GB, and the cache has room for 20 MB.
    device.shell(f"head -c 100M /dev/zero | {zstd} -q >/run/frame; mount -o remount,size=20m /var/cache")
    write("/run/publisher/zstd", "#!/bin/sh\nfor n in $(seq 200); do cat /run/frame; done\n", 0o755)
    write("/run/bin/zstd", f'#!/bin/sh\n{zstd} "$@" | dd status=none of=/dev/stdout; df /var/cache >/run/free\n', 0o755)
    publisher.publish(publisher.build(4))
    gets_whole_package(device, 4, "failed")
    true(int(open("/run/free").read().split()[-3]) > 10_000, "the result has filled the disk")


def a_changed_or_missing_file_gives_the_whole_package(device):
    publisher = after_one_update(device)

    def patch():
        return next(REPOSITORY.glob(f"patches/frond_{version - 1}_to_*"))

    faults = [
        (lambda: patch().unlink(), "failed"),
        (lambda: write(patch(), bytes(patch().stat().st_size)), "failed"),
        (lambda: os.truncate(patch(), 10**12), "failed"),
        (lambda: os.remove(BASE), ""),
        (lambda: os.truncate(BASE, 1000), ""),
        (lambda: device.variables.update(PATH="/run/bin:/run/tools:/usr/sbin"), "zstd is not installed"),
    ]
    device.shell("cp -as /usr/bin /run/tools; rm /run/tools/zstd")
    for version, (fault, reason) in enumerate(faults, 3):
        publisher.publish(publisher.build(version))
        fault()
        gets_whole_package(device, version, reason)


def a_repeated_request_is_not_refused_for_its_own_files(device):
    publisher = Publisher(device)
    publisher.publish(publisher.build(2))
    write("/run/bin/sync", '#!/bin/sh\n[ "$1" != partial.deb ] || { rm /run/bin/sync; kill -9 0; }\n', 0o755)
    true(device.request("update-frond")[0] != 0)
    write("/run/bin/df", "#!/bin/sh\n[ -e /var/lib/frond-update ] && echo -9999 || echo 1\n", 0o755)
    eq(device.request("update-frond"), updated(1, 2, f"an earlier attempt {WHOLE}"))


def the_base_gives_way_on_a_nearly_full_disk(device):
    publisher = after_one_update(device)
    publisher.publish(publisher.build(3))
    write("/run/bin/df", f"#!/bin/sh\n[ -e {BASE} ] && echo 1 || echo 20000\n", 0o755)
    gets_whole_package(device, 3, "")


main(
    later_updates_download_only_a_patch,
    a_cut_patch_continues,
    a_signed_patch_with_a_wrong_result_is_not_installed,
    a_changed_or_missing_file_gives_the_whole_package,
    a_repeated_request_is_not_refused_for_its_own_files,
    the_base_gives_way_on_a_nearly_full_disk,
)
