/** `batch: true` against a simulated hub whose speed and interest the test controls. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { SpoolSettings } from "../../../src/spool/index.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../support/seeds.ts";
import { Harness, numbers } from "./harness.ts";
import { FULL, SimulatedHub } from "./simulated-hub.ts";

function start(count: number, settings: Partial<SpoolSettings> = {}) {
  const h = new Harness({ batch: true, confirm: "stream", ...settings }, 1, 1 << 20);
  for (const body of numbers(1, count)) h.publish("t.a", body);
  return { h, hub: new SimulatedHub(h) };
}

test("a stream that stores 50 messages a second gets no repeats", () => {
  const { h, hub } = start(3000);
  hub.connect();
  for (let i = 0; i < 1000 && h.spool.state.msgs > 0; i++) {
    hub.step(Infinity, 5);
    h.advance(100);
  }
  deepEqual([hub.arrived.length, h.spool.state.msgs], [3000, 0]);
});

/** The hub has read a part of a batch, which its stream does not answer yet. */
function startUnanswered() {
  const { h, hub } = start(1000);
  hub.connect(100);
  while (hub.arrived.length < 10) hub.step();
  hub.step(0, 0);
  while (hub.ingest.length < 300) hub.step(Infinity, 0);
  ok(Number(hub.line?.up.length) > 0);
  /** The hub reads so many items in each second, and its stream stores nothing. */
  const wait = (seconds: number, read: number, isPaused: boolean): void => {
    for (let i = 0; i < seconds; i++) {
      if (isPaused && hub.line) hub.line.heldUpUntil = hub.line.hub.now + 5000;
      hub.step(read, 0);
      h.advance(1000);
    }
  };
  return { hub, wait };
}

test("a late answer causes no repeat while the hub has paused the link within a batch", () => {
  const { hub, wait } = startUnanswered();
  wait(60, 2, true);
  hub.run(5000);
  deepEqual([hub.arrived.length, hub.stored], [1000, numbers(1, 1000)]);
});

for (const [cause, read, isPaused] of [
  ["the pause has ended", 2, false],
  ["the paused hub has read all of it", Infinity, true],
] as const)
  test(`a batch without an answer times out when ${cause}`, () => {
    const { hub, wait } = startUnanswered();
    wait(10, 2, true);
    hub.drops = () => true;
    hub.ingest = [];
    wait(30, read, isPaused);
    for (let i = 0; i < 2; i++) hub.step(Infinity, 0);
    ok(new Set(hub.arrived.map(({ body }) => body)).size < hub.arrived.length, "a repeat");
    hub.drops = () => false;
    hub.run(60_000);
    deepEqual(hub.stored, numbers(1, 1000));
  });

test("skipped messages go in batches once the stream takes their subject", () => {
  const { h, hub } = start(100);
  for (const body of numbers(101, 3000)) h.publish("t.b", body);
  hub.streamSubject = "t.a";
  hub.connect();
  hub.run(1000);
  hub.streamSubject = "t.>";
  hub.announce();
  hub.run(1000);
  deepEqual(hub.stored, numbers(1, 3000));
  const counts = hub.arrived.flatMap(({ batch }) => batch?.count ?? []);
  ok(counts.length > 2500, `${counts.length} in batches`);
});

test("a limit that evicts the rest of an open batch discards only what the stream has not stored", () => {
  const { h, hub } = start(1000, { maxMsgs: 1000 });
  hub.connect(10);
  hub.run(100);
  for (let i = 0; i < 1000; i++) h.publish("t.a", "x");
  hub.run(10_000);
  const { confirmed, discarded } = h.spool.state;
  deepEqual([confirmed?.stream, discarded.maxMsgs], [hub.stream.size, 2000 - hub.stream.size]);
});

test("a message whose malformed header cannot take an ID stays out of batches", () => {
  const { h, hub } = start(0);
  for (const body of numbers(1, 100))
    h.publish("t.a", body, body === "50" ? "malformed" : "NATS/1.0\r\nUnit: bar\r\n\r\n");
  hub.connect();
  hub.run(1000);
  deepEqual(
    hub.arrived.filter(({ batch }) => batch === undefined).map(({ body }) => body),
    ["50"],
  );
});

test("a reload that turns batches off completes the open batch", () => {
  const { h, hub } = start(1000);
  hub.connect(10);
  hub.run(100);
  h.reload({ batch: false });
  hub.run(5000);
  equal(hub.arrived.length, 1000);
  deepEqual(hub.stored, numbers(1, 1000));
  ok(hub.arrived.slice(100).every(({ batch }) => batch === undefined));
});

test("a reload that changes the urgent subjects does not wait for the open batch's timeout", () => {
  const { h, hub } = start(1000);
  hub.connect(10);
  hub.run(100);
  h.reload({ urgent: ["alarm"] });
  hub.run(5000);
  deepEqual(hub.stored, numbers(1, 1000));
});

const FAULTS: Record<string, (hub: SimulatedHub) => void> = {
  "a stall": (hub) => hub.stall(),
  "two stalls in a row": (hub) => {
    hub.stall();
    hub.run(100);
    hub.stall();
  },
  "a new link": (hub) => {
    hub.step(5, Infinity, 0);
    hub.cut();
    hub.connect(10);
  },
  "a dropped message": (hub) => {
    let left = 1;
    hub.drops = () => left-- > 0;
  },
  "an election": (hub) => {
    hub.setLeader(false);
    hub.run(9000);
    hub.setLeader(true);
  },
  "an election and a new link": (hub) => {
    hub.setLeader(false);
    hub.cut();
    hub.connect(10);
    hub.run(6000);
    hub.setLeader(true);
  },
  "an overflow of the stream's queue": (hub) => {
    hub.queueLimit = 3;
    hub.step();
    hub.queueLimit = Infinity;
  },
};

for (const [name, fault] of Object.entries(FAULTS))
  test(`a backlog keeps its order through ${name}, and batches resume`, () => {
    for (const hasSubscriber of [false, true]) {
      const { h, hub } = start(0);
      for (const body of numbers(1000, 4999)) h.publish(`t.${Number(body) % 20}`, body);
      if (hasSubscriber) hub.subscribe("t.*");
      hub.connect(10);
      for (let round = 0; round < 7; round++) {
        const goal = hub.stream.size + 450;
        for (let i = 0; i < 2000 && hub.stream.size < goal; i++) hub.run(20);
        fault(hub);
      }
      hub.run(30_000);
      deepEqual(hub.stored, numbers(1000, 4999));
      const { msgs, confirmed, batches } = h.spool.state;
      deepEqual([msgs, confirmed?.stream, batches?.problem], [0, 4000, ""]);
      ok(hub.arrived.at(-1)?.batch?.isClosed);
    }
  });

for (const [name, fault] of Object.entries(FAULTS))
  test(`a backlog keeps its order through ${name} at its start`, () => {
    for (let steps = 0; steps < 5; steps++) {
      const { hub } = start(300);
      hub.connect(10);
      hub.run(20 * steps);
      fault(hub);
      hub.run(30_000);
      deepEqual(hub.stored, numbers(1, 300));
      ok(hub.arrived.at(-1)?.batch?.isClosed, `after ${steps} round trips`);
    }
  });

test("after a new link, only repeats go alone, so a later dropped message keeps its place", () => {
  for (const offset of [1, 2, 50]) {
    const { h, hub } = start(1000);
    hub.connect(300);
    while (hub.stream.size < 200) hub.run(20);
    hub.step(Infinity, Infinity, 0);
    hub.cut();
    ok(h.spool.state.msgs > 1000 - hub.stream.size, "the probe will be a duplicate");
    const dropped = String(hub.stream.size + offset);
    let left = 1;
    hub.drops = ({ body }) => body === dropped && left-- > 0;
    hub.connect();
    hub.run(30_000);
    deepEqual(hub.stored, numbers(1, 1000));
  }
});

test("a message that is dropped just after a new link is still stored", () => {
  const { hub } = start(1000);
  hub.connect(10);
  hub.run(400);
  hub.cut();
  hub.connect(10);
  const firstNew = String(hub.stream.size + 1);
  let left = 1;
  hub.drops = ({ body }) => body === firstNew && left-- > 0;
  hub.run(30_000);
  deepEqual(new Set(hub.stored), new Set(numbers(1, 1000)));
});

for (const [time, outcome] of [
  [2000, "in batches"],
  [6000, "one by one"],
] as const)
  test(`a stream with too many open batches for ${time} ms gets the backlog ${outcome}`, () => {
    const { hub } = start(300);
    const error = { code: 429, err_code: 10211, description: "too many batches" };
    hub.refuse = ({ batch }) => (batch ? error : null);
    hub.connect();
    hub.run(time);
    hub.refuse = () => null;
    hub.run(1000);
    deepEqual(hub.stored, numbers(1, 300));
    equal(hub.arrived.at(-1)?.batch ? "in batches" : "one by one", outcome);
  });

test("a live reading and a message with a condition do not overtake a batch that fails", () => {
  for (const header of ["", "NATS/1.0\r\nNats-Expected-Stream: T\r\n\r\n"]) {
    const { h, hub } = start(200);
    if (header !== "") h.publish("t.a", "201", header);
    hub.connect();
    while (hub.stream.size < 10) hub.step(10);
    if (header === "") h.publish("t.a", "201");
    hub.stall();
    hub.run(1000);
    deepEqual(hub.stored, numbers(1, 201));
  }
});

test("an acknowledgement does not confirm a message that the stream has refused before", () => {
  const { h, hub } = start(200);
  hub.connect();
  while (hub.stream.size < 10) hub.step(10);
  hub.step(Infinity, 0);
  hub.ingest[0]?.reply?.({ error: FULL, stream: "T", seq: 0 });
  hub.ingest[0]?.reply?.({ type: "ack", seq: 128, msgs: 64 });
  hub.step(0, 0);
  equal(h.spool.state.msgs, 200 - hub.stream.size);
});

test("after a failure, no long batch starts until the stream has stored a new message", () => {
  const { h, hub } = start(1000);
  hub.connect(10);
  hub.run(400);
  hub.stall();
  hub.onArrival = ({ batch, body }) =>
    ok(batch === undefined || batch.id > 0 || !hub.stored.includes(body), `${body} is a repeat`);
  hub.run(10_000);
  equal(h.spool.state.msgs, 0);
});

test("messages whose own IDs repeat are confirmed and sent once", () => {
  const { h, hub } = start(0);
  for (let n = 0; n < 1000; n++)
    h.publish("t.a", String(n), `NATS/1.0\r\nNats-Msg-Id: ${n % 300}\r\n\r\n`);
  hub.connect(50);
  hub.run(2000);
  deepEqual([hub.stored, hub.arrived.length, h.spool.state.msgs], [numbers(0, 299), 1000, 0]);
});

test("a backlog with many single messages does not take a round trip for each", () => {
  const { h, hub } = start(0);
  for (const body of numbers(1, 3000)) h.publish("t.a", body, body.endsWith("0") ? "bad" : "");
  hub.connect();
  Object.assign(hub.line ?? {}, { roundTrip: 2000 });
  hub.run(20_000, 2000);
  deepEqual([hub.arrived.length, h.spool.state.msgs], [3000, 0]);
});

test("a subscriber that joins during a batch causes no repeats", () => {
  const { h, hub } = start(1000);
  hub.connect(10);
  hub.run(400);
  ok(hub.line);
  hub.line.interestKey++;
  hub.run(10_000);
  deepEqual([hub.arrived.length, h.spool.state.msgs], [1000, 0]);
});

test("a message that takes 20 s on the line goes alone", () => {
  const { h, hub } = start(0);
  for (let n = 1; n <= 300; n++) h.publish("t.a", "x".repeat(n % 100 === 50 ? 20_000 : 1));
  hub.connect();
  Object.assign(hub.line ?? {}, { pace: 1 });
  hub.run(2000);
  deepEqual(
    hub.arrived.filter(({ batch }) => !batch).map(({ body }) => body.length),
    [20_000, 20_000, 20_000],
  );
});

test("what a lost link has left unconfirmed joins no long batch, although the probe was new", () => {
  const { h, hub } = start(1000);
  hub.connect(300);
  while (hub.stream.size === 0) hub.step();
  // The hub has these messages, and its stream has not stored them yet.
  hub.step(Infinity, 0, 0);
  const delayed = new Set(hub.ingest.splice(0).map(({ body }) => body));
  ok(delayed.size > 32);
  hub.cut();
  const before = hub.arrived.length;
  hub.connect(10);
  hub.run(30_000);
  const members = hub.arrived.slice(before).filter(({ batch }) => batch && batch.id < 0);
  deepEqual([members.filter(({ body }) => delayed.has(body)).length, h.spool.state.msgs], [0, 0]);
  ok(members.length > 100);
});

for (const seed of seedsOf(12))
  test(`messages that go alone keep their subject's order while batches fail, seed ${seed}`, () => {
    const random = new Random(seed);
    const { h, hub } = start(0);
    const [subjects, odd] = [random.pick([2, 20, 300]), random.pick([1, 2, 300])];
    for (const body of numbers(1000, 3999)) {
      const header = random.chance(0.02) ? "NATS/1.0\r\nNats-Expected-Stream: T\r\n\r\n" : "";
      h.publish(`t.${random.below(header ? odd : subjects)}`, body, header);
    }
    hub.drops = ({ batch }) => batch !== undefined && random.chance(0.002);
    hub.connect(random.pick([10, 100, 1000]));
    const roundTrip = random.pick([20, 600]);
    Object.assign(hub.line ?? {}, { roundTrip });
    for (let i = 0; i < 5000 && h.spool.state.msgs > 0; i++) hub.run(roundTrip, roundTrip);
    equal(hub.stream.size, 3000);
    const newest = new Map<string, string>();
    for (const { subject, body } of hub.stream.values()) {
      ok(body > (newest.get(subject) ?? ""), `${body} on ${subject} was overtaken`);
      newest.set(subject, body);
    }
  });
