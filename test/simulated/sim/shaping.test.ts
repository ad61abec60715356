/** `urgent`, `linger` and `max_bandwidth` on virtual time, with the real S2 codec. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LeafOptions, Shaping } from "../../../src/core/index.ts";
import { SendWindow } from "../../../src/core/model/flow/send-window.ts";
import { linkPair } from "../../../src/testing/index.ts";

/** 64 kbit/s. */
const SLOW = 8000;
const ALARMS = { urgent: ["alarm.>"] };
const RECIPE = { ...ALARMS, linger: 5000, maxBandwidth: 20_000 };

interface Input {
  readonly rate?: number;
  readonly latency?: number;
  readonly limits?: Partial<LeafOptions>;
  readonly pingInterval?: number;
  readonly fromHub?: boolean;
}

function shaped(options: Partial<Shaping>, input: Input = {}) {
  const { rate = Infinity, latency = 1, pingInterval = 120_000 } = input;
  const s2 = { compression: "s2_auto" };
  const server = { pingInterval, leaf: { ...s2, ...input.limits } };
  const line = { latency, bytesPerSecond: rate, bufferBytes: 4 << 20, splitChance: 0.1 };
  const { sim, hub, leaf, remote } = linkPair({
    hub: server,
    leaf: server,
    remote: { ...s2, line },
  });
  const [from, to] = input.fromHub === true ? [hub, leaf] : [leaf, hub];
  from.shape(options);
  const [near, far] = [sim.client(from), sim.client(to)];
  const [data, alarms] = [far.subscribe("data.>").received, far.subscribe("alarm.>").received];
  sim.run(3000);
  const link = input.fromHub === true ? remote.hubLink : remote.link;
  assert.ok(link?.paced);
  const { paced } = link;
  const noise = (size: number): string =>
    Array.from({ length: size }, () => String.fromCharCode(33 + sim.random.below(90))).join("");
  let count = 0;
  return {
    sim,
    from,
    near,
    far,
    data,
    alarms,
    link,
    paced,
    noise,
    written: () => from.meter(link.id)?.written ?? Number.NaN,
    /** Publishes numbered messages that do not compress. */
    burst(subject: string, messages: number, size = 1000): void {
      for (let i = 0; i < messages; i++) near.publish(subject, `${count++} ${noise(size)}`);
    },
    /** The time until a condition holds. The link must stay up meanwhile. */
    timeUntil(isDone: () => boolean): number {
      const start = sim.clock.now;
      while (!isDone() && sim.clock.now - start < 600_000) sim.run(10);
      sim.check();
      assert.ok(isDone());
      assert.equal(link.state, "active");
      return sim.clock.now - start;
    },
  };
}

function within(value: number, least: number, most: number): void {
  assert.ok(value >= least && value <= most, `${value} is not in ${least} to ${most}`);
}

function assertOrdered(messages: readonly { readonly body: string }[]): void {
  const numbers = messages.map(({ body }) => Number.parseInt(body, 10));
  assert.deepEqual(
    numbers,
    [...new Set(numbers)].sort((a, b) => a - b),
  );
}

const reading = (n: number): string =>
  `{"device":"pump-17","seq":${n},"temperature":${20 + (n % 17) / 10},"pressure":101.3,"status":"ok","v":3}`;

for (const [name, options, input] of [
  ["urgent alone", ALARMS, {}],
  ["all options", RECIPE, {}],
  ["all options, from the hub", RECIPE, { fromHub: true }],
  ["all options, by satellite", RECIPE, { latency: 300 }],
] as const) {
  test(`an alarm overtakes its publisher's burst, and the line stays busy: ${name}`, () => {
    const s = shaped(options, { rate: SLOW, ...input });
    s.burst("data.bulk", 400);
    let total = 0;
    for (let i = 1; i <= 10; i++) {
      s.burst("alarm.fire", 1, 50);
      const time = s.timeUntil(() => s.alarms.length === i);
      within(time, 0, 1500);
      s.sim.run(700);
      total += time + 700;
    }
    within(total + s.timeUntil(() => s.data.length === 400), 50_000, 58_000);
    assertOrdered(s.data);
  });
}

test("an alarm is on time while the hub fills the other direction", () => {
  const s = shaped(ALARMS, { rate: SLOW });
  s.near.subscribe("down");
  s.sim.run(100);
  for (let i = 0; i < 200; i++) s.far.publish("down", s.noise(1000));
  s.burst("data.bulk", 200);
  s.sim.run(8000);
  s.burst("alarm.fire", 1, 50);
  within(
    s.timeUntil(() => s.alarms.length === 1),
    0,
    1500,
  );
});

for (const [name, options, rate] of [
  ["a slow line", ALARMS, SLOW],
  ["max_bandwidth", { ...ALARMS, maxBandwidth: SLOW }, Infinity],
] as const) {
  test(`a flood of urgent messages leaves others a fifth of ${name}`, () => {
    const s = shaped(options, { rate, pingInterval: 1000 });
    s.burst("alarm.flood", 1000, 200);
    s.burst("data.bulk", 1000, 200);
    s.timeUntil(() => s.alarms.length >= 800);
    within(s.data.length, 170, 230);
    s.timeUntil(() => s.alarms.length + s.data.length === 2000);
    assertOrdered(s.alarms);
  });
}

test("a full outbox evicts other messages for urgent ones, and counts them", () => {
  const maxPending = 128 * 1024;
  const s = shaped(ALARMS, {
    rate: SLOW,
    limits: { maxPending, maxLag: 500, pendingPolicy: "drop" },
  });
  s.burst("data.bulk", 1000);
  s.timeUntil(() => s.paced.droppedMsgs > 0);
  s.sim.run(100);
  const before = Math.max(maxPending, s.paced.waiting(s.link));
  s.burst("alarm.fire", 60);
  s.sim.run(10);
  within(s.paced.waiting(s.link), 0, before + 1100);
  s.timeUntil(() => s.data.length + s.paced.droppedMsgs === 1000);
  assert.equal(s.alarms.length, 60);
  assert.equal(s.link.outMsgs, 60 + s.data.length);
  assertOrdered(s.data);
});

test("a publisher of alarms is not paused for the backlog of others", () => {
  const s = shaped(ALARMS, {
    rate: SLOW,
    limits: { maxPending: 128 * 1024, pendingPolicy: "pause" },
  });
  const sensor = s.sim.client(s.from);
  s.burst("data.bulk", 400);
  s.sim.run(1000);
  for (let i = 1; i <= 3; i++) {
    sensor.publish("alarm.fire", "1");
    within(
      s.timeUntil(() => s.alarms.length === i),
      0,
      1500,
    );
  }
  s.timeUntil(() => s.data.length === 400);
});

test("a batch goes out in one compressed write when its first message has lingered", (t) => {
  const s = shaped(RECIPE);
  const write = t.mock.method(s.from, "write");
  const before = s.written();
  for (let i = 0; i < 99; i++) {
    s.near.publish("data.pump", reading(i));
    s.sim.run(50);
  }
  assert.equal(s.written(), before);
  within(
    s.timeUntil(() => s.data.length === 99),
    40,
    80,
  );
  s.sim.run(10_000);
  assert.equal(write.mock.calls.filter((call) => call.arguments[0] === s.link.id).length, 1);
  within((s.written() - before) / 99, 1, 15);
});

test("s2_auto follows the line's latency by default, and not the time behind a burst", () => {
  for (const [latency, mode] of [
    [1, "s2_uncompressed"],
    [15, "s2_fast"],
    [30, "s2_better"],
    [100, "s2_best"],
  ] as const) {
    for (const fromHub of [false, true]) {
      const s = shaped({}, { latency, rate: 50_000, fromHub });
      s.burst("data.bulk", 100);
      s.timeUntil(() => s.data.length >= 80);
      assert.equal(s.link.leaf?.compression, mode);
    }
  }
});

test("the round-trip time for s2_auto ignores single late PONGs, and follows a lasting change", () => {
  const window = new SendWindow();
  let now = 0;
  const measured = [1, 80, 200, 1, 70, 60, 90, 2].map((time) => {
    window.pinged(now, 0, 6);
    window.ponged((now += time), 0);
    return window.idleRtt;
  });
  assert.deepEqual(measured, [1, 1, 1, 1, 1, 1, 60, 2]);
});

test("a large batch does not wait", () => {
  const s = shaped({ linger: 60_000 });
  s.burst("data.bulk", 50);
  within(
    s.timeUntil(() => s.data.length >= 48),
    0,
    100,
  );
});

test("alarms, interest and pings pass a batch without ending it", () => {
  const s = shaped({ ...ALARMS, linger: 60_000 }, { pingInterval: 500 });
  s.burst("data.pump", 1);
  s.burst("alarm.fire", 1);
  const { received } = s.near.subscribe("command");
  s.sim.run(20);
  s.far.publish("command", "stop");
  within(
    s.timeUntil(() => received.length + s.alarms.length === 2),
    0,
    20,
  );
  within(
    s.timeUntil(() => s.data.length === 1),
    59_900,
    60_000,
  );
  assert.equal(s.from.logged("Slow Consumer"), false);
});

test("a request does not linger, and follows the messages before it", () => {
  const s = shaped({ linger: 5000 });
  s.near.publish("data.a", "1");
  s.sim.run(100);
  s.near.publish("data.a", "2", "_INBOX.x");
  within(
    s.timeUntil(() => s.data.length === 2),
    0,
    20,
  );
  assertOrdered(s.data);
});

for (const inbox of ["_INBOX.abc.1", "own.prefix.1"]) {
  test(`a reply to ${inbox} does not linger`, () => {
    const s = shaped({ linger: 5000 });
    const [requests, replies] = [s.near.subscribe("service"), s.far.subscribe(inbox)];
    s.sim.run(100);
    s.far.publish("service", "?", inbox);
    s.timeUntil(() => requests.received.length === 1);
    s.near.publish(inbox, "!");
    within(
      s.timeUntil(() => replies.received.length === 1),
      0,
      20,
    );
  });
}

test("a shutdown sends the batch", () => {
  const s = shaped(RECIPE);
  s.burst("data.pump", 5);
  s.sim.run(100);
  s.from.shutdown();
  s.sim.run(100);
  assert.equal(s.data.length, 5);
});

test("only the PING at the end of a batch confirms it", () => {
  const s = shaped({ ...ALARMS, linger: 5000 }, { pingInterval: 2000 });
  s.burst("data.pump", 1, 10);
  s.burst("alarm.fire", 1, 10);
  s.sim.run(10);
  const { paced, link } = s;
  paced.askToConfirm(link);
  const isConfirmed = (isUrgent: boolean) => () =>
    paced.confirmed(isUrgent) >= paced.position(link, isUrgent);
  const first = s.timeUntil(isConfirmed(true));
  within(first, 0, 2010);
  within(first + s.timeUntil(isConfirmed(false)), 4980, 5020);
});

for (const [size, messages] of [
  [20, 8000],
  [1000, 300],
  [150_000, 2],
] as const) {
  test(`max_bandwidth holds for messages of ${size} bytes`, () => {
    const s = shaped({ maxBandwidth: 20_000 }, { latency: 100 });
    s.burst("data.bulk", messages, size);
    for (let i = 0; i < 3; i++) {
      const before = s.written();
      s.sim.run(3000);
      within((s.written() - before) / 3, 17_000, 23_000);
    }
    s.timeUntil(() => s.data.length === messages);
    assertOrdered(s.data);
  });
}

test("max_bandwidth counts bytes after compression", () => {
  const s = shaped({ maxBandwidth: 5000, linger: 100 });
  const before = s.written();
  for (let i = 0; i < 8000; i++) s.near.publish("data.pump", reading(i));
  const time = s.timeUntil(() => s.data.length === 8000);
  within((1000 * (s.written() - before)) / time, 4500, 5750);
  within(time, 0, 30_000);
});

test("pings and alarms pass a message that takes a minute of max_bandwidth", () => {
  const s = shaped({ ...ALARMS, maxBandwidth: 2000 }, { pingInterval: 1000 });
  s.burst("data.image", 2, 120_000);
  s.sim.run(500);
  s.burst("alarm.fire", 1, 50);
  within(
    s.timeUntil(() => s.alarms.length === 1),
    0,
    100,
  );
  within(
    s.timeUntil(() => s.data.length === 2),
    59_000,
    65_000,
  );
});

for (const pendingPolicy of ["drop", "pause"] as const) {
  test(`pending_policy ${pendingPolicy} applies to a backlog behind max_bandwidth`, () => {
    const s = shaped(
      { maxBandwidth: 10_000 },
      { limits: { maxPending: 128 * 1024, pendingPolicy } },
    );
    s.burst("data.bulk", 800);
    s.timeUntil(() => s.data.length + s.paced.droppedMsgs === 800);
    assert.equal(s.paced.droppedMsgs > 0, pendingPolicy === "drop");
  });
}

test("a subject keeps its order and its messages while reloads change its queue", () => {
  const s = shaped({}, { rate: SLOW });
  const own = { urgent: ["data.>"] };
  for (const options of [own, ALARMS, own, {}, RECIPE, own, {}]) {
    s.burst("data.bulk", 25);
    s.sim.run(200);
    s.from.shape(options);
  }
  s.timeUntil(() => s.data.length === 175);
  assertOrdered(s.data);
  assert.equal(s.paced.shaper, null);
});

test("after a reload of urgent, an alarm overtakes the backlog of unchanged subjects", () => {
  const s = shaped({}, { rate: SLOW });
  s.burst("data.bulk", 200);
  const sensor = s.sim.client(s.from);
  for (const [i, urgent] of [["alarm.>"], ["alarm.>", "other"]].entries()) {
    s.sim.run(5000);
    s.from.shape({ urgent });
    sensor.publish("alarm.fire", "1");
    within(
      s.timeUntil(() => s.alarms.length > i),
      0,
      2500,
    );
  }
  s.burst("data.image", 2, 70_000);
  s.sim.run(100);
  s.from.shape({ urgent: ["data.image"] });
  s.burst("data.image", 1);
  s.timeUntil(() => s.data.length === 203);
  assertOrdered(s.data);
});

test("both ends find the costliest subjects among thousands, without any option", () => {
  const s = shaped({});
  const frames = Array.from(
    { length: 5000 },
    (_, i) => `PUB data.${i} 1\r\nx\r\nPUB data.b 80\r\n${"b".repeat(80)}\r\n`,
  );
  s.near.send(frames.join("") + `PUB data.a 182\r\n${"a".repeat(182)}\r\n`.repeat(5000));
  s.timeUntil(() => s.data.length === 15_000);
  for (const costs of [s.link.leaf?.costsOut, s.sim.remotes[0]?.hubLink?.leaf?.costsIn]) {
    const [a, b, ...rest] = costs?.top(Infinity) ?? [];
    assert.deepEqual([a?.subject, b?.subject, rest.length], ["data.a", "data.b", 30]);
    within(a?.bytes ?? 0, 950_000, 1_050_000);
    within(b?.bytes ?? 0, 440_000, 540_000);
  }
});
