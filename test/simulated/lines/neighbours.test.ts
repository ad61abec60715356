/** Healthy devices lose nothing beside one with a fault, below a hub with `frond.confine`. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { ProgramClient } from "../../../src/runtime/program/client.ts";
import type { FrondServer } from "../../../src/server/server.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../support/seeds.ts";
import { slowTest } from "../../support/slow.ts";
import { finished } from "./fleet-site.ts";
import { type Accept, connectOver, MINUTE, SECOND, startSimulated, stopAll } from "./site.ts";
import { run, seedMathRandom } from "./virtual-time.ts";

const { devicePermissions } = await import("../../../src/fleet/contract/names.ts");
const { FleetManager } = await import("../../../src/office/manager/index.ts");
const { ProgramClients } = await import("../../../src/runtime/program/clients.ts");
const { connectInProcess } = await import("../../../src/platform/clients/connect.ts");
const { Line } = await import("./line.ts");

const CONFINE = "telemetry.*.> fleet.status.* fleet.result.*.>";
const HEALTHY = ["pump-1", "pump-2"];
const NAMES = ["faulty", ...HEALTHY];
const ROUNDS = 12;

interface Fault {
  /** What happens at the faulty device this many times in each round. */
  readonly times: number;
  act(
    program: ProgramClient,
    round: number,
    n: number,
    office: InstanceType<typeof FleetManager>,
  ): unknown;
  readonly serverName?: string;
  readonly maxBytes?: number;
  /** What the fleet's list says about it. */
  readonly problem?: RegExp;
  /** Every hub prevents the harm, also without `frond.confine`. */
  readonly needsNoSetting?: boolean;
}

const withId = (id: string) => ({ headers: { "Nats-Msg-Id": id } });
const REPLIES = ["telemetry.pump-1.level", "fleet.status.pump-2", "commands.pump-1.valve"];

const FAULTS: Readonly<Record<string, Fault>> = {
  "a timestamp in a topic": {
    times: 400,
    act: (program, round, n) => program.publish(`vibration.${"0".repeat(600)}${1000 * round + n}`),
    problem: /subject_flood faulty .* on telemetry\.faulty\.vibration\.\*\. The hub has refused/,
  },
  "a camera in a loop": {
    times: 10,
    act: (program) => program.publish("camera", new Uint8Array(20_000)),
    maxBytes: 500_000,
    problem: /data_flood faulty .* on telemetry\.faulty\.camera\. The hub has evicted/,
  },
  "a flood of IDs": {
    times: 600,
    act: (program, round, n) =>
      program.publish("fast", "", withId(`${round} ${n}`.padEnd(250, "x"))),
  },
  "a flood of results": {
    times: 4,
    act: (_program, _round, _n, office) =>
      finished(office.request("faulty", "dump", "")).catch(() => null),
    problem: /result_flood faulty .* FLEET_RESULTS/,
  },
  "a neighbour's reply subjects": {
    times: REPLIES.length,
    act: (program, _, n) => program.publish("telemetry.faulty.x", "", { reply: REPLIES[n] }),
    needsNoSetting: true,
  },
  "a neighbour's server_name": { times: 0, act() {}, serverName: "pump-1" },
  "a neighbour's IDs": {
    times: 1,
    act: (program, round) => program.publish("x", "", withId(`pump-1 ${round + 1}`)),
  },
};

async function startFleet(t: TestContext, fault: Fault, random: Random, confine: string) {
  const [log, servers]: [string[], FrondServer[]] = [[], []];
  t.after(() => stopAll(servers, log));
  let accept: Accept | undefined;
  const start = async (config: string) => {
    const line = new Line({ up: 10_000, roundTrip: random.between(5, 300) }, random.fork());
    const server = await startSimulated(config, {
      log,
      listen: (_name, _port, given) => (accept = given),
      connect: (_, { timeoutMs }) => connectOver(line, timeoutMs, accept),
    });
    servers.unshift(server);
    return { server, line };
  };
  const users = NAMES.map((user) => ({
    user,
    password: "p",
    permissions: devicePermissions(user),
  }));
  const hub = await start(`server_name: hub, jetstream { max_mem: 1GB }, max_feature_memory: 2MB
    server_metadata { "frond.confine": "${confine}" }
    leafnodes { port: 7422, no_advertise: true, isolate: true }
    accounts { A { jetstream: enabled, users: ${JSON.stringify([...users, { user: "office", password: "p" }])} } }`);
  const office = new FleetManager(
    await finished(connectInProcess(hub.server, { user: "office", pass: "p" })),
  );
  await finished(office.init({ resultsMaxBytes: 600_000 }));
  await finished(office.add(NAMES));
  const readings = {
    name: "READINGS",
    subjects: ["telemetry.>"],
    max_bytes: fault.maxBytes ?? 1e8,
    duplicate_window: 3600e9,
    allow_batched: true,
    allow_direct: true,
  };
  await finished(office.api.call("STREAM.CREATE.READINGS", readings));
  const devices = [];
  for (const name of random.shuffle(NAMES)) {
    const { server, line } =
      await start(`server_name: ${(name === "faulty" && fault.serverName) || name}
      leafnodes { remotes: [{ url: "tls://${name}:p@192.0.2.1:7422", linger: 1s, urgent: ["alarm.>"]
        fleet { store: memory, strip_prefix: true }
        spool { subjects: [">"], prefix: "telemetry.${name}", store: memory, confirm: stream, batch: true } }] }`);
    const program = new ProgramClients(server, () => true).of();
    const device = { name, line, program, commands: 0 };
    program.subscribe("valve", (m) => m.respond(`${++device.commands}`));
    program.subscribe("dump", (m) => m.respond(new Uint8Array(20_000)));
    devices.push(device);
  }
  await run(10 * SECOND);
  return { office, devices, log };
}

/** Returns how the devices were harmed, and the problems that the list shows for the hub. */
async function play(t: TestContext, fault: Fault, seed: number, confine: string) {
  const random = new Random(seed);
  seedMathRandom(seed);
  const { office, devices, log } = await startFleet(t, fault, random, confine);
  const harm: string[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    for (const { name, line, program } of random.shuffle(devices)) {
      // The backlog of an outage then goes in batches.
      if (random.chance(0.15)) line.reset();
      const times = name === "faulty" ? fault.times : 0;
      for (let n = 0; n < times; n++) await fault.act(program, round, n, office);
      for (let n = 0; n < 40; n++) program.publish("level", "4.2");
      for (const id of [round, 0]) program.publish("meter", "1", withId(`${name} ${id}`));
      if (name !== "faulty" || round === ROUNDS - 1)
        program.publish(`alarm.${round}`.padEnd(700, "x"));
      await run(random.between(SECOND, 5 * SECOND));
    }
  }
  await finished(office.request(NAMES, "valve", "", { id: "last" })).catch((error: Error) =>
    harm.push(error.message),
  );
  await run(MINUTE);
  const stored = await finished(office.api.subjects("READINGS"));
  const results = await finished(office.results("last")).catch(() => []);
  const list = await finished(office.list());
  for (const { name, commands } of devices) {
    const expect = (what: string, found: unknown, wanted: unknown): unknown =>
      found === wanted || harm.push(`${name} has ${String(found)} for ${what}`);
    const count = (topic: string): number =>
      stored.reduce(
        (sum, [subject, n]) => sum + (subject.startsWith(`telemetry.${name}.${topic}`) ? n : 0),
        0,
      );
    expect("commands", commands, 1);
    expect("the result", results.find((row) => row.name === name)?.state, "done");
    expect("alarms", count("alarm"), name === "faulty" ? 1 : ROUNDS);
    if (name !== "faulty" || fault.maxBytes === undefined)
      expect("levels", count("level"), 40 * ROUNDS);
    if (name === "faulty") continue;
    expect("meter readings", count("meter"), ROUNDS);
    expect("problems", list.devices.find((row) => row.name === name)?.problems[0]?.text, undefined);
  }
  harm.push(...log.filter((line) => line.includes("replaced this link")));
  return {
    harm,
    problems: list.problems.map(({ code, text }) => `${code} ${text}`).join("\n"),
  };
}

for (const [name, fault] of Object.entries(FAULTS)) {
  for (const seed of seedsOf(1)) {
    test(`a device with ${name} harms no other, and still gets requests (seed ${seed})`, async (t) => {
      const { harm, problems } = await play(t, fault, seed, CONFINE);
      deepEqual(harm, []);
      if (fault.problem === undefined) equal(problems, "");
      else match(problems, fault.problem);
    });
  }

  const victim = fault.needsNoSetting ? "no other" : "another";
  slowTest(`without the setting, a device with ${name} harms ${victim}`, async (t) => {
    const { harm } = await play(t, fault, 1, "off");
    if (fault.needsNoSetting) return deepEqual(harm, []);
    ok(
      harm.some((text) => text.includes("pump-")),
      harm.join("\n"),
    );
  });
}
