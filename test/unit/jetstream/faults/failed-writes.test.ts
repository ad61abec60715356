/** When a write fails, each answer matches what has happened. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { type Completion, StorageError } from "../../../../src/storage/index.ts";
import { Harness, type HarnessOptions, type Loose } from "../harness.ts";
import { addConsumer, fillAfterCheck } from "./steps.ts";

const SETTINGS: Record<string, HarnessOptions> = {
  "by default": { syncsFirst: true, syncsOnDemand: true },
  "with sync_interval": { syncsFirst: false },
};
const UNKNOWN = "read-only file system; the message may still be stored later";
const REFUSED = "read-only file system";
const IN_FORCE = /read-only file system; the change is in force, but is not saved yet$/;

/** A stream with the messages 1 to 3, whose ids are their sequences. */
function start(options: HarnessOptions, config: Loose = {}): Harness {
  const h = new Harness(options);
  h.addStream({ allow_direct: true, allow_atomic: true, allow_batched: true, ...config });
  for (const n of [1, 2, 3]) h.publish(`s.${n}`, `old ${n}`, { "Nats-Msg-Id": n });
  return h;
}

const errorOf = (answer: Loose): string => answer.error?.description;

for (const [how, options] of Object.entries(SETTINGS)) {
  test(`each publisher of the first failed write gets an error, ${how}`, () => {
    const h = start(options);
    const answers = h.subscribe("answer");
    h.disk.isReadOnly = true;
    h.send("s.a", "plain", { "Nats-Msg-Id": 4 }, "answer");
    h.send("s.a", "repeat", { "Nats-Msg-Id": 4 }, "answer");
    h.send("s.a", "conditional", { "Nats-Expected-Last-Sequence": 3 }, "answer");
    const batch = { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1, "Nats-Batch-Commit": 1 };
    h.send("s.a", "atomic", batch, "answer");
    h.send("s.a", "repeat of a stored one", { "Nats-Msg-Id": 3 }, "answer");
    h.advance(50);
    deepEqual(
      answers.map(({ json }) => errorOf(json) ?? json.seq),
      [UNKNOWN, UNKNOWN, UNKNOWN, UNKNOWN, 3],
    );
  });

  test(`no answer names the sequence of a failed write, ${how}`, () => {
    const h = start(options);
    h.disk.isReadOnly = true;
    equal(errorOf(h.publish("s.a", "new", { "Nats-Msg-Id": 4 })), UNKNOWN);
    equal(errorOf(h.publish("s.a", "new", { "Nats-Msg-Id": 4 })), UNKNOWN);
    const batch = { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1, "Nats-Batch-Commit": 1 };
    for (const condition of [
      { "Nats-Expected-Last-Sequence": 3 },
      { "Nats-Expected-Last-Subject-Sequence": 0 },
      { "Nats-Expected-Last-Msg-Id": 3 },
      { "Nats-Expected-Last-Sequence": 3, ...batch },
    ])
      equal(errorOf(h.publish("s.a", "retry", condition)), REFUSED);
    const fast = h.subscribe("fast.>");
    h.send("s.a", "x", { "Nats-Expected-Last-Sequence": 3 }, "fast.id.10.fail.1.2.$FI");
    h.advance(50);
    deepEqual(
      fast.map(({ json }) => errorOf(json)),
      [REFUSED],
    );
    deepEqual([h.state().last_seq, h.state().messages], [3, 3]);
    equal(h.api("STREAM.MSG.GET.S", { seq: 4 }).error.err_code, 10077);
    equal(h.request("$JS.API.DIRECT.GET.S.s.a").status, "500 Message Could Not Be Written");
    equal(h.request("$JS.API.DIRECT.GET.S.s.3").body, "old 3");
  });

  test(`a write that the disk has taken in part uses up no sequence after a kill, ${how}`, () => {
    const h = start(options);
    fillAfterCheck(h, 100);
    equal(h.publish("s.a", "torn".repeat(100)).error.err_code, 10077);
    h.advance(3000);
    h.disk.capacity = Infinity;
    h.restart({ kill: true });
    equal(h.state().lost, undefined);
    equal(h.publish("s.a", "retry", { "Nats-Expected-Last-Sequence": 3 }).seq, 4);
  });

  test(`a source gets the messages before a failed write, ${how}`, () => {
    const h = start(options, { retention: "workqueue" });
    h.send("s.4", "written, but not synced");
    h.advance(10);
    const write = h.disk.write.bind(h.disk);
    h.disk.write = (path, position, bytes, done) => {
      h.disk.isReadOnly = Buffer.from(bytes).includes("not written");
      write(path, position, bytes, done);
      h.disk.isReadOnly = false;
    };
    h.send("s.5", "not written");
    h.advance(10);
    h.addStream({ name: "COPY", subjects: [], storage: "memory", sources: [{ name: "S" }] });
    h.advance(900);
    equal(h.state("COPY").messages, 4);
  });

  test(`a deletion whose files remain says so, ${how}`, () => {
    const h = start(options);
    addConsumer(h);
    h.disk.isReadOnly = true;
    for (const request of ["CONSUMER.DELETE.S.C", "STREAM.DELETE.S"])
      match(errorOf(h.api(request)), /^read-only file system; .* the next start undoes it$/);
    h.restart({ kill: true });
    deepEqual([h.state().messages, h.state().consumer_count], [3, 1]);
  });

  test(`a change that is applied but not saved says so, ${how}`, () => {
    const h = start(options);
    addConsumer(h);
    const config = h.api("CONSUMER.INFO.S.C").config;
    const put = (changes: Loose): Loose =>
      h.api("CONSUMER.CREATE.S.C", { stream_name: "S", config: { ...config, ...changes } });
    h.disk.isReadOnly = true;
    match(errorOf(h.api("CONSUMER.RESET.S.C", { seq: 2 })), IN_FORCE);
    equal(put({}).error, undefined, "a repeated request changes nothing, and needs no write");
    match(errorOf(put({ description: "new" })), IN_FORCE);
    match(errorOf(put({ description: "new" })), IN_FORCE);
    match(errorOf(h.api("CONSUMER.PAUSE.S.C", { pause_until: "2099-01-01T00:00:00Z" })), IN_FORCE);
    match(errorOf(h.updateStream({ max_msgs: 2 })), IN_FORCE);
    match(errorOf(h.api("STREAM.MSG.DELETE.S", { seq: 2 })), IN_FORCE);
    match(errorOf(h.api("STREAM.PURGE.S")), IN_FORCE);
    h.disk.isReadOnly = false;
    h.advance(15_000);
    h.restart({ kill: true });
    const [stream, consumer] = [h.api("STREAM.INFO.S"), h.api("CONSUMER.INFO.S.C")];
    deepEqual([stream.config.max_msgs, stream.state.messages], [2, 0]);
    ok(consumer.paused && consumer.config.description === "new");
  });
}

const FULL = "no space left on device";

for (const [how, options] of Object.entries(SETTINGS)) {
  test(`a message that a full disk refuses changes nothing, ${how}`, () => {
    const config = { max_msgs_per_subject: 1, max_msgs: 3, allow_rollup_hdrs: true };
    const h = start(options, config);
    h.advance(3000);
    h.disk.capacity = h.disk.usedBytes + 500;
    const body = "x".repeat(600);
    for (const headers of [{}, { "Nats-Msg-Id": 4 }, { "Nats-Rollup": "all" }])
      for (const subject of ["s.3", "s.new"])
        equal(errorOf(h.publish(subject, body, headers)), FULL);
    const member = (n: number) => ({ "Nats-Batch-Id": "b", "Nats-Batch-Sequence": n });
    for (const n of [1, 2, 3]) h.request("s.a", "x".repeat(100), member(n));
    equal(errorOf(h.publish("s.a", "", { ...member(4), "Nats-Batch-Commit": 1 })), FULL);
    deepEqual(h.publish("s.3", "", { "Nats-Msg-Id": 3 }), { stream: "S", seq: 3, duplicate: true });
    equal(h.request("$JS.API.DIRECT.GET.S.s.3").body, "old 3");
    h.disk.capacity = Infinity;
    h.advance(3000);
    deepEqual(h.seqs(), [1, 2, 3]);
    equal(h.publish("s.3", body, { "Nats-Msg-Id": 4 }).seq, 4);
  });

  test(`a burst fills the disk, and exactly the acknowledged messages are stored, ${how}`, () => {
    const h = start(options);
    h.advance(3000);
    h.disk.capacity = h.disk.usedBytes + 200_000;
    const answers = h.subscribe("answer");
    for (let i = 0; i < 300; i++) h.send("s.a", "x".repeat(1000), "", "answer");
    h.advance(50);
    const stored = answers.flatMap(({ json }) => (json.error === undefined ? json.seq : []));
    deepEqual(new Set(answers.map(({ json }) => errorOf(json))), new Set([undefined, FULL]));
    ok(answers.length === 300 && h.disk.freeBytes() < 1200, `${h.disk.freeBytes()} bytes are free`);
    h.disk.capacity = Infinity;
    h.advance(3000);
    h.restart({ kill: true });
    deepEqual(h.seqs(), [1, 2, 3, ...stored]);
  });
}

test("a disk that takes more than it reports as free is used", (t) => {
  const h = start({});
  const freeBytes = h.disk.freeBytes.bind(h.disk);
  t.mock.method(h.disk, "freeBytes", (mayEstimate?: boolean) => (mayEstimate ? 0 : freeBytes()));
  equal(h.publish("s.a", "x".repeat(100_000)).seq, 4);
});

for (const fault of ["full", "read-only"])
  test(`a start on a ${fault} disk shows the messages before a torn write`, () => {
    const h = start({ syncsFirst: true, syncsOnDemand: true });
    const [path = ""] = h.disk.paths().filter((one) => /S-\w+\/\d+-\w+\.log$/.test(one));
    h.disk.write(path, h.disk.size(path), Uint8Array.of(1), () => {});
    if (fault === "full") h.disk.capacity = h.disk.usedBytes;
    else h.disk.isReadOnly = true;
    h.restart({ kill: true });
    h.advance(10);
    const { messages, last_seq } = h.state();
    deepEqual([messages, last_seq], [3, 3]);
  });

test("no answer names a message whose sync has failed for lack of space", (t) => {
  const h = start({ syncsFirst: true, syncsOnDemand: true });
  t.mock.method(h.disk, "sync", (_path: string, done: Completion) =>
    h.clock.defer(() => done(new StorageError("full", "no space left on device"))),
  );
  match(errorOf(h.publish("s.a", "new")), /no space/);
  const { messages, last_seq } = h.state();
  deepEqual([messages, last_seq], [3, 3]);
});

test("an ack whose sync has failed is not confirmed, and is kept once a later start confirms it", () => {
  const h = start({ syncsFirst: true, syncsOnDemand: true });
  h.api("CONSUMER.CREATE.S.C", {
    stream_name: "S",
    config: { durable_name: "C", ack_policy: "explicit" },
  });
  const { reply } = h.request("$JS.API.CONSUMER.MSG.NEXT.S.C");
  h.disk.failsSyncs = true;
  for (let attempt = 0; attempt < 2; attempt++) deepEqual(h.requestMany(reply, "+ACK"), []);
  h.disk.failsSyncs = false;
  h.restart({ kill: true });
  equal(h.requestMany(reply, "+ACK").length, 1);
  h.disk.powerOff();
  h.restart({ kill: true });
  equal(h.api("CONSUMER.INFO.S.C").ack_floor.stream_seq, 1);
});
