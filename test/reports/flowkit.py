"""For scenarios on a link's replacement: a hub cluster behind a line, a leaf below it, and steady traffic."""

import time

import rep  # noqa: F401 (puts the conformance kits on the path)
from leafkit import Cli, linked, links
from linekit import Tally, reading, within
from lib import true
from mesh import conf, joined


def start_hubs(env, start, line, members):
    """Member N has clients on the port cN. Each member announces its address at the far end of the line."""
    hubs = []
    for n in members:
        port = env.port(f"l{n}")
        leafnodes = f'leafnodes {{ port: {port}, advertise: "{line.far}:{port}" }}\n'
        hubs.append(start(conf(n, "hub", members if len(members) > 1 else None, top=leafnodes)))
    if len(members) > 1:
        joined(env, *members)
    return hubs


def start_leaf(env, line, top="", remote=""):
    """The leaf has clients on the port `leaf`. It is given the first member only, and learns of the others."""
    leaf = env.sut(f"""
        listen: 127.0.0.1:{env.port("leaf")}
        http: 127.0.0.1:{env.port("monitor")}
        {top}
        leafnodes {{ remotes: [{{
            url: "nats://{line.far}:{env.port("l1")}"
            {remote}
        }}] }}
    """)
    links(env, "monitor", 1)
    return leaf


class Flow:
    """Numbered messages from a client at one port to a subscriber at another."""

    def __init__(self, env, source, target, subject, queue=""):
        self.subject, self.sent, self._publisher = subject, 0, Cli(env, source)
        subscriber = Cli(env, target)
        subscriber.sub(f"{subject} {queue}".strip())
        linked(env, self._publisher, subscriber, subject)
        self._tally = Tally(subscriber, [])

    def send(self):
        self._publisher.pub(self.subject, reading(self.sent))
        self.sent += 1

    def arrived(self, first=0):
        """The number of messages, from number `first` on, that the subscriber has."""
        return len({number for _, number in self._tally.arrivals[:] if number >= first})

    def expect_all(self, first=0):
        count = self.sent - first
        within(60, lambda: self.arrived(first) == count)
        true(self.arrived(first) == count, f"{self.arrived(first)} of {count} messages on {self.subject} arrived")


def send_for(seconds, *flows, every=0.5):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for flow in flows:
            flow.send()
        time.sleep(every)


def send_until_one_arrives(flow, seconds):
    first, end = flow.sent, time.monotonic() + seconds
    while not flow.arrived(first):
        true(time.monotonic() < end, f"no new link in {seconds} s")
        send_for(0.5, flow)
