"""A memory card that can lose its power: ext4 in an image, on a loop mount that only this process sees."""

import contextlib
import ctypes
import fcntl
import os
import signal
import struct
import subprocess
import time
from pathlib import Path

libc = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNS, EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH, SYNC_FILE_RANGE_WRITE = 0x20000, 0x8004587D, 2, 2
# The layout of a card's file system. Lazy initialisation would write in the background.
MKFS = "mkfs.ext4 -q -T default -b 4096 -m 0 -E lazy_itable_init=0,lazy_journal_init=0".split()
IMAGE_BYTES = 128 << 20
# By default, Linux looks every 5 s for files that changed 30 s ago, and writes them.
WRITEBACK_INTERVAL, WRITEBACK_AGE = 5, 30


def run(*words):
    subprocess.run(words, check=True, capture_output=True)


def isolate_mounts():
    """Returns false without Linux, root or loop devices. Call it before any thread starts."""
    if not os.access("/dev/loop-control", os.W_OK) or libc.unshare(CLONE_NEWNS) != 0:
        return False
    run("mount", "--make-rprivate", "/")
    return True


class Card:
    def __init__(self, env, name="card"):
        self.env = env
        self.path, self.image = (Path(env.dir, name + suffix).resolve() for suffix in ("", ".img"))
        self.path.mkdir()
        with open(self.image, "wb") as image:
            image.truncate(IMAGE_BYTES)
        run(*MKFS, self.image)
        self._mount()
        env.conns.append(self)

    def _mount(self):
        run("mount", "-o", "loop", self.image, self.path)
        self.changed, self.dirty_since, self.next_writeback = {}, {}, 0

    def _block(self):
        """The device's folder in /sys. The check keeps a cut away from any other file system."""
        device = self.path.stat().st_dev
        block = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}")
        if (block / "loop/backing_file").read_text().strip() != str(self.image):
            raise RuntimeError(f"{self.path} is not on {self.image}")
        return block

    def files(self):
        found = (Path(folder, name) for folder, _, names in os.walk(self.path) for name in names)
        return sorted(path for path in found if path.is_file())

    def bytes_written(self):
        return int((self._block() / "stat").read_text().split()[6]) * 512

    def flush(self, path):
        """One file reaches the card before the others, as the kernel may choose."""
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
            os.fsync(file.fileno())

    def write_back_as_usual(self):
        """Emulates the default writeback where the kernel is set to wait longer. Call it every second."""
        if int(Path("/proc/sys/vm/dirty_expire_centisecs").read_text()) <= 100 * WRITEBACK_AGE:
            return
        now = time.time()
        self.dirty_since.setdefault(Path("/dev", self._block().resolve().name), now)
        for path in self.files():
            with contextlib.suppress(FileNotFoundError):
                changed = path.stat().st_mtime
                if self.changed.get(path) != changed:
                    self.dirty_since.setdefault(path, now)
                self.changed[path] = changed
        if now < self.next_writeback:
            return
        self.next_writeback = now + WRITEBACK_INTERVAL - 0.5
        for path in [path for path, since in self.dirty_since.items() if now - since >= WRITEBACK_AGE]:
            del self.dirty_since[path]
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                libc.sync_file_range(file.fileno(), ctypes.c_int64(0), ctypes.c_int64(0), SYNC_FILE_RANGE_WRITE)

    def cut(self, *processes):
        """Takes the power from the card and these processes, and mounts the card again."""
        self._block()
        for process in processes:
            process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        folder = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            fcntl.ioctl(folder, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(folder)
        for process in processes:
            process.kill()
            process.wait()
        self.env.wait("the unmount", lambda: subprocess.run(["umount", "-q", self.path]).returncode == 0, 30)
        self._mount()

    def close(self):
        subprocess.run(["umount", "-q", "--lazy", self.path])


class ThinCard(Card):
    """A card whose free blocks have no storage yet. While the pool below it is full, the kernel fails to write them."""

    def __init__(self, env, name="card"):
        self.pool = Path(env.dir, name + "-pool").resolve()
        self.pool.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={IMAGE_BYTES + (8 << 20)}", "pool", self.pool)
        Path(env.dir, name + ".img").symlink_to(self.pool / "image")
        super().__init__(env, name)
        run("fallocate", f"--length={IMAGE_BYTES}", self.image)
        run("fstrim", self.path)

    def fail(self):
        run("sync", "--file-system", self.path)
        run("fstrim", self.path)
        with contextlib.suppress(OSError), open(self.pool / "neighbour", "wb", buffering=0) as file:
            while True:
                file.write(bytes(4096))

    def mend(self):
        (self.pool / "neighbour").unlink()

    def close(self):
        super().close()
        subprocess.run(["umount", "-q", "--lazy", self.pool])
