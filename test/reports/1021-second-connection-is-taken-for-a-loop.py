"""A leaf without `server_name` is below three nats-servers. Either a NAT forgets its connection, or its member pauses
for 50 s. The other members still have the old link's interest, which must not make the second connection look like a
loop. A silent link is suspect within 35 s, and every later reading must arrive.
"""

import signal

from flowkit import Flow, send_for, start_hubs, start_leaf
from linekit import run
from packet_line import Line


def case(env, pauses):
    line = Line(env, 10_000, rtt=0.04, queue=500_000)
    hubs = start_hubs(env, env.ref, line, (1, 2, 3))
    start_leaf(env, line)
    readings = Flow(env, "leaf", "c3", "telemetry.a")
    send_for(5, readings)
    if pauses:
        hubs[0].signal(signal.SIGSTOP)
    else:
        line.forget()
    send_for(36, readings)
    first = readings.sent
    send_for(14, readings)
    hubs[0].signal(signal.SIGCONT)
    send_for(25, readings)
    readings.expect_all(first)


run(case, nat={"pauses": False}, pause={"pauses": True})
