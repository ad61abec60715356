"""Readings pass a machine, a site and a hub with default settings, while each link and each server fails in turn."""

import contextlib
import threading

from defaults import HUB, Machine
from device import TIMEOUT
from jskit import Js
from leafkit import Wire
from lib import eq, true

# Without `no_advertise`, a leaf node would learn the server's own port, and bypass the proxy that is cut.
SITE = """server_name: site
%s
listen: 127.0.0.1:{p:site}
http: 127.0.0.1:{p:sitem}
leafnodes { listen: 127.0.0.1:{p:yard}, no_advertise: true
remotes: [{ url: "nats://127.0.0.1:{p:uplink}" }] }"""
MACHINE = """server_name: machine
store_dir: "{d}/machine/frond"
listen: 127.0.0.1:{p:c}
http: 127.0.0.1:{p:m}
leafnodes { remotes: [{ url: "nats://127.0.0.1:{p:cable}", spool { subjects: ["telemetry.>"] } }] }"""
BURST = 500
SITE_POWER = ("power of", "site")


class Plant:
    def __init__(self, env, site_store):
        self.env, self.sent, self.lock = env, 0, threading.Lock()
        # The group `both` has a member at the site and one at the hub.
        self.got = {name: set() for name in ("site", "site group", "hub", "hub group", "both")}
        self.repeats = {}
        self.wires = {"hub": Wire(env, "uplink", "line"), "site": Wire(env, "cable", "yard")}
        self.servers = {"hub": Machine(env, "hub", HUB.replace("{p:line}", "{p:line}, no_advertise: true") % "")}
        Js(env, "hub").stream("READINGS", ("telemetry.>",))
        self.subscribe("hub")
        self.servers["site"] = Machine(env, "site", SITE % site_store)
        self.subscribe("site")
        self.servers["machine"] = Machine(env, "machine", MACHINE)

    def subscribe(self, place):
        client = self.env.client(place)
        client.send(f"SUB telemetry.> 0\r\nSUB telemetry.> {place} 1\r\nSUB telemetry.> both 2\r\n")
        client.sync(TIMEOUT)

        def count():
            with contextlib.suppress(EOFError, OSError):
                while True:
                    subject, sid, *_ = client.next(60 * TIMEOUT)[1]
                    name, number = (place, place + " group", "both")[int(sid)], int(subject.rpartition(".")[2])
                    with self.lock:
                        if number in self.got[name]:
                            self.repeats[name] = max(number, self.repeats.get(name, 0))
                        self.got[name].add(number)

        threading.Thread(target=count, daemon=True).start()

    def publish(self, count):
        program = self.env.client("c")
        program.send("".join(f"PUB telemetry.{self.sent + n} 3\r\n4.2\r\n" for n in range(count)))
        program.sync(TIMEOUT)
        self.sent += count

    def switch_off(self, name):
        self.servers[name].switch_off()
        if name in self.wires:
            self.wires[name].cut()

    def switch_on(self, name):
        """A plain subscriber misses what arrives before it has reconnected, so the link below waits for it."""
        self.servers[name].boot()
        if name in self.wires:
            self.subscribe(name)
            self.wires[name].mend()

    def await_receivers(self, *names):
        def missing():
            return [self.sent - len(self.got[name]) for name in names]

        self.env.wait(names, lambda: eq(missing(), [0] * len(names), "missing readings:") is None, TIMEOUT)

    def settle(self):
        """Waits until each receiver has each reading. Returns the last reading that each has got again."""

        def is_empty(port):
            spool = self.env.http(port, "/linkz", TIMEOUT)["remotes"][0].get("spool")
            return not spool or spool["msgs"] == 0

        self.env.wait("empty spools", lambda: is_empty("m") and is_empty("sitem"), 2 * TIMEOUT)
        self.await_receivers(*self.got)
        state = Js(self.env, "hub").state("READINGS")
        eq([state["num_subjects"], state["messages"]], [self.sent] * 2, "readings and messages in the stream:")
        with self.lock:
            repeats, self.repeats = self.repeats, {}
        return repeats


def cut_each_in_turn(env, rng, site_store):
    """Each fault returns the number of readings that were published before it, and so may have been in flight."""
    plant = Plant(env, site_store)

    def publish():
        plant.publish(rng.randint(BURST // 2, BURST))

    def cut(part, name):
        before = plant.sent
        if part == "link to":
            plant.wires[name].cut()
            publish()
            plant.wires[name].mend()
        else:
            plant.switch_off(name)
            if name != "machine":
                publish()
            plant.switch_on(name)
        return before

    def cut_in_an_outage(part, name):
        """The site's receivers do not wait for the hub. A site that keeps its power stores no reading twice."""
        before_outage = plant.sent
        plant.wires["hub"].cut()
        publish()
        plant.await_receivers("site", "site group")
        publish()
        before = cut(part, name)
        publish()
        plant.await_receivers("site", "site group")
        plant.wires["hub"].mend()
        return before if (part, name) == SITE_POWER else before_outage

    publish()
    eq(plant.settle(), {}, "repeats without a fault:")
    below = [("link to", "site"), ("power of", "machine"), SITE_POWER]
    for fail, faults in ((cut, [*below, ("link to", "hub"), ("power of", "hub")]), (cut_in_an_outage, below)):
        for fault in faults:
            publish()
            before = fail(*fault)
            for name, last in plant.settle().items():
                may_repeat = last < before and (name.startswith("hub") or fault == SITE_POWER)
                true(may_repeat, f"{name} has got reading {last} again after {fail.__name__}{fault} at {before}")
    plant.servers["hub"].cut()
    eq(Js(env, "hub").state("READINGS")["num_subjects"], plant.sent, "readings in the stream:")


def site_with_a_store_dir_loses_no_reading(env, rng):
    cut_each_in_turn(env, rng, 'store_dir: "{d}/site/frond"')


def site_in_memory_loses_no_reading(env, rng):
    cut_each_in_turn(env, rng, "")


SITE_CASES = [site_with_a_store_dir_loses_no_reading, site_in_memory_loses_no_reading]
