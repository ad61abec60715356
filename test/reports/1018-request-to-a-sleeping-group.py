"""One request goes to three devices, of which one is awake. The office must see each device's state and answer,
although one device answers while the hub is down and is then killed. A mistyped name is refused.
"""

import time

import rep
from fleetkit import Fleet
from jskit import h
from lib import eq, true

PUMPS = ["pump-1", "pump-2", "pump-3"]
REQUEST = ["request", "pump-*", "valve", "close", "--id", "shut", "--no-wait"]


def case(env, start_hub):
    fleet = Fleet(env, start_hub, [*PUMPS, "fan-1"])

    def wait_for(*states):
        return fleet.wait_for_states(dict(zip(PUMPS, states, strict=True)), "result", "shut")

    fleet.start_device()
    fleet.succeed(*REQUEST)
    true(fleet.frond("request", "pump1", "valve", "close", "--no-wait").returncode, "a mistyped name is accepted")
    wait_for("queued", "waiting", "waiting")
    first = fleet.program()
    request = first.msg()
    eq((request.subject, request.data), ("commands.pump-1.valve", b"close"))
    first.pub(request.reply, "closed", flush=True)

    device = fleet.start_device("pump-2")
    wait_for("done", "queued", "waiting")
    fleet.hubs[0].stop()
    second = fleet.program("pump-2")
    second.pub(second.msg().reply, hdr=h("Nats-Service-Error: jammed", "Nats-Service-Error-Code: 500"), flush=True)
    time.sleep(3)
    device.kill()
    fleet.start_hub()
    fleet.start_device("pump-2")
    code, rows = wait_for("done", "failed", "waiting")
    eq((code, rows["pump-1"]["answer"], rows["pump-2"]["error"]), (1, "closed", "jammed"))

    fleet.succeed(*REQUEST)
    second = fleet.program("pump-2")
    time.sleep(3)
    eq(first.flush().inbox + second.flush().inbox, [], "repeated:")


rep.main(case, ("r", "s"))
