/** The ingest window against a simulated hub, whose streams drop what exceeds their queues. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Latin1 } from "../../src/core/index.ts";
import { IngestWindow } from "../../src/spool/index.ts";
import { Random } from "../storage/virtual-host.ts";

const MAX_QUEUED_MSGS = 100_000;
const MAX_QUEUED_BYTES = 128 * 1024 * 1024;

interface Item {
  readonly subject: string;
  readonly size: number;
  readonly answer?: () => void;
}

class Stream {
  readonly speed: number;
  queue: Item[] = [];
  bytes = 0;
  stored = 0;

  /** `speed` is in messages per step. */
  constructor(speed: number) {
    this.speed = speed;
  }

  take(item: Item): void {
    if (this.queue.length >= MAX_QUEUED_MSGS || this.bytes + item.size > MAX_QUEUED_BYTES) return;
    this.queue.push(item);
    this.bytes += item.size;
  }

  step(): void {
    for (const { size, answer } of this.queue.splice(0, this.speed)) {
      this.bytes -= size;
      if (answer === undefined) this.stored++;
      else answer();
    }
  }
}

/** Positions count frames. The hub reads and confirms them one step after they were sent. */
class Leaf {
  readonly window: IngestWindow;
  readonly line: Item[] = [];
  confirmed = 0;
  sent = 0;

  constructor(seed = 1) {
    const random = new Random(seed);
    this.window = new IngestWindow(this, () => random.next());
  }

  sendProbe(id: number, subject: string): number {
    const answer = (): void => this.window.answered(id, "", []);
    return this.confirmed + this.line.push({ subject, size: 90, answer });
  }

  /** Sends up to `count` messages, on the subjects in turn. */
  send(count: number, subjects: readonly string[], size = 100): void {
    for (let left = count; left > 0 && !this.window.isFull; left--) {
      const subject = subjects[this.sent++ % subjects.length] as Latin1;
      this.line.push({ subject, size });
      this.window.sent(size);
      if (this.window.isProbeDue) this.window.probe(subject);
    }
  }

  deliver(): Item[] {
    this.confirmed += this.line.length;
    return this.line.splice(0);
  }
}

const CASES = {
  "one fast link": { leaves: 1, each: 300_000, burst: Infinity, size: 100, speeds: [3000] },
  "large messages": { leaves: 1, each: 2000, burst: Infinity, size: 1e6, speeds: [5] },
  "a slow stream among fast ones": {
    leaves: 1,
    each: 300_000,
    burst: 9000,
    size: 100,
    speeds: [1e6, 500],
  },
  "thirty leaf nodes": { leaves: 30, each: 10_000, burst: 1000, size: 100, speeds: [3000] },
};

for (const [name, { leaves, each, burst, size, speeds }] of Object.entries(CASES)) {
  test(`a replay overruns no stream: ${name}`, () => {
    const streams = speeds.map((speed) => new Stream(speed));
    const subjects = speeds.map((_, index) => String(index));
    const all = Array.from({ length: leaves }, (_, index) => new Leaf(index + 1));
    for (let step = 0; step < 1000; step++) {
      for (const leaf of all) {
        for (const item of leaf.deliver()) streams[Number(item.subject)]?.take(item);
        leaf.send(Math.min(burst, each - leaf.sent), subjects, size);
      }
      for (const stream of streams) stream.step();
    }
    deepEqual(
      streams.map(({ stored }) => stored),
      streams.map(() => (leaves * each) / streams.length),
    );
  });
}

/** A leaf whose first probe, with the ID 256, is the only one unanswered. */
function waitingLeaf(): Leaf {
  const leaf = new Leaf();
  leaf.send(2000, ["a"]);
  const [, ...later] = leaf.deliver().flatMap(({ answer }) => answer ?? []);
  for (const answer of later) answer();
  ok(leaf.window.isFull);
  return leaf;
}

test("a probe waits for each server that it was passed to, in any order", () => {
  const { window } = waitingLeaf();
  window.answered(256, "1", ["1.1"]);
  window.answered(256, "", ["1"]);
  window.answered(256, "2", []);
  ok(window.isFull);
  window.answered(256, "1.1", []);
  ok(!window.isFull);
});

test("a lost probe is repeated, and a silent hub is reported after half a minute", () => {
  const leaf = waitingLeaf();
  for (const now of [0, 999, 1000]) ok(leaf.window.retry(now));
  equal(leaf.line.length, 1);
  leaf.line[0]?.answer?.();
  ok(!leaf.window.isFull);
  const { window } = waitingLeaf();
  for (let now = 0; now <= 30_000; now += 500) ok(window.retry(now));
  ok(!window.retry(31_000));
});

test("a probe stops waiting for a server that its repeat no longer reaches", () => {
  const { window } = waitingLeaf();
  window.answered(256, "", ["1", "2"]);
  window.answered(256, "2", ["2.1"]);
  window.answered(256, "", ["1"]);
  ok(window.isFull);
  window.answered(256, "1", []);
  ok(!window.isFull);
});

test("a slow stream that keeps answering is not taken for a silent hub", () => {
  const leaf = new Leaf();
  leaf.send(30_000, ["a"]);
  const stream = new Stream(200);
  for (let now = 0; stream.stored < 30_000; now += 1000) {
    for (const item of leaf.deliver()) stream.take(item);
    ok(leaf.window.retry(now), `after ${now} ms`);
    stream.step();
  }
});

test("a probe that is still on a slow line is not late", () => {
  const leaf = new Leaf();
  leaf.send(300, ["a"]);
  for (let now = 0; now < 100_000; now += 1000) ok(leaf.window.retry(now));
  equal(leaf.line.length, 301);
});
