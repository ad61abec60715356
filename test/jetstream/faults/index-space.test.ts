/** A disk that has room for a stream's messages, but not for its index too. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness, type Loose } from "../harness.ts";

const SEGMENT = 4096;
/** A reading counts as 47 bytes. It takes about 70 with its share of a small segment's notes, and 20 in the index. */
const COUNT = 3000;
const [MAX_BYTES, CAPACITY] = [47 * COUNT, 78 * COUNT];

function start(config: Loose, indexMemory = Infinity): Harness {
  const h: Harness = new Harness({
    segmentBytes: SEGMENT,
    indexMemory,
    diskSpace: () => ({ free: h.disk.freeBytes(), size: CAPACITY }),
  });
  h.disk.capacity = CAPACITY;
  h.addStream(config);
  return h;
}

/** Returns the number of readings that were not stored. */
function publish(h: Harness, count: number, stream = "S"): number {
  const before = h.state(stream).last_seq;
  for (let n = 0; n < count; n++) {
    h.send(`${stream.toLowerCase()}.room${n % 10}0.temp`, "21.5");
    if (n % 25 === 24) h.advance(100);
  }
  h.advance(3000);
  return count - (h.state(stream).last_seq - before);
}

const evictedEarly = (h: Harness): unknown => h.api("STREAM.INFO.S").evicted_early;
const checkpoints = (h: Harness): string[] => h.disk.paths().filter((one) => one.endsWith("index"));
const logged = (h: Harness): string => h.clock.lines.join("\n");

test("the index moves into memory, so that a stream reaches its limit, also after a restart", () => {
  const h = start({ max_bytes: MAX_BYTES });
  for (const kill of [true, false]) {
    equal(publish(h, 1.5 * COUNT), 0);
    deepEqual([h.state().messages, evictedEarly(h)], [COUNT, undefined]);
    if (kill) match(logged(h), /moves index files into memory/);
    h.restart({ kill });
  }
  const { first_seq } = h.state();
  const { message } = h.api("STREAM.MSG.GET.S", { seq: 1, next_by_subj: "s.room30.temp" });
  equal(message.seq, first_seq + 3);

  deepEqual(checkpoints(h), []);
  h.disk.capacity *= 2;
  publish(h, 1);
  equal(checkpoints(h).length, 1);
});

test("a stream that discards new messages reaches its limit with the index in memory", () => {
  const h = start({ max_bytes: MAX_BYTES, discard: "new" });
  equal(publish(h, COUNT + 10), 10);
});

test("the index of an idle stream makes room for a small one", () => {
  const h = start({});
  publish(h, 2000);
  h.addStream({ name: "R", subjects: ["r.>"] });
  h.disk.capacity = h.disk.usedBytes + 100;
  h.send("r.a", "x".repeat(1000));
  h.advance(3000);
  equal(publish(h, 100, "R"), 0);
  equal(h.state().messages, 2000);
});

test("a stream whose writes fail keeps making room until they succeed", () => {
  const h = start({});
  h.disk.capacity = Infinity;
  publish(h, COUNT);
  h.advance(3000);
  h.disk.capacity = h.disk.usedBytes - 12 * SEGMENT;
  const acks = h.subscribe("acks");
  for (const delay of [10_000, 10]) {
    h.send("s.a", "1", "", "acks");
    h.advance(delay);
  }
  equal(acks.at(-1)?.json.seq, COUNT + 2);
});

for (const limit of [{ max_bytes: MAX_BYTES }, { max_msgs: COUNT }]) {
  test(`without memory, a stream evicts early and counts that: ${Object.keys(limit)[0]}`, () => {
    const h = start(limit, 2 * SEGMENT);
    equal(publish(h, 3 * COUNT), 0);
    const { messages } = h.state();
    ok(messages > 2200 && messages < 2600, `${messages} messages`);
    equal(evictedEarly(h), 3 * COUNT - messages);
    match(logged(h), /'A > S' evicts messages before its limit/);
    const { short_of_disk } = h.api("INFO", { frond: true }).frond;
    match(short_of_disk, new RegExp(`S has evicted ${3 * COUNT - messages} messages`));
    h.restart({ kill: true });
    equal(evictedEarly(h), 3 * COUNT - messages);
  });
}

const NEVER_EARLY = {
  "discards new messages": { max_bytes: MAX_BYTES, discard: "new" },
  "is a work queue": { max_bytes: MAX_BYTES, retention: "workqueue" },
  "keeps messages for its consumers": { max_bytes: MAX_BYTES, retention: "interest" },
  "has no limit on its size": { max_age: 3600e9 },
  "would not fit without its index either": { max_bytes: 2 * MAX_BYTES },
};

for (const [name, config] of Object.entries(NEVER_EARLY)) {
  test(`a stream that ${name} refuses messages instead of evicting`, () => {
    const h = start(config, 0);
    const consumer = { stream_name: "S", config: { durable_name: "C", ack_policy: "explicit" } };
    equal(h.api("CONSUMER.CREATE.S.C", consumer).error, undefined);
    ok(publish(h, COUNT) > 0);
    deepEqual([h.state().first_seq, evictedEarly(h)], [1, undefined]);
  });
}

// The small stream is about as large as the free space that Frond tries to keep.
for (const count of [COUNT, 250]) {
  test(`another program that fills the disk costs ${count} messages no more than their index takes`, () => {
    const h = start({ max_bytes: 47 * count }, 0);
    h.disk.capacity = Infinity;
    publish(h, count);
    let fewest = count;
    for (let round = 0; round < 30; round++) {
      h.disk.capacity = Math.min(h.disk.capacity, h.disk.usedBytes);
      publish(h, 25);
      fewest = Math.min(fewest, h.state().messages);
    }
    ok(fewest > 0.7 * count && fewest < 0.9 * count, `${fewest} messages`);
  });
}
