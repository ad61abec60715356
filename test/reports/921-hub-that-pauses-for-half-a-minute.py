"""A hub on the LAN pauses for 30 s, and its kernel acknowledges every byte. The leaf has no spool, and gets 200 small
messages a second. It must keep its link and deliver all of them afterwards, as nats-server does.
"""

import signal

from flowkit import Flow, send_for, start_hubs, start_leaf
from lib import true
from linekit import run
from packet_line import Line


def case(env):
    line = Line(env, 100_000, rtt=0.001, queue=1_000_000)
    [hub] = start_hubs(env, env.ref, line, (1,))
    leaf = start_leaf(env, line)
    readings = Flow(env, "leaf", "c1", "telemetry.a")
    burst = [readings] * 20
    send_for(3, *burst, every=0.1)
    hub.signal(signal.SIGSTOP)
    send_for(30, *burst, every=0.1)
    hub.signal(signal.SIGCONT)
    send_for(5, *burst, every=0.1)
    readings.expect_all()
    true(env.http("m1", "/leafz")["leafs"][0]["in_msgs"] >= readings.sent, f"the link was replaced: {leaf.text()}")


run(case, pause={})
