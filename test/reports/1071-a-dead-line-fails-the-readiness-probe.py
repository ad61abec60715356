"""The line below a `required` remote dies while readings flow, and no second connection gets through. Within 75 s,
`/healthz?links=1` and `frond_link_up` must both report it. The socket may stay open.
"""

import re
from urllib.error import HTTPError
from urllib.request import urlopen

from linekit import Site, run
from packet_line import Line


def signals(env):
    """The status of the readiness probe, and the value of the metric."""
    url = f"http://127.0.0.1:{env.port('monitor')}"
    try:
        status = urlopen(f"{url}/healthz?links=1", timeout=20).status
    except HTTPError as error:
        status = error.code
    metrics = urlopen(f"{url}/metrics", timeout=20).read().decode()
    return status, re.findall(r"(?m)^frond_link_up\{.* (\d)$", metrics)


def case(env, settings):
    line = Line(env, 1000, rtt=0.05)
    site = Site(env, line, "nats-server", settings)
    site.start_leaf(required="true")
    site.publish(3)
    site.expect_delivery(40)
    env.wait("healthy signals", lambda: signals(env) == (200, ["1"]))
    line.is_on = False

    def is_reported():
        site.publish()
        return signals(env) == (503, ["0"])

    env.wait("both signals to report the dead line", is_reported, 75, 1)


run(case, defaults={"settings": "defaults"}, recipe={"settings": "recipe"})
