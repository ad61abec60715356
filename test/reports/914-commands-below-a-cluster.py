"""A device sleeps below three nats-servers. Commands are published, and the member that it used dies. The device wakes
at another member, and its program subscribes late. Each command must arrive once and in order, and `frond fleet` must
know who is offline with an ordinary login.
"""

import time

import rep
from fleetkit import Fleet
from lib import eq
from storagekit import member


def received(program, count):
    """The next commands, and any that follow within two seconds."""
    messages = program.msgs(count, 90)
    time.sleep(2)
    return [message.data.decode() for message in messages + program.flush().inbox]


def case(env, start_hub):
    fleet = Fleet(env, start_hub, hubs=map(member, range(3)))
    device = fleet.start_device(members=[2])
    program = fleet.program()
    fleet.send("commands.pump-1.valve", "live")
    eq(received(program, 1), ["live"], "while online:")
    fleet.wait_for_states({"pump-1": "online", "pump-2": "offline"})
    device.stop()
    for n in "123":
        fleet.send("commands.pump-1.valve", n)
    fleet.send("commands.pump-2.valve", "other")
    fleet.hubs[2].kill()
    fleet.wait_for_states({"pump-1": "offline", "pump-2": "offline"})
    fleet.start_device(members=range(3))
    time.sleep(2)
    eq(received(fleet.program(), 3), ["1", "2", "3"], "after sleeping:")


rep.main(case, ("r",))
