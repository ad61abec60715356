/** Whole servers join one cluster in every order and direction, and each account's messages arrive. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import type { FrondServer } from "../../../src/server/server.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import { slowTest } from "../../support/slow.ts";
import { type Accept, connectOver, SECOND, startSimulated, stopAll } from "./site.ts";
import { run, seedMathRandom, settled } from "./virtual-time.ts";

const { loadConfigText } = await import("../../../src/config/index.ts");
const { Client } = await import("./client.ts");
const { Line } = await import("./line.ts");

const [HOST, PORT] = ["192.0.2.1", 6000];
/** The system account and PINNED have dedicated routes. A, B and C hash to the three pooled ones. */
const ACCOUNTS = ["SYS", "PINNED", "A", "B", "C"];
const ALL_ROUTES = ["PINNED", "SYS", "pool", "pool", "pool"];

/** The first member lists the second in its `routes`. */
type Dial = readonly [from: number, to: number];

interface Plan {
  readonly dials: readonly Dial[];
  /** With "reload" all members run from the start. With "start" each begins with its whole list. */
  readonly by: "reload" | "start";
  /** The time between two steps. */
  readonly pause: number;
  readonly seed: number;
}

function config(n: number, dials: readonly Dial[]): string {
  const routes = dials
    .filter(([from]) => from === n)
    .map(([, to]) => `nats://${HOST}:${PORT + to}`);
  const accounts = ACCOUNTS.map((name) => `${name} { users: [{ user: ${name}, password: p }] }`);
  return `server_name: m${n}, system_account: SYS, accounts { ${accounts.join()} }
    cluster { name: C, port: ${PORT + n}, advertise: "${HOST}:${PORT + n}", accounts: [PINNED]
      routes: ${JSON.stringify(routes)} }`;
}

/** Carries out the plan, and returns what is wrong afterwards. */
async function faultsOf({ dials, by, pause, seed }: Plan): Promise<string[]> {
  seedMathRandom(seed);
  const random = new Random(seed);
  const log: string[] = [];
  const accepts = new Map<number, Accept>();
  const members = new Map<number, FrondServer>();
  for (const n of new Set(dials.flat())) {
    const server = await startSimulated(config(n, by === "start" ? dials : []), {
      log,
      listen: (_, port, accept) => accepts.set(port, accept),
      connect: ({ port }, { timeoutMs }) => {
        // Each connection has its own delay, so pooled and dedicated routes overtake each other.
        const line = new Line({ up: 100_000, roundTrip: 1 + 40 * random.next() }, random);
        const accept = accepts.get(port);
        return accept ? connectOver(line, timeoutMs, accept) : Promise.reject(new Error("refused"));
      },
    });
    members.set(n, server);
    if (by === "start") await run(pause);
  }
  for (const [at, [from]] of by === "reload" ? dials.entries() : []) {
    const server = members.get(from);
    ok(server);
    const text = config(from, dials.slice(0, at + 1));
    const { options, origin } = loadConfigText(server.platform.files.config, text);
    await settled(server.reload(options, origin));
    await run(pause);
  }
  await run(8 * SECOND);
  const all = [...members.values()];
  const faults = [...all.flatMap((one) => routeFaults(one, all)), ...(await messageFaults(all))];
  await stopAll(all, log);
  return faults;
}

function routeFaults(server: FrondServer, all: readonly FrondServer[]): string[] {
  return all.flatMap((other) => {
    const member = server.engine.cluster.members.get(other.engine.options.serverId);
    const routes = (member?.routes ?? [])
      .map(({ route, account }) => (route?.isDedicated === true ? account.name : "pool"))
      .toSorted();
    if (other === server || routes.join() === ALL_ROUTES.join()) return [];
    return [`${server.options.serverName} has [${routes.join()}] to ${other.options.serverName}`];
  });
}

/** A client of each account on each member publishes once, and must hear every member once. */
async function messageFaults(all: readonly FrondServer[]): Promise<string[]> {
  const ends = ACCOUNTS.flatMap((user) =>
    all.map((server) => {
      const client = new Client(server, { user, pass: "p" });
      return { user, name: server.options.serverName, client, seen: client.subscribe("news") };
    }),
  );
  await run(200);
  for (const { client, user, name } of ends) client.publish("news", `${user}@${name}`);
  await run(200);
  return ends.flatMap(({ user, name, seen }) => {
    const heard = seen.messages.map(({ body }) => body).toSorted();
    const sent = all.map(({ options }) => `${user}@${options.serverName}`).toSorted();
    return heard.join() === sent.join() ? [] : [`${user}@${name} heard ${heard.join()}`];
  });
}

function orders<T>(items: readonly T[]): T[][] {
  if (items.length < 2) return [[...items]];
  return items.flatMap((item, at) => orders(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
}

/** Every order of the pairs, with every choice of who dials. */
function variants(pairs: readonly Dial[]): Dial[][] {
  return orders(pairs).flatMap((order) =>
    Array.from({ length: 2 ** order.length }, (_, flips) =>
      order.map(([a, b], at): Dial => ((flips >> at) & 1 ? [b, a] : [a, b])),
    ),
  );
}

/** Parses pairs such as "01 12". */
const pairsOf = (text: string): Dial[] => text.split(" ").map(([a, b]) => [Number(a), Number(b)]);

const SHAPES = [
  { shape: "three members", pairs: "01 12", declare: test },
  { shape: "four members in a row", pairs: "01 12 23", declare: slowTest },
  { shape: "four members around a seed", pairs: "01 02 03", declare: slowTest },
];

const TIMINGS = { "one by one": SECOND, "at once": 0, "with overlapping handshakes": 60 };

async function check(
  plans: readonly (readonly Dial[])[],
  by: Plan["by"],
  pause: number,
): Promise<void> {
  for (const [seed, dials] of plans.entries())
    deepEqual({ dials, faults: await faultsOf({ dials, by, pause, seed }) }, { dials, faults: [] });
}

for (const by of ["reload", "start"] as const)
  for (const [when, pause] of Object.entries(TIMINGS))
    for (const { shape, pairs, declare } of SHAPES)
      declare(`${shape} join by a ${by} ${when}, in every order and direction`, () =>
        check(variants(pairsOf(pairs)), by, pause),
      );

/** Members 0 and 3 are the seeds of their groups, and member 3 has dialled member 5. */
const GROUPS = pairsOf("10 20 43 35");

test("two groups join when their seeds meet", () => check([[...GROUPS, [0, 3]]], "reload", SECOND));

test("two groups that form and meet at once complete their routes through late gossip", async () => {
  // With this seed's delays, members 2 and 5 get no pooled routes from the usual gossip.
  const dials: Dial[] = [...GROUPS, [1, 4]];
  deepEqual(await faultsOf({ dials, by: "reload", pause: 0, seed: 8 }), []);
});

for (const [when, pause] of Object.entries(TIMINGS))
  slowTest(`two groups join ${when}, whichever member dials the other group`, () => {
    const bridges = pairsOf("03 04 05 13 14 15").flatMap((pair) => variants([pair]));
    return check(
      bridges.map((bridge) => [...GROUPS, ...bridge]),
      "reload",
      pause,
    );
  });
