"""Three members announce inner addresses that the leaf cannot reach, and its one configured URL works. After a reset
of the connection, the leaf must be back within 14 s, as nats-server is.
"""

import time

from flowkit import Flow, send_until_one_arrives, start_hubs, start_leaf
from lib import timely
from linekit import run
from packet_line import Line


def case(env):
    line = Line(env, 100_000, rtt=0.002, resets=True)
    start_hubs(env, env.ref, Line(env, is_on=False), (1, 2, 3))
    start_leaf(env, line)
    readings = Flow(env, "leaf", "c1", "telemetry.a")
    time.sleep(2)
    line.forget()
    start = time.monotonic()
    send_until_one_arrives(readings, 80)
    seconds = time.monotonic() - start
    timely(seconds < 14, f"the leaf was back after {seconds:.0f} s")


run(case, reset={})
