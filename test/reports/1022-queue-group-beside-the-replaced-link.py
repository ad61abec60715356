"""A service on a named leaf is in a queue group. A NAT forgets the connection, while all members stay reachable.
Once the new link carries readings, each request must reach the service. The dead link keeps its share of the group,
unless the leaf returns to the member that has it.
"""

import time

from flowkit import Flow, send_for, send_until_one_arrives, start_hubs, start_leaf
from linekit import run
from packet_line import Line


def case(env, hub):
    line = Line(env, 10_000, rtt=0.04, queue=500_000)
    start_hubs(env, getattr(env, hub), line, (1, 2))
    start_leaf(env, line, "server_name: edge")
    readings = Flow(env, "leaf", "c2", "telemetry.a")
    requests = Flow(env, "c2", "leaf", "valve.set", "workers")
    send_for(5, readings, requests)
    line.forget()
    send_until_one_arrives(readings, 65)
    time.sleep(5)
    first = requests.sent
    send_for(10, requests, every=0.25)
    requests.expect_all(first)


run(case, reference={"hub": "ref"}, frond={"hub": "sut"})
