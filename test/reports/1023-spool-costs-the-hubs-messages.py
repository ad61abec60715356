"""The line to a single hub is down for 45 s, while both sides send a message each second. TCP delivers all of them
afterwards if the leaf keeps its link. A spool for the readings must not cause the loss of the hub's messages.
"""

from flowkit import Flow, send_for, start_hubs, start_leaf
from linekit import run
from packet_line import Line


def case(env):
    line = Line(env, 10_000, rtt=0.04, queue=500_000)
    start_hubs(env, env.ref, line, (1,))
    start_leaf(env, line, "server_name: edge", 'spool { subjects: ["telemetry.>"], dir: "{d}/spool" }')
    flows = Flow(env, "leaf", "c1", "telemetry.a"), Flow(env, "c1", "leaf", "orders.new")
    send_for(5, *flows, every=1)
    line.is_on = False
    send_for(45, *flows, every=1)
    line.is_on = True
    send_for(10, *flows, every=1)
    for flow in flows:
        flow.expect_all()


run(case, outage={})
