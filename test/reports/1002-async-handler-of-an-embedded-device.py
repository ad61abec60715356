"""A program embeds the device. Ten commands of one subject wait, and its handler, async or plain, throws during the
third, which ends the program. After a restart all ten must have been done, in order.
"""

import rep
from fleetkit import Fleet
from jsedge import at_once
from lib import eq

PROGRAM = """
import { startServer } from "frond";
import { setTimeout as sleep } from "node:timers/promises";
const [url, storeDir, fatal, kind] = process.argv.slice(1);
const server = await startServer({ storeDir, leafnodes: { remotes: [{ url, fleet: true }] } });
await server.ready({ links: true });
await sleep(2000);
const idle = setTimeout(() => process.exit(0), 45_000);
function plain(command) {
  if (command.string() === fatal) throw new Error("the valve does not answer");
  console.log(command.string());
  if (command.string() === "10") process.exit(0);
  idle.refresh();
}
async function slow(command) {
  await sleep(command.string() === "1" ? 1500 : 300);
  plain(command);
}
server.subscribe("commands.pump-1.>", kind === "async" ? slow : plain);
"""


def case(env, kind):
    fleet = Fleet(env, env.ref)
    numbers = [str(n) for n in range(1, 11)]
    for n in numbers:
        fleet.send("commands.pump-1.valve", n)
    done = [n for fatal in ("3", "none") for n in fleet.node(PROGRAM, fleet.url(), f"{env.dir}/device", fatal, kind)]
    eq(list(dict.fromkeys(done)), numbers, "done:")


rep.main(at_once(case, "async", "plain"))
