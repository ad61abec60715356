"""Runs the cases of the updater, each on a device of its own, and publishes packages with the repository command."""

import os
import pathlib
import shutil
import subprocess
import sys

import rep
from aptkit import FROND, Device, own_machine, write

REPOSITORY = pathlib.Path("/run/www/apt")
SOURCE = "Types: deb\nURIs: http://127.0.0.1/apt\nSuites: stable\nComponents: main\nSigned-By: /run/frond.gpg\n"


def main(*cases):
    """CASE=NAME runs one case."""
    if os.geteuid() != 0 or subprocess.run(["unshare", "-nm", "true"]).returncode != 0:
        rep.skip("it needs root and namespaces")
    for program in ("nginx", "apt-ftparchive", "gpg", "zstd", "ip"):
        if not shutil.which(program):
            rep.skip(f"{program} is missing")
    if not sys.argv[1].rstrip("'").endswith(".js"):
        rep.skip("it tests the clone's scripts, and no executable")
    if name := os.environ.get("CASE"):
        own_machine()
        case = next(case for case in cases if case.__name__ == name)
        rep.main(lambda env, _: case(Device(env)))
    for case in cases:
        done = subprocess.run(
            [sys.executable, *sys.argv], env=dict(os.environ, CASE=case.__name__), capture_output=True, text=True
        )
        if done.returncode != 0:
            print(done.stderr + done.stdout.replace(": ", f": {case.__name__}: ", 1), end="")
            sys.exit(done.returncode)
    print(done.stdout, end="")


def updated(old, new, *lines):
    return 0, "\n".join([f"frond was updated from {old} to {new}", *lines])


def sent(suffix):
    """The size of each response for a file with this suffix."""
    lines = [line.split() for line in open("/run/access.log")]
    return [int(size) for path, _, size in lines if path.endswith(suffix)]


def traffic():
    return int(open("/proc/net/dev").read().split("lo:")[1].split()[0])


class Publisher:
    """Makes a signed repository the device's source. Its packages share 2 MB, and have 0.3 MB of their own."""

    def __init__(self, device):
        self.device, self.shared = device, os.urandom(1_950_000)
        self.variables = dict(os.environ, GNUPGHOME="/run/gpg", PATH="/run/publisher:" + os.environ["PATH"])
        self.run("mkdir -m 700 /run/gpg; gpg --batch --passphrase '' --quick-generate-key Acme ed25519 sign never")
        self.run("gpg --export >/run/frond.gpg")
        write("/etc/apt/sources.list.d/frond.sources", SOURCE)
        self.runs = 0

    def run(self, command):
        script = f"trap 'gpgconf --kill gpg-agent' EXIT; {command}"
        subprocess.run(["sh", "-ec", script], env=self.variables, check=True, capture_output=True)

    def build(self, version):
        files = {"run/bin/frond": FROND, "run/shared": self.shared, "run/own": os.urandom(300_000)}
        return self.device.offer("frond", "frond", version, files)

    def publish(self, file):
        command = self.device.checkout / "scripts/apt-repository.mjs"
        self.run(f"node '{command}' --key Acme --url http://127.0.0.1/apt --out {REPOSITORY} '{file}'")
        # nginx gives times in seconds, so two indexes of one second would look the same.
        self.runs += 1
        for path in REPOSITORY.glob("dists/**/*"):
            os.utime(path, (2e9 + self.runs, 2e9 + self.runs))
        open("/run/access.log", "w").close()
