"""An alarm arrives within a minute after a NAT has silently dropped the link (mosquitto#1334, thin-edge.io#4334).

A new connection would work at once, and the spool knows that the hub has not confirmed the alarm.
"""

import time

from linekit import Site, run
from packet_line import Line


def case(env, hub, settings):
    line = Line(env, up=256, rtt=0.2)
    site = Site(env, line, hub, settings)
    site.start_leaf()
    site.publish(1, "alarm.test")
    site.expect_delivery(30)
    time.sleep(3)  # lets the link become idle
    line.forget()
    site.publish(1, "alarm.fire")
    site.expect_delivery(60)


run(
    case,
    nats_server_hub={"hub": "nats-server", "settings": "recipe"},
    frond_hub={"hub": "frond", "settings": "defaults"},
)
