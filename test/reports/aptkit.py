"""A device for examples/fleet/maintenance.sh and the packaged updater: the real apt-get, dpkg and nginx, in mounts and
a network of their own. The package `frond` holds the updater, and a shell script that reports one link, so no server
runs. It needs root. SCRIPT=FILE tries another maintenance script."""

import contextlib
import hashlib
import itertools
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import types

import rep  # noqa: F401
from lib import true

CONTROL = bool(os.environ.get("CONTROL"))
PRIVATE = """set -e
for folder in /run /var/lib /var/cache /var/log; do mount -t tmpfs -o mode=755 private $folder; done
mkdir -p /run/up /run/work /run/bin /run/www/frond /run/www/system
mkdir -p /var/lib/dpkg/info /var/lib/dpkg/updates /var/lib/nginx /var/log/apt /var/cache/apt
mount -t overlay etc -o lowerdir=/etc,upperdir=/run/up,workdir=/run/work /etc
mkdir /run/lib-up /run/lib-work
mount -t overlay lib -o lowerdir=/usr/lib,upperdir=/run/lib-up,workdir=/run/lib-work /usr/lib
mkdir -p /etc/frond; for folder in /etc/apt /etc/dpkg /etc/frond; do mount -t tmpfs -o mode=755 private $folder; done
mkdir /etc/apt/apt.conf.d /etc/apt/sources.list.d /etc/apt/preferences.d; : >/var/lib/dpkg/status"""
NGINX = """daemon off; master_process off; pid /run/nginx.pid; events {}
http { log_format short '$uri $status $body_bytes_sent'; access_log /run/access.log short;
  server { listen 127.0.0.1:80; root /run/www; if (-f /run/slow) { set $limit_rate 200k; } } }"""
FROND = "#!/bin/sh\necho '    \"up\": 1,'\n"


def own_machine():
    """Starts this script anew with its own network and mounts."""
    if os.geteuid() != 0:
        sys.exit("this script needs root")
    if not os.environ.get("OWN_MACHINE"):
        os.execvpe("unshare", ["unshare", "-nm", sys.executable, *sys.argv], dict(os.environ, OWN_MACHINE="1"))
    true(os.readlink("/proc/self/ns/mnt") != os.readlink(f"/proc/{os.getppid()}/ns/mnt"), "the mounts are not private")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def write(path, content, mode=0o644):
    path = pathlib.Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    path.chmod(mode)


class Device:
    """Has frond 1 installed, and the two sources `frond` and `system`."""

    def __init__(self, env):
        self.env, self.index = env, {"frond": "", "system": ""}
        self.checkout = pathlib.Path(shlex.split(env.sut_cmd)[-1]).resolve().parents[2]
        script = pathlib.Path(os.environ.get("SCRIPT") or self.checkout / "examples/fleet/maintenance.sh").read_text()
        true(os.environ.get("OWN_MACHINE"), "call own_machine() first")
        subprocess.run(PRIVATE, shell=True, check=True)
        self.variables = {"PATH": "/run/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
        write("/etc/frond/maintenance.sh", script)
        write("/etc/frond/server.conf", "")
        write("/etc/apt/apt.conf.d/path", f'DPkg::Path "{self.variables["PATH"]}";\n')
        write("/run/nginx.conf", NGINX)
        write("/run/bin/sleep", "#!/bin/sh\nexec /bin/sleep 1\n", 0o755)
        write("/run/bin/systemctl", "#!/bin/sh\n", 0o755)
        for name in self.index:
            write(
                f"/etc/apt/sources.list.d/{name}.sources",
                f"Types: deb\nURIs: http://127.0.0.1/{name}\nSuites: ./\nTrusted: yes\n",
            )
            self.write_index(name)
        self.start("exec nginx -e /run/nginx.log -c /run/nginx.conf")
        env.wait("nginx", lambda: os.path.exists("/run/nginx.pid"), 30)
        self.shell("dpkg --install " + self.offer_frond(1))

    def write_index(self, source):
        text = self.index[source].encode()
        write(f"/run/www/{source}/Packages", text)
        suite = {"frond": "stable", "system": "bookworm"}[source]
        write(
            f"/run/www/{source}/Release",
            f"Suite: {suite}\nDate: Thu, 01 Jan 2026 00:00:00 UTC\n"
            f"SHA256:\n {hashlib.sha256(text).hexdigest()} {len(text)} Packages\n",
        )
        # nginx gives times in seconds, so two indexes of one second would look the same.
        for name in ("Packages", "Release"):
            os.utime(f"/run/www/{source}/{name}", (len(text), len(text)))

    def offer(self, source, name, version, files=(), fields=""):
        """Adds a package to a source, and returns its path."""
        root, file = f"/run/build/{name}-{version}", f"/run/www/{source}/{name}_{version}_all.deb"
        control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: nobody\n"
        control += f"Installed-Size: 10\n{fields}Description: a stand-in\n"
        updater = {
            f"usr/lib/frond/updater/{part.name}": part.read_bytes()
            for part in self.checkout.glob("scripts/package/updater/*.sh")
        }
        for path, content in {"DEBIAN/control": control, **(updater if name == "frond" else {}), **dict(files)}.items():
            write(f"{root}/{path}", content, 0o755)
        self.shell(f"dpkg-deb -Znone --build {root} {file}")
        os.utime(file, (1e9, 1e9))
        data = pathlib.Path(file).read_bytes()
        self.index[source] += f"{control}Filename: {os.path.basename(file)}\n"
        self.index[source] += f"Size: {len(data)}\nSHA256: {hashlib.sha256(data).hexdigest()}\n\n"
        self.write_index(source)
        return file

    def offer_frond(self, version, size=0):
        return self.offer("frond", "frond", version, {"run/bin/frond": FROND, "run/frond-data": os.urandom(size)})

    def start(self, command):
        process = subprocess.Popen(
            command,
            shell=True,
            env=self.variables,
            text=True,
            start_new_session=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        self.env.conns.append(
            types.SimpleNamespace(close=lambda: process.poll() is None and self.stop(process, signal.SIGKILL))
        )
        return process

    def stop(self, process, how):
        """Signals the process and all below it, as one event."""
        family = [process.pid]
        for pid in family:
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGSTOP)
                family += map(int, open(f"/proc/{pid}/task/{pid}/children").read().split())
        for each, pid in itertools.product((how, signal.SIGCONT), reversed(family)):
            with contextlib.suppress(OSError):
                os.kill(pid, each)
        process.communicate(timeout=30)

    def shell(self, command):
        process = self.start(command)
        text = process.communicate(timeout=60)[0]
        true(process.returncode == 0, f"{command}: {text}")
        return text

    def begin(self, job):
        return self.start(f"NATS_REQUEST_SUBJECT=maintenance.{job} exec sh /etc/frond/maintenance.sh")

    def request(self, job):
        """The exit code and the answer."""
        process = self.begin(job)
        text = process.communicate(timeout=90)[0]
        return process.returncode, text.strip()

    def boot(self):
        """What the unit does before it listens."""
        self.shell("sh /etc/frond/maintenance.sh listen pump-1 >/dev/null 2>&1")

    def state(self, name):
        return self.shell(f"dpkg-query --show --showformat '${{Version}} ${{db:Status-Status}}' {name}")
