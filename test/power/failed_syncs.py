"""A device really fails a sync, and the kernel drops its pages. Nothing in them is acknowledged until it is stored."""

from card import ThinCard
from defaults import HUB, LEAF, Machine
from device import TIMEOUT
from jskit import Js
from lib import eq, true

# Each message needs new blocks.
PADDING = b"." * 24_000


def failed_sync_of_a_stream_is_repaired_by_the_next_start(env, _rng):
    """The kill leaves the server no time for a note."""
    hub = Machine(env, "hub", HUB % "", ThinCard)
    Js(env, "hub").stream()

    def publish(number):
        return Js(env, "hub").pubr("s.x", b"%d" % number + PADDING, f"Nats-Msg-Id: {number}", timeout=TIMEOUT)

    publish(1)
    hub.card.fail()
    true("error" in publish(2), "the sync has not failed")
    hub.server.kill()
    hub.card.mend()
    hub.boot()
    eq([publish(number).get("error") for number in (2, 3)], [None, None], "errors after the start:")
    hub.cut()
    eq([data[:1] for data in Js(env, "hub").datas()], [b"1", b"2", b"3"])


def failed_sync_of_a_spool_is_repaired(env, _rng):
    """The first failure ends while the server runs, and the second one after a kill."""
    leaf = Machine(env, "leaf", LEAF.replace("p:line", "p:dead"), ThinCard)

    def spool():
        return env.http("m", "/linkz", TIMEOUT)["remotes"][0]["spool"]

    def publish():
        program = Js(env)
        program.pub("telemetry.x", PADDING)
        program.flush(TIMEOUT)

    publish()
    for count, is_killed in ((3, False), (5, True)):
        leaf.card.fail()
        publish()
        true(spool().get("error"), "the sync has not failed")
        if is_killed:
            leaf.server.kill()
        leaf.card.mend()
        if is_killed:
            leaf.boot()
        env.wait("a writable spool", lambda: not spool().get("error"), TIMEOUT)
        publish()
        leaf.cut()
        eq([spool()["msgs"], spool().get("damaged", 0)], [count, 0], "messages and damaged ones:")


FAILED_SYNC_CASES = [failed_sync_of_a_stream_is_repaired_by_the_next_start, failed_sync_of_a_spool_is_repaired]
