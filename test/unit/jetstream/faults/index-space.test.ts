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
  equal(acks.at(-1)?.json.seq, COUNT + 1);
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

/** Another program's file grows until only `free` bytes are left. */
function leave({ disk }: Harness, free: number): void {
  const bytes = new Uint8Array(Math.max(0, disk.freeBytes() - free));
  disk.write("other", Math.max(0, disk.size("other")), bytes, () => {});
}

/** A stream at 80 % of its limit, on a disk that has room for that limit and the index. */
function withRoom(config: Loose = { max_bytes: MAX_BYTES }): Harness {
  const h = start(config, SEGMENT);
  h.disk.capacity = 2 * CAPACITY;
  publish(h, 0.8 * COUNT);
  return h;
}

const OTHER_CAUSES: Record<string, (h: Harness, round: number) => void> = {
  "another program fills the disk": (h) => leave(h, 0),
  "another program nearly fills the disk": (h) => leave(h, 2 * SEGMENT),
  "another program fills the disk slowly": (h, round) => leave(h, (5 - round) * SEGMENT),
  "the server restarts on a disk that another program has filled": (h, round) => {
    leave(h, 3 * SEGMENT);
    h.restart({ kill: round % 2 === 0 });
  },
  "the disk shrinks, as in a shared pool": (h) => void (h.disk.capacity = h.disk.usedBytes),
  "a stream without a limit fills the disk": (h) => fillWithStream(h, {}),
  "a stream with a distant limit fills the disk": (h) => fillWithStream(h, { max_msgs: 1e6 }),
};

function fillWithStream(h: Harness, limits: Loose): void {
  h.api("STREAM.CREATE.R", { name: "R", subjects: ["r.>"], ...limits });
  for (let i = 0; i < 300 && h.disk.freeBytes() > SEGMENT; i++) {
    h.send("r.a", "x".repeat(1000));
    h.advance(300);
  }
}

for (const [name, cause] of Object.entries(OTHER_CAUSES)) {
  test(`a stream keeps its messages when ${name}`, () => {
    const h = withRoom();
    for (let round = 0; round < 6; round++) {
      cause(h, round);
      publish(h, 50);
    }
    h.disk.capacity *= 2;
    h.advance(10_000);
    equal(publish(h, 50), 0);
    deepEqual([h.state().first_seq, evictedEarly(h)], [1, undefined]);
  });
}

test("a stream that has never measured its room keeps its messages on a disk that others have filled", () => {
  const h = withRoom({});
  for (let round = 0; round < 3; round++) {
    leave(h, SEGMENT);
    publish(h, 1);
  }
  h.updateStream({ max_bytes: MAX_BYTES });
  ok(publish(h, 200) > 0);
  equal(h.state().first_seq, 1);
});

test("a stream that has never measured its room evicts if it fills the whole disk", () => {
  const h = start({}, 0);
  while (h.disk.freeBytes() > 2 * SEGMENT) publish(h, 25);
  h.updateStream({ max_bytes: MAX_BYTES });
  equal(publish(h, 1000), 0);
});

test("a stream that evicts early loses no more when another program takes the rest", () => {
  const h = start({ max_bytes: MAX_BYTES }, 2 * SEGMENT);
  publish(h, COUNT);
  const { first_seq } = h.state();
  for (let round = 0; round < 6; round++) {
    leave(h, 0);
    publish(h, 1);
  }
  equal(h.state().first_seq, first_seq);
  h.disk.remove("other", () => {});
  h.advance(10_000);
  equal(publish(h, 1000), 0);
});

test("a stream rotates beside files that were there before, also across restarts", () => {
  const h = start({ max_bytes: MAX_BYTES }, 2 * SEGMENT);
  h.disk.capacity *= 2;
  leave(h, CAPACITY);
  equal(publish(h, COUNT), 0);
  for (let round = 0; round < 10; round++) {
    h.restart({ kill: round % 2 === 0 });
    equal(publish(h, 40), 0);
  }
});

/** A stream that evicts early beside older files, without the note that 0.8.0 did not write. */
function upgraded(free: number): Harness {
  const h = start({ max_bytes: MAX_BYTES }, 0);
  h.disk.capacity *= 2;
  leave(h, CAPACITY);
  publish(h, COUNT);
  const store = h.js.accounts.get("A")?.streams.get("S")?.store as Loose;
  store.log.setNote("disk-room", "");
  h.restart();
  leave(h, free);
  return h;
}

test("a stream that has evicted early under 0.8.0 goes on rotating", () => {
  equal(publish(upgraded(2.5 * SEGMENT), 1000), 0);
});

test("that stream loses no more if another program has filled the disk at the upgrade", () => {
  const h = upgraded(0);
  const { first_seq } = h.state();
  publish(h, 5);
  equal(h.state().first_seq, first_seq);
});

test("two streams that fill the disk together both rotate", () => {
  const h = start({ max_bytes: MAX_BYTES / 2 }, 2 * SEGMENT);
  h.addStream({ name: "R", subjects: ["r.>"], max_bytes: MAX_BYTES / 2 });
  for (let round = 0; round < 100; round++) equal(publish(h, 30) + publish(h, 20, "R"), 0);
});

test("a stream that refuses messages logs a remedy that works", () => {
  const h = withRoom();
  leave(h, 0);
  ok(publish(h, 600) > 0);
  match(logged(h), /'A > S' keeps its messages and refuses new ones.*purge.*max_bytes/);
  equal(h.api("STREAM.PURGE.S", { keep: COUNT / 2 }).error, undefined);
  h.advance(10_000);
  h.updateStream({ max_bytes: MAX_BYTES / 2 });
  equal(publish(h, 1000), 0);
});

test("a note `disk-room` of version 1 keeps its meaning", () => {
  const h = start({ max_bytes: MAX_BYTES }, 0);
  const store = h.js.accounts.get("A")?.streams.get("S")?.store as Loose;
  store.log.setNote("disk-room", "1 1000000");
  h.restart();
  ok(publish(h, COUNT) > 0);
  equal(h.state().first_seq, 1);
});

test("a quiet bucket keeps its keys beside a stream that evicts early", () => {
  const h = start({ max_bytes: MAX_BYTES }, 2 * SEGMENT);
  h.disk.capacity += 90 * 450;
  h.addStream({ name: "R", subjects: ["r.>"], max_msgs: 500, max_msgs_per_subject: 1 });
  for (let key = 0; key < 450; key++) h.publish(`r.key${key}`, "21.5");
  for (let round = 0; round < 40; round++) {
    h.publish("r.key449", "22.0");
    equal(publish(h, 100), 0);
  }
  deepEqual([h.state("R").messages, evictedEarly(h) !== undefined], [450, true]);
});
