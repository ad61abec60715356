"""A network line that delays, queues and loses IP packets, so that the kernel's real TCP runs over it.

It needs Linux with `unshare`, `ip` and /dev/net/tun, and runs in a network namespace that has no route out.
"""

import fcntl
import heapq
import itertools
import math
import os
import random
import select
import socket
import struct
import subprocess
import sys
import threading
import time

import rep
from lib import true

TUNSETIFF = 0x400454CA
IFF_TUN_WITHOUT_PACKET_INFO = 0x1001
SYN, RST, ACK = 0x02, 0x04, 0x10
UP, DOWN = 0, 1

# The parts of an IPv4 packet without IP options that carries TCP.
IPV4_WITHOUT_OPTIONS = b"\x45"
PROTOCOL = 9
SOURCE, DESTINATION = slice(12, 16), slice(16, 20)
TCP_START = 20
TCP_FLAGS = 33

_line_numbers = itertools.count(1)


def enter_own_network():
    """Restarts this script in an empty network namespace, or skips it where that is impossible."""
    if not os.environ.get("OWN_NETWORK"):
        try:
            subprocess.run(["unshare", "-rn", "ip", "tuntap", "add", "mode", "tun"], check=True, capture_output=True)
        except (OSError, subprocess.CalledProcessError) as error:
            cause = error if isinstance(error, OSError) else " ".join(error.stderr.decode().split())
            rep.skip(f"a network namespace with a TUN device is not available: {cause}")
        os.execvpe("unshare", ["unshare", "-rn", sys.executable, *sys.argv], dict(os.environ, OWN_NETWORK="1"))
    true(not subprocess.check_output(["ip", "-o", "addr"]).strip(), "the network namespace is not empty")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def _checksum(data):
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    return struct.pack("!H", 0xFFFF - (total % 0xFFFF or 0xFFFF))


def _with_addresses_swapped(packet):
    """The checksums stay valid, because they do not depend on the order of the addresses."""
    return packet[: SOURCE.start] + packet[DESTINATION] + packet[SOURCE] + packet[TCP_START:]


def _reset_for(packet):
    """The TCP reset that answers a packet. The line swaps its addresses on delivery."""
    source_port, destination_port, _, acknowledged = struct.unpack_from("!HHII", packet, TCP_START)
    addresses = packet[SOURCE] + packet[DESTINATION]
    ip = struct.pack("!cxH4xBB", IPV4_WITHOUT_OPTIONS, 40, 64, socket.IPPROTO_TCP)  # total length 40, TTL 64
    tcp = struct.pack("!HHI4xBB2x", destination_port, source_port, acknowledged, 0x50, RST)  # header of 5 words
    pseudo_header = addresses + struct.pack("!HH", socket.IPPROTO_TCP, 20)
    return ip + _checksum(ip + addresses) + addresses + tcp + _checksum(pseudo_header + tcp) + bytes(2)


class Line:
    """A connection to `far`:PORT reaches `near`:PORT of this machine through the line.

    up, down: the bandwidth in kbit/s; `down` defaults to `up`.
    rtt:      the round trip in seconds.
    queue:    the bytes that each direction buffers before it drops packets.
    loss:     the share of packets that are lost.
    nat:      the idle seconds after which a NAT forgets a connection and drops its packets.
    resets:   whether the NAT answers the packets of a forgotten connection with a reset.
    is_on:    while this is false, the line drops every packet.
    """

    def __init__(self, env, up=64, down=None, rtt=0.6, queue=32_000, loss=0, nat=math.inf, resets=False, is_on=True):
        true(os.environ.get("OWN_NETWORK"), "call enter_own_network() first")
        number = next(_line_numbers)
        self.near, self.far = f"10.77.{number}.1", f"10.77.{number}.2"
        self.rates = [up, down or up]
        self.rtt, self.queue, self.loss, self.nat, self.resets, self.is_on = rtt, queue, loss, nat, resets, is_on
        self.sent = [0, 0]  # IP bytes up and down, as a carrier bills them
        self.dials = set()  # the client port of each connection attempt
        self._last_seen = {}  # the NAT's table, by client port
        self._busy_until = [0, 0]
        self._in_flight = []  # a heap of (arrival time, sequence number, packet)
        self._sequence = itertools.count()
        self._random = random.Random(1)
        self._is_open = True
        self._device = self._open_device(f"line{number}")
        env.conns.append(self)
        threading.Thread(target=self._run, daemon=True).start()

    def forget(self):
        """Makes the NAT forget every connection now."""
        self._last_seen = {}

    def close(self):
        self._is_open = False

    def _open_device(self, name):
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN_WITHOUT_PACKET_INFO))
        commands = f"""addr add {self.near}/32 dev {name}
            link set {name} up
            route add {self.far} dev {name} src {self.near} congctl cubic\n"""
        subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True)
        return device

    def _run(self):
        while self._is_open:
            next_arrival = self._in_flight[0][0] - time.monotonic() if self._in_flight else 1
            readable, _, _ = select.select([self._device], [], [], min(1, max(0, next_arrival)))
            now = time.monotonic()
            while self._in_flight and self._in_flight[0][0] <= now:
                _, _, packet = heapq.heappop(self._in_flight)
                if self.is_on:
                    os.write(self._device, _with_addresses_swapped(packet))
            if readable:
                packet = os.read(self._device, 2048)
                if self.is_on and packet[:1] == IPV4_WITHOUT_OPTIONS and packet[PROTOCOL] == socket.IPPROTO_TCP:
                    self._pass_nat(packet, now)
        os.close(self._device)

    def _pass_nat(self, packet, now):
        source_port, destination_port = struct.unpack_from("!HH", packet, TCP_START)
        # Servers listen below the range of outgoing ports.
        direction = UP if source_port > destination_port else DOWN
        client_port = max(source_port, destination_port)
        flags = packet[TCP_FLAGS]
        if flags & (SYN | ACK) == SYN:
            self._last_seen[client_port] = now
            self.dials.add(client_port)
        last_seen = self._last_seen.get(client_port)
        if last_seen is not None and now - last_seen <= self.nat:
            self._last_seen[client_port] = now
            self._transmit(packet, direction, now)
        elif self.resets and direction == UP and not flags & RST:
            self._deliver_at(now + self.rtt, _reset_for(packet))

    def _transmit(self, packet, direction, now):
        bytes_per_second = self.rates[direction] * 1000 / 8
        start = max(self._busy_until[direction], now)
        if (start - now) * bytes_per_second > self.queue:
            return
        self._busy_until[direction] = start + len(packet) / bytes_per_second
        self.sent[direction] += len(packet)
        if self._random.random() >= self.loss:
            self._deliver_at(self._busy_until[direction] + self.rtt / 2, packet)

    def _deliver_at(self, arrival, packet):
        heapq.heappush(self._in_flight, (arrival, next(self._sequence), packet))
