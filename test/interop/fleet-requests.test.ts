/** Requests to real programs that are killed while they work, below a cluster whose members are killed too. */
import { deepEqual, ok } from "node:assert/strict";
import { watch } from "node:fs";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { FleetManager } from "../../src/office/manager/index.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { Random } from "../../src/testing/simulator/random.ts";
import { DEVICES, haproxy, KILLS, startFleet, Victim } from "./fleet-cluster.ts";
import { frondServer, natsPython, natsServer, Running, skipWithout, until } from "./servers.ts";
import { FIRST_SEED } from "../support/seeds.ts";
import { moduleUrl, repoPath } from "../support/root.ts";

const HANDLER = fileURLToPath(moduleUrl("test/interop/handlers/handler"));
const PROGRAMS = [
  [process.execPath, HANDLER, "nats"],
  [...natsPython.command, repoPath("test/interop/handlers/nats_handler.py")],
  [process.execPath, HANDLER, "mqtt"],
];
const REQUESTS_PER_ROUND = 4;

/** A program under a supervisor. It is killed as soon as it first begins one of the `fatal` requests. */
class Supervised {
  readonly runs: Running[] = [];
  readonly fatal = new Set<string>();

  start(t: TestContext, command: string[], dir: string): this {
    const run = new Running(t, command, dir);
    this.runs.push(run);
    watch(run.outputFile, { signal: t.signal }, () => {
      if (run.child.killed || !this.ids("begin").some((id) => this.fatal.delete(id))) return;
      run.child.kill("SIGKILL");
      this.start(t, command, dir);
    });
    return this;
  }

  ids(event: "begin" | "done"): string[] {
    return this.runs.flatMap(
      ({ text }) => text.match(new RegExp(`(?<=^${event} )\\w+(?=\n)`, "gm")) ?? [],
    );
  }
}

test(
  "nats.js, nats.py and MQTT programs do every request, although they, their devices and the hub's members are killed",
  { skip: skipWithout(natsServer, haproxy, natsPython) },
  async (t) => {
    const [dir, random] = [directory(), new Random(FIRST_SEED)];
    const { members, leaves, devicePorts, office } = await startFleet(t, dir);
    const manager = new FleetManager(office);
    const devices = await Promise.all(
      DEVICES.map(async (name, i) => {
        const [listen, command = []] = [`listen: "127.0.0.1:${devicePorts[i]}"`, PROGRAMS[i]];
        const ports = command.includes("mqtt")
          ? `listen: "127.0.0.1:-1", jetstream { domain: site }, mqtt { ${listen} }`
          : listen;
        const config = `server_name: ${name}, store_dir: ${name}, ${ports}
          leafnodes { remotes: [{ url: "nats://127.0.0.1:${leaves}", credentials: "${name}.creds", fleet { requests_only: true } }] }`;
        const victim = new Victim(t, frondServer, dir, name, config);
        await victim.start();
        return {
          victim,
          program: new Supervised().start(t, [...command, `${devicePorts[i]}`, name], dir),
        };
      }),
    );

    const ids: string[] = [];
    const sendRound = async () => {
      for (const { program } of devices)
        program.fatal.add(`r${ids.length + Math.floor(REQUESTS_PER_ROUND * random.next())}`);
      for (let n = 0; n < REQUESTS_PER_ROUND; n++) {
        const id = `r${ids.length}`;
        ids.push(id);
        // A repeat with the same ID sends only what is missing. The count of repeats below checks that.
        await until(`the hub to store ${id}`, () =>
          manager.request("pump-*", "valve", id, { id, attempts: 10 }).then(
            () => true,
            () => false,
          ),
        );
      }
    };
    for (let round = 0; round < KILLS; round++) {
      const victims = round % 2 === 0 ? members : devices.map(({ victim }) => victim);
      const victim = victims[Math.floor(random.next() * victims.length)] as Victim;
      const sending = sendRound();
      await sleep(600 * random.next());
      await victim.kill();
      await sleep(2000 * random.next());
      await Promise.all([victim.start(), sending]);
      await until("the programs to do this round", () =>
        devices.every(({ program }) => program.ids("done").includes(ids.at(-1) ?? "")),
      );
    }

    for (const id of ids) {
      const rows = await manager.results(id, { wait: true, signal: AbortSignal.timeout(120_000) });
      deepEqual(
        rows.map(({ state, answer }) => [state, answer]),
        DEVICES.map(() => ["done", id]),
      );
    }
    for (const { victim, program } of devices) {
      deepEqual([...new Set(program.ids("done"))], ids);
      const [repeats, kills] = [program.ids("begin").length - ids.length, program.runs.length - 1];
      ok(
        kills > 0 && repeats <= kills + victim.kills,
        `${repeats} repeats after ${kills} + ${victim.kills} kills`,
      );
    }
  },
);
