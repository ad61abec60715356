/** Requests that fail halfway name the cause, and leave nothing behind. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Work } from "../../../../src/jetstream/base/worker.ts";
import { assertReleased, times } from "../bounds/sizes.ts";
import { Fixture, seen } from "../consumer/fixture.ts";
import { BACKUP, backupWith, CONFIG, receive, restore, sendChunk } from "../migration/transfers.ts";

test("a stream or consumer that cannot be written gets an error, and a retry succeeds", () => {
  const f = new Fixture();
  f.disk.isReadOnly = true;
  equal(f.api("STREAM.CREATE.T", { name: "T" }).error.err_code, 10049);
  ok(f.put().error);
  deepEqual(f.api("STREAM.NAMES").streams, ["S"]);

  f.disk.isReadOnly = false;
  f.advance(5000);
  f.add().addStream({ name: "T", subjects: ["t"] });
  f.restart();
  deepEqual([f.api("STREAM.NAMES").streams, f.info().name], [["S", "T"], "C"]);
});

test("deny_purge, deny_delete and another stream's subjects are enforced", () => {
  const f = new Fixture({ deny_purge: true, deny_delete: true }).fill(1);
  f.addStream({ name: "T", subjects: ["t.*"] });
  match(f.api("STREAM.PURGE.S").error.description, /not permitted/);
  match(f.api("STREAM.MSG.DELETE.S", { seq: 1 }).error.description, /not permitted/);
  equal(
    f.updateStream({ subjects: [...times(100, (i) => `s.${i}`), "t.a"] }).error.err_code,
    10065,
  );
  deepEqual(f.seqs(), [1]);
});

test("a restore fails if its subjects are taken or the disk fills during the upload", () => {
  const f = new Fixture();
  const { deliver_subject } = f.api("STREAM.RESTORE.LOG", { config: CONFIG });
  equal(sendChunk(f, deliver_subject, BACKUP), "");
  f.addStream({ name: "T", subjects: CONFIG.subjects });
  match(sendChunk(f, deliver_subject, Buffer.alloc(0)), /10065/);
  assertReleased(f);
  f.disk.capacity = f.disk.usedBytes + 2000;
  match(restore(f, BACKUP).error.description, /no space left/);
  deepEqual([f.api("INFO").storage, f.memory.used], [0, 0]);
});

test("a snapshot ends with a status if its stream is deleted or cannot be read", () => {
  const f = new Fixture();
  for (let i = 0; i < 20; i++) f.publish("s.x", "x".repeat(100_000));
  f.restart();
  f.disk.failsReads = true;
  const unread = receive(f, "first");
  f.api("STREAM.SNAPSHOT.S", { deliver_subject: "first" });
  f.advance(5000);
  match(unread.at(-1)?.header ?? "", /500 cannot read message/);
  f.disk.failsReads = false;
  const deleted = receive(f, "later.*");
  f.api("STREAM.SNAPSHOT.S", { deliver_subject: "later.x" });
  f.api("STREAM.DELETE.S");
  f.advance(5000);
  match(deleted.at(-1)?.header ?? "", /500 stream closed/);
  equal(f.memory.used, 0);
});

test("work that waits for the disk ends when its stream is deleted", () => {
  const f = new Fixture({ allow_direct: true });
  for (let i = 0; i < 20; i++) f.publish("s.x", "x".repeat(100_000), { "Nats-Msg-Id": i });
  f.restart();
  f.disk.readDelay = 1000;
  receive(f);
  f.send("s.x", "", { "Nats-Msg-Id": 1 });
  f.send("$JS.API.DIRECT.GET.S", '{"seq":5,"batch":10}', "", "backup");
  f.advance();
  equal(f.bus().paused, 2);
  assertReleased(f);
});

test("an account that is disabled at any slice of a long request keeps nothing running", () => {
  const subjects = times(600, (i) => `t.${i}`);
  const requests = [
    (f: Fixture) => f.send("$JS.API.STREAM.CREATE.T", JSON.stringify({ name: "T", subjects })),
    (f: Fixture) =>
      f.send(
        "$JS.API.STREAM.UPDATE.S",
        JSON.stringify({ name: "S", sources: times(100, (i) => ({ name: `O${i}` })) }),
      ),
    (f: Fixture) => {
      const { deliver_subject } = f.api("STREAM.RESTORE.T", {
        config: { name: "T", storage: "memory" },
      });
      sendChunk(f, deliver_subject, backupWith(times(60, () => "{}")));
      f.send(deliver_subject, "", "", "r");
    },
  ];
  for (const [kind, request] of requests.entries()) {
    for (let slices = 0; slices < 14; slices++) {
      const f = new Fixture();
      const disableAfter = (left: number): void =>
        f.clock.defer(() => (left > 0 ? disableAfter(left - 1) : f.js.disableAccount("A")));
      request(f);
      disableAfter(slices);
      f.advance(10_000);
      const errors = f.clock.lines.filter((line) => line.startsWith("error"));
      // The subscription to the API remains.
      deepEqual(
        [kind, slices, f.memory.used, f.bus().subscriptionCount, errors],
        [kind, slices, 0, 1, []],
      );
    }
  }
});

test("an exception ends only the work that throws it", () => {
  const f = new Fixture({ allow_direct: true }).fill(1);
  function* failing(): Work {
    for (let i = 0; i < 1000; i++) yield;
    throw new Error("broken");
  }
  f.js.accounts.get("A")?.worker.start(failing());
  equal(f.request("$JS.API.DIRECT.GET.S", { seq: 1 }).body, "s.x");
  match(f.clock.lines.join(), /Internal error in JetStream: .*broken/);
});

test("a malformed member ends its atomic batch without storing any of it", () => {
  const f = new Fixture({ allow_atomic: true });
  for (const [bad, code] of [
    [{ "Nats-Batch-Commit": "yes" }, 10200],
    [{ "Nats-Required-Api-Level": 99 }, 10185],
    [{ "Nats-Batch-Commit": 1, "Nats-TTL": 5 }, 10166],
  ] as const) {
    f.send("s.x", "", { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1 });
    equal(
      f.publish("s.x", "", { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": 2, ...bad }).error
        .err_code,
      code,
    );
    deepEqual([f.seqs(), f.js.accounts.get("A")?.usage.file.staged], [[], 0]);
  }
});

test("a consumer that is ahead of its stream continues with the stream's next message", () => {
  const f = new Fixture();
  f.api("STREAM.DELETE.S");
  const entry = {
    config: { ack_policy: "explicit" },
    state: { delivered: { consumer_seq: 5, stream_seq: 5 }, pending: { 5: { Sequence: 5 } } },
  };
  restore(f, backupWith([JSON.stringify(entry)]), { name: "S", subjects: ["s.>"] });
  deepEqual(seen(f.fill(2).fetch(5, "C0")), [1, 2]);
  match(f.clock.lines.join(), /delivered sequence 5 past last stream sequence/);
});

test("a reset below the consumer's start is refused and changes nothing", () => {
  const f = new Fixture().fill(5).add({ deliver_policy: "by_start_sequence", opt_start_seq: 3 });
  f.fetch(1);
  match(f.api("CONSUMER.RESET.S.C", { seq: 2 }).error.description, /below start seq/);
  deepEqual(seen(f.fetch(5)), [4, 5]);
});

test("direct gets and publishes that cannot wait for lack of memory are refused", () => {
  const f = new Fixture({ allow_direct: true });
  const large = "x".repeat(300_000);
  for (const id of "abcd") f.publish("s.x", large, { "Nats-Msg-Id": id });
  f.restart();
  f.memoryLimit = 1000;
  f.disk.readDelay = 5;
  match(f.publish("s.x", large, { "Nats-Msg-Id": "e" }).error.description, /max_feature_memory/);
  match(f.request("$JS.API.DIRECT.GET.S", { last_by_subj: large }).status, /^429/);
  equal(f.publish("s.x", "", { "Nats-Msg-Id": "a" }).duplicate, true);
  assertReleased(f);
});
