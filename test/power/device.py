"""A device on a card, whose MQTT sensor sends numbered readings through a spool to a stream at the hub."""

import json

from card import Card
from jskit import SEC, Js
from mqttkit import mq

HUB = """listen: 127.0.0.1:{p:hub}
jetstream { store_dir: "{d}/hub", domain: hub }
leafnodes { listen: 127.0.0.1:{p:line} }"""
DEVICE = """server_name: van
store_dir: "{d}/card/frond"
listen: 127.0.0.1:{p:c}
http: 127.0.0.1:{p:m}
jetstream { domain: device
%(interval)s }
mqtt { listen: 127.0.0.1:{p:q} }
leafnodes { remotes: [{
  url: "nats://127.0.0.1:{p:%(port)s}"
  spool { subjects: ["telemetry.>"], confirm: stream, timestamp: json, sync: "%(sync)s" }
}] }"""
TIMEOUT = 60


class Device:
    def __init__(self, env, sync):
        self.env, self.sync, self.card = env, sync, Card(env)
        self.acknowledged = 0
        env.ref(HUB)
        # A short duplicate window shows each repeat.
        self.hub().stream("READINGS", ("telemetry.>",), storage="memory", duplicate_window=SEC // 10)

    def hub(self):
        return Js(self.env, "hub")

    def boot(self, online):
        """Nothing listens on the reserved port `dead`."""
        interval = "" if self.sync == "auto" else f'sync_interval: "{self.sync}"'
        port = "line" if online else "dead"
        self.server = self.env.sut(DEVICE % {"sync": self.sync, "interval": interval, "port": port})
        self.sensor = mq(self.env, "sensor")

    def cut(self):
        self.card.cut(self.server.proc)

    def read(self, count=1):
        for _ in range(count):
            self.sensor.pub("telemetry/van/level", json.dumps({"n": self.acknowledged}).ljust(100), 1)
            self.acknowledged += 1

    def linkz(self):
        return self.env.http("m", "/linkz", TIMEOUT)

    def delivered(self):
        """The numbers of the readings at the hub, once the spool is empty."""
        self.env.wait("an empty spool", lambda: self.linkz()["remotes"][0]["spool"]["msgs"] == 0, TIMEOUT, 0.2)
        return [json.loads(data)["n"] for data in self.hub().datas("READINGS")]
