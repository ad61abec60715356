"""For scenarios on real TCP: a hub and a leaf at the ends of a `packet_line.Line`, and a count of what arrives."""

import collections
import contextlib
import os
import random
import re
import threading
import time
from functools import partial

import rep
import h
import nk
from jsedge import at_once
from jskit import SEC, Js, scfg
from leafkit import Cli
from lib import Fail, timely, true
from packet_line import enter_own_network

SUBJECTS = ["telemetry.>", "alarm.>", "state.>"]

Arrival = collections.namedtuple("Arrival", "subject number")


def run(case, **variants):
    """Calls case(env, **arguments) for each named dictionary of arguments, side by side."""

    def run_variant(env, name):
        case(env, **variants[name])

    enter_own_network()
    rep.main(at_once(run_variant, *variants))


def within(seconds, check):
    """Whether check() becomes true in that time."""
    end = time.monotonic() + seconds
    while not check():
        if time.monotonic() > end:
            return False
        time.sleep(0.25)
    return True


def reading(number, size=None):
    """A JSON reading of about 90 bytes. With a size, that many random bytes that start with the number."""
    if size:
        return (b'{"n":%d}' % number + os.urandom(size))[:size]
    values = (number, 1790000000000 + 50 * number, 20 + random.random(), 3 + random.random())
    return b'{"n":%d,"device":"pump-7","time":%d,"temperature":%.2f,"pressure":%.3f}' % values


class Tally:
    """A subscriber that records each reading on a thread of its own."""

    def __init__(self, client, subjects):
        self.arrivals = []
        for subject in subjects:
            client.sub(subject)
        threading.Thread(target=self._read, args=(client.c,), daemon=True).start()

    def _read(self, connection):
        with contextlib.suppress(Fail, EOFError, OSError):  # the end of the case closes the connection
            while True:
                _, arguments, _, data = connection.next(timeout=7200)
                if number := re.match(rb'\{"n":(\d+)', data):
                    self.arrivals.append(Arrival(arguments[0], int(number[1])))

    def distinct(self):
        return len(set(self.arrivals[:]))

    def repeated(self):
        arrivals = self.arrivals[:]
        return len(arrivals) - len(set(arrivals))

    def reordered(self):
        """The number of readings that first arrived after a later one of their subject."""
        highest, count = collections.defaultdict(int), 0
        for subject, number in dict.fromkeys(self.arrivals[:]):
            count += number < highest[subject]
            highest[subject] = max(number, highest[subject])
        return count


class Site:
    """A TLS hub with a stream, and a leaf with a spool behind the line. `stored` counts what the stream receives.

    hub:      "frond" or "nats-server".
    settings: "defaults" sets only the spool's subjects, "timeouts" adds longer timeouts, and "recipe" adds
              the other options that docs/links/slow-links.md recommends.
    timeout:  those timeouts, in seconds.
    with_credentials: the hub runs in operator mode, and the leaf logs in with a credentials file.
    """

    def __init__(self, env, line, hub, settings, timeout=10, with_credentials=False):
        self.env, self.line, self.settings, self.timeout = env, line, settings, timeout
        self.published = 0
        self._credentials, self._hub_login = None, {}
        self._tls_timeout = "" if settings == "defaults" else f", timeout: {timeout}"
        self._ping_interval = 'ping_interval: "10m"' if settings == "recipe" else ""
        h.make_ca(env)
        h.make_cert(env, "hub", san=f"IP:{line.far}")
        start_hub = {"frond": env.sut, "nats-server": env.ref}[hub]
        self.hub = start_hub(f"""
            listen: 127.0.0.1:{env.port("hub")}
            server_name: hub
            jetstream {{ store_dir: "{env.dir}/hub" }}
            {self._ping_interval}
            {self._create_operator() if with_credentials else ""}
            leafnodes {{
                port: {env.port("leafnodes")}
                no_advertise: true
                tls {{ cert_file: "{env.dir}/hub.pem", key_file: "{env.dir}/hub.key"{self._tls_timeout} }}
            }}
        """)
        self.stored = self._create_stream()

    def _create_operator(self):
        """Writes the leaf's credentials file, and returns the hub's configuration for operator mode."""
        operator, system, account, user = map(nk.Key, ("operator", "account", "account", "user"))
        self._credentials = rep.writes(self.env, "leaf.creds", nk.creds(nk.user_jwt(account, user.public), user.seed))
        self._hub_login = {"jwt": nk.user_jwt(account, nk.Key("user").public, bearer_token=True)}
        limits = {"disk_storage": -1, "mem_storage": -1, "streams": -1, "consumer": -1}
        return f"""
            operator: "{rep.writes(self.env, "operator.jwt", nk.operator_jwt(operator, system.public))}"
            system_account: {system.public}
            resolver: MEMORY
            resolver_preload {{
                {system.public}: "{nk.account_jwt(operator, system.public, name="SYS")}"
                {account.public}: "{nk.account_jwt(operator, account.public, limits)}"
            }}
        """

    def _create_stream(self):
        connect = partial(Js, self.env, "hub", **self._hub_login)
        tally, admin = Tally(connect(), ["stored"]), connect()
        admin.ok("STREAM.CREATE.T", scfg("T", SUBJECTS, duplicate_window=3600 * SEC))
        consumer = {"durable_name": "c", "deliver_subject": "stored", "ack_policy": "none"}
        admin.ok("CONSUMER.CREATE.T.c", {"stream_name": "T", "config": consumer})
        admin.close()
        # The hub also has a plain subscriber, as most real hubs do.
        Tally(connect(), SUBJECTS)
        return tally

    def start_leaf(self, spool="", leafnodes="", **remote):
        """`spool` and `leafnodes` are added to those blocks. `remote` adds or replaces options of the remote."""
        env = self.env
        options = {
            "url": f'"tls://{self.line.far}:{env.port("leafnodes")}"',
            "tls": f'{{ ca_file: "{env.dir}/ca.pem"{self._tls_timeout} }}',
        }
        if self.settings != "defaults":
            options.update(dial_timeout=f'"{self.timeout}s"', first_info_timeout=f'"{self.timeout}s"')
        if self.settings == "recipe":
            options.update(urgent='["alarm.>"]', linger="5s", max_bandwidth="20KB")
            spool += '\nlatest: ["state.>"]'
        if self._credentials:
            options["credentials"] = f'"{self._credentials}"'
        options["spool"] = f"{{ subjects: {SUBJECTS}\n{spool}\n}}"
        remote_lines = "\n".join(f"{name}: {value}" for name, value in (options | remote).items())
        self.leaf = env.sut(f"""
            listen: 127.0.0.1:{env.port("leaf")}
            http: 127.0.0.1:{env.port("monitor")}
            server_name: leaf
            leafnodes {{
                {self._ping_interval}
                {leafnodes}
                remotes = [ {{
                    {remote_lines}
                }} ]
            }}
        """)

    def publish(self, count=1, subject="telemetry.a", size=None):
        """Publishes numbered readings at the leaf."""
        client = Cli(self.env, "leaf")
        for _ in range(count):
            self.published += 1
            client.pub(subject, reading(self.published, size))
        client.flush(30)
        client.close()

    def remote(self):
        return self.env.http("monitor", "/linkz", 20)["remotes"][0]

    def spooled(self):
        return self.remote()["spool"]["msgs"]

    def missing(self):
        return self.published - self.stored.distinct()

    def close_reasons(self):
        """Why the leaf's links closed, and how often."""
        reasons = re.findall(r"Leafnode connection closed: (.*?)(?: - |$)", self.leaf.text(), re.MULTILINE)
        return dict(collections.Counter(reasons))

    def expect_delivery(self, seconds, exactly_once=False):
        """The stream must have every reading, and the spool must be empty, in that time.

        A reading that is still in the spool is late, which is a timing failure. A lost one is a final failure.
        """
        is_done = within(seconds, lambda: self.missing() == 0 and self.spooled() == 0)
        spooled = self.spooled()
        true(within(5, lambda: self.missing() <= spooled), f"readings were lost: {self}")
        if exactly_once:
            true(self.stored.repeated() == self.stored.reordered() == 0, f"not once and in order: {self}")
        timely(is_done, f"not delivered in {seconds:.0f} s: {self}")

    def __str__(self):
        return (
            f"{self.stored.distinct()} of {self.published} stored, {self.spooled()} in the spool, "
            f"{self.stored.repeated()} repeated, {self.stored.reordered()} reordered; "
            f"link {self.remote()['state']}, {len(self.line.dials)} dials, closes {self.close_reasons()}; "
            f"{self.line.sent[0]} bytes up, {self.line.sent[1]} down"
        )
