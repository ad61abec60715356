"""A leaf logs in over a line with a long round trip or little bandwidth (nats-server#5417).

The leaf uses the recipe of docs/links/slow-links.md, with each of its timeouts raised to a minute.
"""

from linekit import Site, run
from packet_line import Line


def case(env, hub, kbit, rtt, with_credentials=False):
    line = Line(env, up=kbit, rtt=rtt)
    site = Site(env, line, hub, "recipe", timeout=60, with_credentials=with_credentials)
    site.start_leaf()
    site.publish(20)
    site.expect_delivery(50)


run(
    case,
    long_round_trip={"hub": "nats-server", "kbit": 64, "rtt": 2},
    thin_line={"hub": "frond", "kbit": 2.4, "rtt": 0.6},
    credentials_file={"hub": "nats-server", "kbit": 9.6, "rtt": 1, "with_credentials": True},
)
