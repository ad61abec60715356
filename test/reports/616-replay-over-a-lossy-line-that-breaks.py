"""A replay survives a lossy line that breaks twice (nanomq#2432, iotedge#1613).

The leaf uses linger, max_bandwidth and `confirm: stream` together, and logs in with a credentials file. The line
loses 2 % of its packets, and each break drops the data in flight. The stream must get every reading once, in order.
"""

import time

from linekit import Site, run, within
from packet_line import Line


def case(env, hub):
    line = Line(env, up=64, loss=0.02, resets=True)
    site = Site(env, line, hub, "recipe", with_credentials=True)
    site.start_leaf(spool="confirm: stream", max_bandwidth="4KB")
    site.publish(1500)
    deadline = time.monotonic() + 70

    def break_line_after(count):
        within(25, lambda: site.stored.distinct() >= count)
        line.is_on = False
        time.sleep(1)
        line.forget()
        line.is_on = True

    break_line_after(300)
    break_line_after(800)
    site.expect_delivery(deadline - time.monotonic(), exactly_once=True)


run(case, nats_server_hub={"hub": "nats-server"}, frond_hub={"hub": "frond"})
