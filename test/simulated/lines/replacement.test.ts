/** Checks each row of the table "What a fault costs" in docs/links/link-reference.md below a cluster. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { FrondServer } from "../../../src/server/server.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import { Cluster, type ClusterOptions } from "./cluster.ts";
import type { Line } from "./line.ts";
import { MINUTE, SECOND } from "./site.ts";
import { clock, run } from "./virtual-time.ts";
import { seedsOf } from "../../support/seeds.ts";

const { Client } = await import("./client.ts");

const HUBS = ["cluster", "balancer", "super-cluster"] as const;
/** A message that takes longer than this has waited for the link. */
const PROMPT = 5 * SECOND;
/** With default pings, a hub closes a dead link within this time. */
const STALE_TIME = 8 * MINUTE;
const MARGIN = 30 * SECOND;

interface Row {
  /** The shortest and the longest duration, in seconds. */
  readonly lasts: readonly [number, number];
  /** `isOwn` is true for the line to the member that has the link. */
  set(line: Line, isFaulty: boolean, isOwn: boolean): void;
  /** `sent` is what was sent on the old link, and `all` is whatever is published without a link. */
  readonly loses: "nothing" | "sent" | "all";
  /** The old link may stay at its member, and keep its share of a queue group. */
  leavesOldLink?(options: ClusterOptions): boolean;
  /** When messages flow again at the latest, counted from the start of the fault. */
  backAfter(duration: number): number;
}

const outage = (line: Line, isFaulty: boolean): void => void (line.isOn = !isFaulty);
const pause = (line: Line, isFaulty: boolean): void =>
  isFaulty ? line.pauseHub() : line.resumeHub();
const afterTcp = (duration: number): number => duration + Math.min(duration, 2 * MINUTE) + MARGIN;

const ROWS: Record<string, Row> = {
  "the whole hub pauses": {
    lasts: [5, 230],
    set: pause,
    loses: "nothing",
    backAfter: (duration) => duration,
  },
  "the link's member pauses briefly": {
    lasts: [5, 30],
    set: (line, isFaulty, isOwn) => isOwn && pause(line, isFaulty),
    loses: "nothing",
    backAfter: (duration) => duration,
  },
  "a short outage": { lasts: [5, 115], set: outage, loses: "nothing", backAfter: afterTcp },
  "a long outage": {
    lasts: [115, 500],
    set: outage,
    loses: "all",
    leavesOldLink: () => true,
    backAfter: afterTcp,
  },
  "a NAT forgets the connection": {
    lasts: [0, 0],
    set: (line) => line.forget(),
    loses: "sent",
    backAfter: () => MINUTE,
  },
  "a NAT forgets the connection in an outage": {
    lasts: [20, 100],
    set: (line, isFaulty) => {
      if (isFaulty) line.forget();
      outage(line, isFaulty);
    },
    loses: "sent",
    backAfter: (duration) => afterTcp(duration) + 15 * SECOND,
  },
  "the link's member pauses": {
    lasts: [30, 200],
    set: (line, isFaulty, isOwn) => isOwn && pause(line, isFaulty),
    loses: "sent",
    leavesOldLink: () => true,
    backAfter: () => 90 * SECOND,
  },
  "the link's member is unreachable": {
    lasts: [100, 200],
    set: (line, isFaulty, isOwn) => isOwn && outage(line, isFaulty),
    loses: "sent",
    leavesOldLink: () => true,
    backAfter: () => 90 * SECOND,
  },
  "only the leaf gets a reset": {
    lasts: [0, 0],
    set: (line) => line.reset(false),
    loses: "all",
    leavesOldLink: ({ hub }) => hub === "balancer",
    backAfter: () => 15 * SECOND,
  },
};

function draw(seed: number, random: Random): ClusterOptions {
  return {
    seed,
    hub: HUBS[seed % HUBS.length] ?? "cluster",
    isNamed: random.chance(0.5),
    hasSpool: random.chance(0.5),
    deadAddresses: random.pick([0, 0, 3]),
    up: random.pick([64, 256, 10_000]),
    roundTrip: random.between(1, random.pick([50, 600])),
  };
}

/** Runs one fault, and checks what the subscribers have received since its start. */
async function check(it: Cluster, options: ClusterOptions, row: Row, time: number): Promise<void> {
  const start = clock.now;
  const backAt = start + row.backAfter(time);
  it.lines.forEach((line, n) => row.set(line, true, n === 0));
  await it.traffic(time);
  it.lines.forEach((line, n) => row.set(line, false, n === 0));
  await it.traffic(Math.max(0, backAt - clock.now) + 20 * SECOND);
  await run(PROMPT);
  const { readings, jobs, orders, requests } = it.flows;
  const leavesOldLink = row.leavesOldLink?.(options) === true;
  const log = `${time} ms from ${start}\n${it.log.slice(-40).join("\n")}`;
  ok(!it.logged("Loop detected"), `a loop: ${log}`);
  for (const flow of [readings, jobs, orders, requests]) {
    const isSpooled = flow === readings && options.hasSpool;
    if (isSpooled || row.loses === "nothing")
      deepEqual(flow.missing(), [], `${flow.subject} are lost: ${log}`);
    // A spool repeats what the hub has not confirmed.
    if (!isSpooled) equal(flow.seen.repeats, 0, `${flow.subject} are repeated: ${log}`);
    const late = flow.missing(PROMPT).filter((at) => at >= backAt);
    if (flow !== requests || !leavesOldLink)
      deepEqual(late, [], `${flow.subject} are late: ${log}`);
  }
  if (row.loses === "sent") {
    const lost = readings.missing().length + jobs.missing().length;
    ok(lost <= it.remote.unconfirmed, `uncounted losses: ${log}`);
    if (orders.missing().length > 0) ok(it.logged("the hub has sent"), `no warning: ${log}`);
    if (requests.missing().some((at) => at >= backAt)) ok(it.logged("queue groups"), log);
  }
  if (leavesOldLink) await run(start + STALE_TIME - clock.now);
  it.checkInterest();
}

for (const [index, [name, row]] of Object.entries(ROWS).entries()) {
  for (const seed of seedsOf(3)) {
    const random = new Random(100 * seed + index);
    const options = draw(seed, random);
    test(`${name}: ${JSON.stringify(options)}`, async (t) => {
      const it = await Cluster.start(t, options);
      await run(random.between(0, 2 * MINUTE));
      await it.traffic(10 * SECOND);
      const [shortest, longest] = row.lasts;
      // A link that survives gets a second fault, with what it has learnt from the first.
      for (let left = row.loses === "nothing" ? 2 : 1; left > 0; left--)
        await check(it, options, row, random.between(shortest * SECOND, longest * SECOND));
    });
  }
}

const PLAIN = { seed: 1, up: 10_000, roundTrip: 40, isNamed: false, deadAddresses: 0 };

for (const hub of HUBS) {
  test(`a real loop is found while a member still has the replaced link: ${hub}`, async (t) => {
    const it = await Cluster.start(t, { ...PLAIN, hub, hasSpool: false });
    it.lines[0].isOn = false;
    await it.traffic(MINUTE);
    deepEqual([it.remote.flaps, it.logged("Loop detected")], [1, false]);
    await it.startLeafOf("site", 2);
    await run(2 * SECOND);
    // The loop closes again each time that its servers have waited and dialled.
    for (let round = 0; round < 3; round++) {
      ok(it.logged("Loop detected"), `round ${round}`);
      it.log.length = 0;
      await run(MINUTE);
    }
  });
}

test("a spool does not cost the hub's messages of an outage", async (t) => {
  const it = await Cluster.start(t, { ...PLAIN, hub: "cluster", hasSpool: true });
  const { readings, orders } = it.flows;
  for (const seconds of [45, 70, 100]) {
    for (const isFaulty of [true, false]) {
      for (const line of it.lines) outage(line, isFaulty);
      await it.traffic(seconds * SECOND, [readings, orders]);
    }
  }
  deepEqual([readings.missing(), orders.missing(), it.remote.flaps], [[], [], 0]);
});

test("a leaf that rarely sends waits for the hub's retransmission after an outage", async (t) => {
  const it = await Cluster.start(t, { ...PLAIN, hub: "cluster", hasSpool: false });
  const { readings, orders } = it.flows;
  for (const sendsAfter of [69, 60, 40]) {
    for (const line of it.lines) outage(line, true);
    await it.traffic(sendsAfter * SECOND, [orders]);
    readings.send();
    await it.traffic((70 - sendsAfter) * SECOND, [orders]);
    for (const line of it.lines) outage(line, false);
    await it.traffic(100 * SECOND, [orders]);
  }
  deepEqual([readings.missing(), orders.missing(), it.remote.flaps], [[], [], 0]);
});

test("a replacement does not return the old link's loop detection subjects to the hub", async (t) => {
  const it = await Cluster.start(t, { ...PLAIN, hub: "super-cluster", hasSpool: false });
  // The leaf needs many steps to remove these, and the neighbour's subject comes last.
  const client = new Client(it.members[0] as FrondServer);
  for (let n = 0; n < 5000; n++) client.subscribe(`many.${n}`);
  await run(SECOND);
  await it.startLeafOf(1);
  await run(5 * SECOND);
  it.lines[0].isOn = false;
  await it.traffic(MINUTE);
  deepEqual([it.remote.flaps, it.logged("Loop detected")], [1, false]);
});
