"""With default settings, the final receiver has each message whose publisher was told that it is safe."""

import time

from card import Card
from cuts import CUTS
from device import TIMEOUT
from jskit import Js
from lib import eq, true
from mqttkit import mq

HUB = """server_name: hub
listen: 127.0.0.1:{p:hub}
http: 127.0.0.1:{p:hubm}
jetstream { store_dir: "{d}/hub/frond", domain: hub
%s
}
mqtt { listen: 127.0.0.1:{p:hubq} }
leafnodes { listen: 127.0.0.1:{p:line} }"""
LEAF = """server_name: van
store_dir: "{d}/leaf/frond"
listen: 127.0.0.1:{p:c}
http: 127.0.0.1:{p:m}
jetstream { domain: van }
mqtt { listen: 127.0.0.1:{p:q} }
leafnodes { remotes: [{ url: "nats://127.0.0.1:{p:line}", spool { subjects: ["telemetry.>"] } }] }"""
BACKLOG = 5000


class Machine:
    """A server with a card of its own."""

    def __init__(self, env, name, conf, card=Card):
        self.env, self.conf, self.card = env, conf, card(env, name)
        self.boot()

    def boot(self):
        self.server = self.env.sut(self.conf)

    def switch_off(self):
        self.card.cut(self.server.proc)

    def cut(self):
        self.switch_off()
        self.boot()


def default_hub_and_leaf_lose_no_reading(env, rng):
    """Each reading has its own subject, so a repeat cannot hide a loss."""
    hub, leaf, sent = Machine(env, "hub", HUB % ""), Machine(env, "leaf", LEAF), 0
    Js(env, "hub").stream("READINGS", ("telemetry.>",))

    def publish(by_flush, by_puback):
        nonlocal sent
        program, sensor = Js(env), mq(env, "sensor")
        for _ in range(by_flush):
            sent += 1
            program.pub(f"telemetry.{sent}", b"4.2")
        program.flush(TIMEOUT)
        for _ in range(by_puback):
            sent += 1
            sensor.pub(f"telemetry/{sent}", "4.2", 1)

    def wait_for_spool(at_most):
        def waiting():
            return env.http("m", "/linkz", TIMEOUT)["remotes"][0]["spool"]["msgs"]

        env.wait("the spool's delivery", lambda: waiting() <= at_most, 2 * TIMEOUT, 0.01)

    publish(10, 10)
    wait_for_spool(0)
    for machine in (hub, leaf) * max(1, CUTS // 6):
        hub.switch_off()
        publish(BACKLOG, rng.randint(1, 20))
        leaf.cut()
        publish(rng.randint(1, 20), 0)
        leaf.cut()
        hub.boot()
        wait_for_spool(rng.randint(BACKLOG // 2, BACKLOG))
        machine.cut()
        wait_for_spool(0)
    hub.cut()
    eq(Js(env, "hub").state("READINGS").get("num_subjects", 0), sent, "readings in the stream:")


def default_streams_keep_what_they_acknowledge(env, _rng):
    """Each way has its own cut, because one sync would cover the others."""
    hub = Machine(env, "hub", HUB % "")
    client = Js(env, "hub")
    client.stream(allow_atomic=True, allow_batched=True)
    client.stream("KV_locks", ("$KV.locks.>",), max_msgs_per_subject=1)
    client.stream("JOBS", ("jobs",), retention="workqueue")
    client.stream("DONE", (), sources=[{"name": "JOBS"}])
    client.put("$KV.locks.door", b"old")

    def atomic(client):
        client.pubr("s.x", b"1", "Nats-Batch-Id: a", "Nats-Batch-Sequence: 1", "Nats-Batch-Commit: 1")

    def fast(client):
        sid = client.sub("_INBOX.fast.>")
        client.pub("s.x", b"1", "_INBOX.fast.b.1.fail.1.0.$FI")
        client.pub("s.x", b"2", "_INBOX.fast.b.1.fail.2.2.$FI")
        while b'"count"' not in client.take(sid, TIMEOUT).data:
            pass

    def source(client):
        client.put("jobs")
        env.wait("an empty queue", lambda: streams()["JOBS"] == 0, TIMEOUT)

    def streams():
        """Unlike the API, monitoring causes no sync."""
        accounts = env.http("hubm", "/jsz?streams=1", TIMEOUT)["account_details"]
        return {one["name"]: one["state"]["messages"] for one in accounts[0]["stream_detail"]}

    found = []
    for publish in (lambda client: client.fill(200), atomic, fast):
        publish(Js(env, "hub"))
        hub.cut()
        found.append(streams()["S"])
    source(Js(env, "hub"))
    hub.cut()
    found.append(streams()["DONE"])
    Js(env, "hub").put("$KV.locks.door", b"new")
    hub.cut()
    eq(found, [200, 201, 203, 1], "messages after a publish, an atomic batch, a fast batch and a source:")
    eq(Js(env, "hub").datas("KV_locks"), [b"new"])


def default_broker_keeps_what_it_acknowledges(env, _rng):
    hub = Machine(env, "hub", HUB % "")
    mq(env, "lamp", "hubq", clean=False).sub("lamp", 1).bye()
    for qos in (1, 2):
        mq(env, "switch", "hubq", clean=False).pub("lamp", f"at {qos}", qos)
        hub.cut()
    mq(env, "switch", "hubq").pub("mode", "night", 1, retain=True)
    hub.cut()
    eq([one.text for one in mq(env, "lamp", "hubq", clean=False).msgs(2)], ["at 1", "at 2"])
    eq(mq(env, "panel", "hubq").sub("mode").msg(TIMEOUT).text, "night")


def default_stores_sync_old_messages_that_nobody_awaits(env, _rng):
    hub, leaf = Machine(env, "hub", HUB % ""), Machine(env, "leaf", LEAF.replace("p:line", "p:dead"))
    Js(env, "hub").stream()
    for port, subject in (("hub", "s.x"), ("c", "telemetry.x")):
        Js(env, port).pub(subject, b"4.2")
    time.sleep(15)
    hub.cut()
    leaf.cut()
    spool = env.http("m", "/linkz", TIMEOUT)["remotes"][0]["spool"]
    eq([Js(env, "hub").state()["messages"], spool["msgs"]], [1, 1], "in the stream and in the spool:")


def sync_interval_always_keeps_deletions(env, _rng):
    hub = Machine(env, "hub", HUB % "sync_interval: always")
    Js(env, "hub").stream()
    Js(env, "hub").consumer()
    for deletion, listing in (("CONSUMER.DELETE.S.C", "CONSUMER.NAMES.S"), ("STREAM.DELETE.S", "STREAM.NAMES")):
        Js(env, "hub").ok(deletion)
        hub.cut()
        true(Js(env, "hub").ok(listing)["total"] == 0, f"{deletion} was undone")


DEFAULT_CASES = [
    default_hub_and_leaf_lose_no_reading,
    default_streams_keep_what_they_acknowledge,
    default_broker_keeps_what_it_acknowledges,
    default_stores_sync_old_messages_that_nobody_awaits,
    sync_interval_always_keeps_deletions,
]
