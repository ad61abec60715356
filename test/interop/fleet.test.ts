/** A fleet below real hubs: other versions and shapes, and a cluster whose members and devices are killed. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, credsAuthenticator, headers, type NatsConnection } from "@nats-io/transport-node";
import { devicePermissions } from "../../src/fleet/contract/names.ts";
import { directory } from "../../src/testing/servers/directory.ts";
import { Random } from "../../src/testing/simulator/random.ts";
import { start } from "../server/peers.ts";
import {
  frondCli,
  frondServer,
  natsServer,
  natsServer210,
  type Program,
  runCli,
  Running,
  ServerUnderTest,
  skipWithout,
  until,
} from "./servers.ts";
import { reservePorts } from "../support/ports.ts";
import { PATIENT } from "../support/until.ts";

const haproxy: Program = {
  name: "haproxy",
  command: ["haproxy"],
  missing: spawnSync("haproxy", ["-v"]).status === 0 ? "" : "haproxy is not installed here",
};
if (process.env["FROND_REQUIRE_REFERENCE"] === "1") equal(haproxy.missing, "");

function frond(dir: string, ...args: string[]): string {
  const { code, out, err } = runCli(frondCli, dir, ...args);
  ok(
    code === 0 || (args.includes("--json") && out !== ""),
    `frond ${args.join(" ")}: ${out}${err}`,
  );
  return out;
}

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
    `commands, expiry and status work through ${what}`,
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

/** A process that can be killed and started again in its folder. */
class Victim {
  running!: Running;
  kills = 0;
  readonly #start: () => Running;

  constructor(t: TestContext, kind: Program, dir: string, name: string, config: string) {
    writeFileSync(join(dir, `${name}.conf`), config);
    this.#start = () => new Running(t, [...kind.command, "-c", `${name}.conf`], dir);
  }

  async start(): Promise<void> {
    this.running = this.#start();
    await this.running.said(/Server is ready/);
  }

  async kill(): Promise<void> {
    this.kills++;
    this.running.child.kill("SIGKILL");
    await this.running.ended();
  }
}

const KILLS = Number(process.env["FROND_KILLS"] ?? 4);
const DEVICES = ["pump-1", "pump-2", "pump-3"];

async function startCluster(t: TestContext, dir: string) {
  const [clients = 0, leaves = 0, ...ports] = await reservePorts(2 + 9 + DEVICES.length);
  const portOf = (member: number, kind: number) => ports[3 * member + kind];
  const all = [0, 1, 2];
  frond(dir, "auth", "operator", "add", "Acme");
  frond(dir, "auth", "account", "add", "pumps", "--fleet");
  frond(dir, "auth", "user", "add", "office", "pumps", "--credential", "office.creds");
  for (const name of DEVICES)
    frond(
      dir,
      "auth",
      "user",
      "add",
      name,
      "pumps",
      "--key",
      "device",
      "--credential",
      `${name}.creds`,
      "--expire",
      "90d",
    );
  const accounts = frond(dir, "auth", "operator", "config");
  const members = all.map((i) => {
    const config = `server_name: n${i}, listen: "127.0.0.1:${portOf(i, 0)}", jetstream { store_dir: n${i} }\n${accounts}
      leafnodes { listen: "127.0.0.1:${portOf(i, 1)}", no_advertise: true }
      cluster { name: hub, listen: "127.0.0.1:${portOf(i, 2)}", no_advertise: true
        routes: ${JSON.stringify(all.map((k) => `nats://127.0.0.1:${portOf(k, 2)}`))} }`;
    return new Victim(t, natsServer, dir, `n${i}`, config);
  });
  await Promise.all(members.map((member) => member.start()));
  const listeners = [clients, leaves].map(
    (port, kind) =>
      `listen l${kind}\n  bind 127.0.0.1:${port}\n${all.map((i) => `  server n${i} 127.0.0.1:${portOf(i, kind)}\n`).join("")}`,
  );
  const defaults =
    "defaults\n  mode tcp\n  retries 3\n  option redispatch 1\n  timeout connect 1s\n  timeout client 10m\n  timeout server 10m\n";
  writeFileSync(
    join(dir, "haproxy.cfg"),
    `global\n  maxconn 100\n${defaults}${listeners.join("")}`,
  );
  const balancer = new Running(t, [...haproxy.command, "-db", "-f", "haproxy.cfg"], dir);
  return { members, balancer, clients, leaves, devicePorts: ports.slice(9) };
}

async function connectAgain(t: TestContext, options: object): Promise<NatsConnection> {
  const settings = { maxReconnectAttempts: -1, reconnectTimeWait: 100, waitOnFirstConnect: true };
  const nc = await connect({ ...settings, ...options });
  t.after(() => nc.close());
  return nc;
}

test(
  "random kills of members and devices behind haproxy lose no command",
  { skip: skipWithout(natsServer, haproxy) },
  async (t) => {
    const [dir, seed] = [directory(), Number(process.env["FROND_SEED"] ?? 1)];
    const random = new Random(seed);
    const { members, clients, leaves, devicePorts } = await startCluster(t, dir);
    const servers = `127.0.0.1:${clients}`;
    const office = await connectAgain(t, {
      servers,
      authenticator: credsAuthenticator(readFileSync(join(dir, "office.creds"))),
    });
    const fleet = (...args: string[]) =>
      frond(dir, "-s", servers, "--creds", "office.creds", "fleet", ...args);
    await until(
      "a leader of all three members",
      () =>
        runCli(
          frondCli,
          dir,
          "-s",
          servers,
          "--creds",
          "office.creds",
          "fleet",
          "init",
          "--replicas",
          "3",
        ).code === 0,
    );
    fleet("add", ...DEVICES);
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
