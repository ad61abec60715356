/** A fleet below real hubs: other versions and shapes, and a cluster whose members and devices are killed. */
import { deepEqual, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, headers } from "@nats-io/transport-node";
import { devicePermissions } from "../../src/fleet/contract/names.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { Random } from "../../src/testing/simulator/random.ts";
import { start } from "../server/peers.ts";
import {
  connectAgain,
  DEVICES,
  frond,
  haproxy,
  KILLS,
  startFleet,
  Victim,
} from "./fleet-cluster.ts";
import {
  frondServer,
  natsServer,
  natsServer210,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";
import { PATIENT } from "../support/until.ts";
import { FIRST_SEED } from "../support/seeds.ts";

const HUBS = [
  { what: "nats-server 2.10", kind: natsServer210, more: "jetstream { store_dir: js }", via: null },
  {
    what: "a domain with the newer acknowledgements",
    kind: natsServer,
    more: "jetstream { store_dir: js, domain: hub }\nfeature_flags { js_ack_fc_v2: true }",
    via: null,
  },
  {
    what: "nats-server in between",
    kind: natsServer,
    more: "jetstream { store_dir: js, domain: hub }",
    via: natsServer,
  },
  {
    what: "Frond in between",
    kind: natsServer,
    more: "jetstream { store_dir: js }",
    via: frondServer,
  },
];

for (const { what, kind, more, via } of HUBS) {
  test(
    `commands, requests, expiry and status work through ${what}`,
    { skip: skipWithout(kind) },
    async (t) => {
      const users = `[{ user: office, password: p }, { user: pump, password: p, permissions: ${JSON.stringify(devicePermissions("pump"))} }]`;
      const config = (account: string, leafnodes: string) =>
        `listen: "127.0.0.1:-1"\naccounts { APP { ${account} users: ${users} } }\nleafnodes { listen: "127.0.0.1:-1"\n${leafnodes} }\n`;
      const hub = await ServerUnderTest.start(t, kind, config("jetstream: enabled,", "") + more);
      const upward = `remotes: [{ url: "nats://office:p@127.0.0.1:${await hub.leafPort()}", account: APP }]`;
      const entry =
        via === null
          ? hub
          : await ServerUnderTest.start(t, via, `server_name: site\n${config("", upward)}`);
      const servers = `127.0.0.1:${await hub.clientPort()}`;
      const fleet = (...args: string[]) =>
        frond(hub.dir, "-s", servers, "--user", "office", "--password", "p", "fleet", ...args);
      match(fleet("init", "pump"), /1 replica/);
      const office = await connect({ servers, user: "office", pass: "p" });
      t.after(() => office.close());
      for (const n of "12") await office.request("commands.pump.valve", n, PATIENT);
      const remotes = [{ url: `nats://pump:p@127.0.0.1:${await entry.leafPort()}`, fleet: true }];
      const { server } = await start(t, { storeDir: directory(), leafnodes: { remotes } });
      const got: string[] = [];
      server.subscribe("commands.pump.valve", (m) => got.push(m.string()));
      await office.request("commands.pump.valve", "3", PATIENT);
      await until("three commands", () => got.length >= 3);
      server.subscribe("commands.pump.level", (m) => void m.respond("4.2"));
      fleet("request", "pump", "level", "read", "--id", "level", "--no-wait");
      await until(
        "the answer",
        () => JSON.parse(fleet("result", "level", "--json"))[0].answer === "4.2",
      );
      // The device learns this limit from the receipt of its next status.
      match(fleet("init", "--max-age", "3s"), /Updated FLEET_COMMANDS.*\nUpdated FLEET_STATUS/);
      server.inner.remotes.all[0]?.redial();
      await until("a discard in the list", async () => {
        await office.request("commands.pump.unread", "late", PATIENT);
        await sleep(1000);
        return JSON.parse(fleet("--json"))[0].discards?.command_max_age > 0;
      });
      deepEqual([got, JSON.parse(fleet("--json"))[0].state], [["1", "2", "3"], "online"]);
    },
  );
}

test(
  "random kills of members and devices behind haproxy lose no command",
  { skip: skipWithout(natsServer, haproxy) },
  async (t) => {
    const [dir, seed] = [directory(), FIRST_SEED];
    const random = new Random(seed);
    const { members, leaves, devicePorts, office, fleet } = await startFleet(t, dir);
    const devices = await Promise.all(
      DEVICES.map(async (name, i) => {
        const config = `server_name: ${name}, listen: "127.0.0.1:${devicePorts[i]}", store_dir: ${name}
        leafnodes { remotes: [{ url: "nats://127.0.0.1:${leaves}", credentials: "${name}.creds", fleet: true }] }`;
        const victim = new Victim(t, frondServer, dir, name, config);
        await victim.start();
        const device = { name, victim, sent: [] as string[], got: [] as string[] };
        const program = await connectAgain(t, { servers: `127.0.0.1:${devicePorts[i]}` });
        program.subscribe(`commands.${name}.>`, {
          callback: (_, m) => void device.got.push(`${m.subject} ${m.string()}`),
        });
        return device;
      }),
    );

    const state = { isOver: false };
    const publishing = devices.map(async ({ name, sent }) => {
      for (let n = 1; !state.isOver; n++) {
        const [subject, id] = [`commands.${name}.s${n % 2}`, headers()];
        id.set("Nats-Msg-Id", `${name} ${n}`);
        // The ID lets the publisher repeat a command whose acknowledgement a dying member has lost.
        const publish = () => office.request(subject, `${n}`, { headers: id, timeout: 2000 });
        await until("the hub to store a command", () =>
          publish().then(
            (m) => m.json<{ seq: number }>().seq > 0,
            () => false,
          ),
        );
        sent.push(`${subject} ${n}`);
        await sleep(100);
      }
    });
    for (let round = 0; round < KILLS; round++) {
      // The first device is never killed, so it may repeat nothing.
      const victims = round % 2 === 0 ? members : devices.slice(1).map(({ victim }) => victim);
      const victim = victims[Math.floor(random.next() * victims.length)] as Victim;
      await sleep(2000 * random.next());
      await victim.kill();
      await sleep(3000 * random.next());
      await victim.start();
      const before = devices.map(({ got }) => got.length);
      await until("commands to flow again", () =>
        devices.every(({ got }, i) => got.length > (before[i] ?? 0) + 2),
      );
    }
    state.isOver = true;
    await Promise.all(publishing);

    const progress = () =>
      JSON.stringify(devices.map(({ sent, got }) => sent.filter((one) => !got.includes(one))));
    await until(
      () => `all commands, with seed ${seed}: ${progress()}`,
      () => progress() === "[[],[],[]]",
    );
    await until("an idle fleet", () =>
      JSON.parse(fleet("--json")).every(
        (one: { state: string; waiting: number }) => one.state === "online" && one.waiting === 0,
      ),
    );
    for (const { victim, sent, got } of devices) {
      const firsts = [...new Set(got)];
      for (const subject of [".s0 ", ".s1 "])
        deepEqual(
          firsts.filter((one) => one.includes(subject)),
          sent.filter((one) => one.includes(subject)),
        );
      ok(
        got.length - firsts.length <= 2 * victim.kills,
        `${got.length - firsts.length} repeats after ${victim.kills} kills`,
      );
    }
    t.diagnostic(
      `${devices.reduce((sum, { sent }) => sum + sent.length, 0)} commands, ${KILLS} kills`,
    );
    // A kill can lose a device's first status. The device repeats it when no receipt has come for 30 s.
    await until("the status of every device", () =>
      JSON.parse(fleet("--json")).every((one: { jwt_expires?: string }) =>
        one.jwt_expires?.startsWith("20"),
      ),
    );
  },
);
