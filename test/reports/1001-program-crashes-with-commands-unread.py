"""Twenty requests wait on a device. Its program is the usual `for await` loop of nats.js, answers each request when it
has done it, and is killed during the third. After its restart it must get the other 18.
"""

import rep
from fleetkit import Fleet
from lib import eq

PROGRAM = """
import { connect } from "@nats-io/transport-node";
import { setTimeout as sleep } from "node:timers/promises";
const [port, fatal] = process.argv.slice(1);
const nc = await connect({ servers: `127.0.0.1:${port}` });
const idle = setTimeout(() => process.exit(0), 45_000);
for await (const command of nc.subscribe("commands.pump-1.>")) {
  idle.refresh();
  await sleep(100);
  if (command.string() === fatal) process.kill(process.pid, "SIGKILL");
  console.log(command.string());
  command.respond();
  await nc.flush();
  if (command.string() === "20") process.exit(0);
}
"""


def case(env, start_hub):
    fleet = Fleet(env, start_hub)
    fleet.start_device()
    numbers = [str(n) for n in range(1, 21)]
    for n in numbers:
        fleet.send("commands.pump-1.valve", n, f"Frond-Request: r{n}")
    fleet.wait_for_queue(20)
    eq([n for fatal in ("3", "none") for n in fleet.node(PROGRAM, env.port("pump-1"), fatal)], numbers, "done:")


rep.main(case, ("r",))
