/** Who waits for whom, for how long, and who is closed: readers whose transports take what the test says. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Link } from "../../../../src/core/index.ts";
import type { EngineOptionsInput } from "../../../../src/testing/fixtures.ts";
import { Rig } from "../rig.ts";
import { slowTest } from "../../../support/slow.ts";

const MB = 1024 * 1024;
const MEGABYTE = `PUB foo ${MB}\r\n${"x".repeat(MB)}\r\n`;

/** A server whose readers take output only with `take`; producers that it does not read are `paused`. */
class Readers extends Rig {
  readonly paused: Set<number>;
  readonly #held: Map<number, number>;
  #moved = 0;

  constructor(options: EngineOptionsInput = {}) {
    const paused = new Set<number>();
    const held = new Map<number, number>();
    const take = (id: number, bytes: number): number => {
      const before = held.get(id);
      if (before === undefined) return 0;
      held.set(id, before + bytes);
      return before + bytes;
    };
    super(
      { maxPending: 64 * MB, maxPayload: MB, writeDeadline: 0, ...options },
      {
        write: (id, frame) => take(id, frame.length),
        writev: (id, frames) =>
          take(
            id,
            frames.reduce((sum, frame) => sum + frame.length, 0),
          ),
        pause: (id) => void paused.add(id),
        resume: (id) => void paused.delete(id),
        progress: () => this.#moved,
      },
    );
    this.paused = paused;
    this.#held = held;
  }

  reader(isSlow: boolean): Link {
    const link = this.client("SUB foo 1\r\n");
    if (isSlow) this.#held.set(link.id, 0);
    return link;
  }

  /** The reader's transport gets rid of `bytes`. */
  take(link: Link, bytes: number): void {
    const left = Math.max(0, (this.#held.get(link.id) ?? 0) - bytes);
    this.#held.set(link.id, left);
    this.#moved++;
    this.engine.drained(link.id, left, this.now);
  }

  /** The kernel takes a part of a write, of which nobody is told. */
  takePart(): void {
    this.#moved++;
  }

  /** Publishes until the producer is paused; returns how many megabytes it took. */
  fill(source: Link, most = 100): number {
    for (let sent = 0; sent < most; sent++) {
      if (this.paused.has(source.id)) return sent;
      this.send(source, MEGABYTE);
    }
    return most;
  }

  pass(time: number): void {
    this.now += time;
    this.engine.advance(this.now);
  }

  waiting(link: Link): number {
    return (link.queued + link.out.bytes) / MB;
  }
}

test("the only producer of a slow reader waits early, goes on when there is room, and loses nothing", () => {
  const rig = new Readers();
  const slow = rig.reader(true);
  const source = rig.client();
  assert.ok(rig.fill(source) < 16);
  for (let i = 0; i < 200; i++) {
    rig.pass(100);
    rig.take(slow, MB);
    rig.fill(source);
    assert.ok(rig.waiting(slow) < 20);
  }
  assert.equal(slow.shutdown.reason, null);
  assert.ok(slow.outMsgs > 190);
});

test("a detained producer stays paused when its reader has caught up, until it may proceed", () => {
  const rig = new Readers();
  const slow = rig.reader(true);
  const source = rig.client();
  const { stalls } = rig.engine.output;
  rig.fill(source);
  stalls.detain(source);
  for (let i = 0; i < 16; i++) rig.take(slow, MB);
  assert.equal(rig.waiting(slow), 0);
  rig.pass(10_000);
  assert.ok(rig.paused.has(source.id));
  stalls.proceed(source);
  rig.takeTurns();
  assert.ok(!rig.paused.has(source.id));
});

test("a producer with other subscribers waits only when the slow one has a large backlog", () => {
  const rig = new Readers();
  rig.reader(false);
  const slow = rig.reader(true);
  const source = rig.client();
  const sent = rig.fill(source);
  assert.ok(sent > 40 && sent < 64, `paused after ${sent} MB`);
  assert.equal(slow.shutdown.reason, null);
});

test("one slow reader holds others back for max_producer_stall in all, and then runs into max_pending", () => {
  const rig = new Readers({ maxProducerStall: 5000 });
  const fast = rig.reader(false);
  const slow = rig.reader(true);
  const source = rig.client();
  let time = 0;
  for (; slow.shutdown.reason === null && time < 60_000; time += 100) {
    rig.fill(source, 10);
    rig.pass(100);
    if (slow.shutdown.reason === null) rig.take(slow, MB / 4);
  }
  assert.equal(slow.shutdown.reason, "Slow Consumer (Pending Bytes)");
  assert.ok(time >= 5000 && time < 15_000, `closed after ${time} ms`);
  assert.equal(fast.shutdown.reason, null);
});

slowTest("readers that have stopped cost the others little, however many come", () => {
  const rig = new Readers();
  rig.reader(false);
  const source = rig.client();
  let paused = 0;
  for (let i = 0; i < 10; i++) {
    const stuck = rig.reader(true);
    while (stuck.shutdown.reason === null) {
      rig.fill(source, 10);
      rig.pass(5);
      if (rig.paused.has(source.id)) paused += 5;
      assert.ok(rig.waiting(stuck) < 70);
    }
  }
  assert.ok(paused < 1500, `held back for ${paused} ms`);
});

for (const others of [false, true]) {
  const beside = others ? "beside others" : "alone";
  slowTest(`a reader that rests for less than write_deadline, ${beside}, loses nothing`, () => {
    const rig = new Readers({ writeDeadline: 10_000, pingInterval: 3_600_000 });
    const fast = others ? rig.reader(false) : null;
    const slow = rig.reader(true);
    const source = rig.client();
    for (let rests = 0; rests < 3; rests++) {
      for (let i = 0; i < 10; i++) {
        rig.fill(source, 10);
        rig.pass(100);
        rig.take(slow, 3 * MB);
      }
      const before = source.inMsgs;
      for (let time = 0; time < 9000; time += 20) {
        rig.fill(source, 10);
        rig.pass(20);
      }
      assert.equal(slow.shutdown.reason, null);
      assert.ok(source.inMsgs - before > 5, "the others get something all the while");
    }
    assert.equal(slow.outMsgs, source.inMsgs);
    assert.equal(fast?.outMsgs ?? source.inMsgs, source.inMsgs);
  });
}

/** What a chunk holds that a socket gave. */
const chunkFor = (subject: string): string =>
  `PUB ${subject} 1000\r\n${"x".repeat(1000)}\r\n`.repeat(64);

for (const [beside, subjects] of [
  ["the same messages", ["foo"]],
  ["other messages of the same producer", ["foo", "bar"]],
] as const) {
  for (const [pace, bytes, rest] of [
    ["a little all the time", 16 * 1024, 100],
    ["much, and then rests", 4 * MB, 8000],
  ] as const) {
    slowTest(
      `a subscriber that reads ${beside} is never delayed long by one that reads ${pace}`,
      () => {
        const rig = new Readers({ writeDeadline: 10_000, pingInterval: 3_600_000 });
        rig.client(`SUB ${subjects.at(-1)} 1\r\n`);
        const slow = rig.reader(true);
        const source = rig.client();
        let [longest, since, sent] = [0, 0, 0];
        for (let time = 0; time < 60_000; time += 10) {
          for (let i = 0; i < 2 && !rig.paused.has(source.id); i++) {
            longest = Math.max(longest, time - since);
            since = time;
            rig.send(source, chunkFor(subjects[sent++ % subjects.length] ?? ""));
          }
          rig.pass(10);
          if (slow.shutdown.reason === null && time % rest === 0) rig.take(slow, bytes);
        }
        assert.ok(longest <= 100, `${longest} ms`);
        assert.ok(sent > 1000, `${sent} chunks`);
      },
    );
  }
}

slowTest("reconnecting does not reset a slow reader's stall time", () => {
  const rig = new Readers({ maxProducerStall: 5000, maxPending: 8 * MB });
  rig.reader(false);
  const source = rig.client();
  let slow = rig.reader(true);
  let [paused, came] = [0, 0];
  for (let time = 0; time < 50_000; time += 20) {
    for (let i = 0; i < 12 && !rig.paused.has(source.id); i++) rig.send(source, chunkFor("foo"));
    if (rig.paused.has(source.id)) paused += 20;
    rig.pass(20);
    if (slow.shutdown.reason !== null) {
      slow = rig.reader(true);
      came++;
    } else if (time % 100 === 0) rig.take(slow, 1024);
  }
  assert.ok(came > 5, `${came} came`);
  assert.ok(paused < 10_000, `held back for ${paused} ms`);
});

test("a client that reads its own messages slowly sends them slowly", () => {
  const rig = new Readers();
  const client = rig.reader(true);
  assert.ok(rig.fill(client) < 16);
  for (let i = 0; i < 100; i++) {
    rig.pass(100);
    rig.take(client, MB);
    rig.fill(client);
    assert.ok(rig.waiting(client) < 20);
  }
  assert.equal(client.shutdown.reason, null);
  assert.equal(client.outMsgs, client.inMsgs);
});

test("a client is not stale while its PINGs wait behind output that it is reading", () => {
  const rig = new Readers({ pingInterval: 1000, pingMax: 2 });
  const slow = rig.reader(true);
  rig.fill(rig.client());
  while (rig.waiting(slow) > 1) {
    rig.pass(500);
    rig.take(slow, MB / 8);
    assert.equal(slow.shutdown.reason, null);
  }
  for (let i = 0; i < 10; i++) rig.pass(500);
  assert.equal(slow.shutdown.reason, "Stale Connection");
});

test("a half-closed client gets the usual write deadline for its pending output, and is then closed", () => {
  const rig = new Readers({ writeDeadline: 10_000, pingInterval: 1000, pingMax: 2 });
  const slow = rig.reader(true);
  const source = rig.client();
  rig.fill(source);
  rig.engine.ended(slow.id, rig.now);
  const { outMsgs } = slow;
  rig.fill(source, 1);
  assert.equal(slow.outMsgs, outMsgs, "nothing new comes");
  while (rig.waiting(slow) > 0) {
    assert.equal(slow.shutdown.reason, null);
    rig.pass(900);
    rig.take(slow, MB / 4);
  }
  assert.equal(slow.shutdown.reason, "Client Closed");
  const stuck = rig.reader(true);
  rig.fill(source);
  rig.engine.ended(stuck.id, rig.now);
  for (let i = 0; i < 11; i++) rig.pass(1000);
  assert.notEqual(stuck.shutdown.reason, null);
});

test("output that only the kernel buffered does not make a client count as reading", () => {
  const rig = new Readers();
  rig.reader(false);
  const source = rig.client();
  const stuck = rig.reader(true);
  rig.send(source, MEGABYTE);
  rig.takePart();
  let paused = 0;
  for (let time = 0; stuck.shutdown.reason === null; time += 20) {
    assert.ok(time < 10_000);
    if (rig.paused.has(source.id)) paused += 20;
    else rig.send(source, MEGABYTE);
    rig.pass(20);
  }
  assert.ok(paused < 600, `held back for ${paused} ms`);
});

test("a client that reads nothing does not block its only producer indefinitely", () => {
  const rig = new Readers();
  const stuck = rig.reader(true);
  const source = rig.client();
  let sent = rig.fill(source);
  for (let time = 0; time < 60_000 && stuck.shutdown.reason === null; time += 100) {
    rig.pass(100);
    sent += rig.fill(source, 1);
  }
  assert.ok(sent > 60, `${sent} MB`);
  assert.equal(stuck.shutdown.reason, "Slow Consumer (Pending Bytes)");
  assert.equal(rig.paused.has(source.id), false);
});

test("with no_fast_producer_stall producers never wait, and a slow client misses messages", () => {
  const rig = new Readers({ noStall: true });
  const slow = rig.reader(true);
  const source = rig.client();
  assert.equal(rig.fill(source, 100), 100);
  assert.equal(slow.shutdown.reason, null);
  assert.ok(rig.waiting(slow) < 64);
});

test("a producer that waited for more than a second in a minute is named once, with the reader", () => {
  const rig = new Readers();
  const slow = rig.reader(true);
  const source = rig.client();
  for (let i = 0; i < 100; i++) {
    rig.fill(source);
    rig.pass(300);
    rig.take(slow, 2 * MB);
  }
  const told = rig.log.filter((line) => line.includes("Producer was stalled"));
  assert.equal(told.length, 1, told.join("\n"));
  assert.ok(told[0]?.includes(slow.label));
});
