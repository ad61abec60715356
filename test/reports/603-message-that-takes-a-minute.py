"""No timeout closes a healthy link in the middle of a large message (paho.mqtt.python#914, MQTTnet#282).

55 KB take 48 s at 9.6 kbit/s. The message and the readings behind it must arrive without a reconnect.
"""

from linekit import Site, run
from lib import true
from packet_line import Line


def case(env, hub, settings):
    site = Site(env, Line(env, up=9.6, down=64, queue=128_000), hub, settings)
    site.start_leaf(spool="confirm: stream")
    site.publish(1, "telemetry.photo", size=55_000)
    site.publish(10)
    site.expect_delivery(68)
    true(not site.close_reasons(), f"the link closed: {site}")


run(
    case,
    nats_server_hub={"hub": "nats-server", "settings": "recipe"},
    frond_hub={"hub": "frond", "settings": "timeouts"},
)
