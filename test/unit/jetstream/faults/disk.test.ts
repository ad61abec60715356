/** Streams and consumers on a disk that is slow, full or partly unreadable. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { occupiedBytes } from "../../../../src/jetstream/index.ts";
import { StorageError } from "../../../../src/storage/index.ts";
import { type Harness, SECOND, START } from "../harness.ts";
import { addConsumer, fetch, fillAfterCheck, filled, seqOf } from "./steps.ts";

const pathOf = (h: Harness, pattern: RegExp): string =>
  h.disk.paths().find((path) => pattern.test(path)) ?? "";

for (const restarts of [false, true]) {
  test(`a consumer passes an unreadable sector ${restarts ? "after a restart" : "while running"}`, () => {
    for (const position of [0, 10_000]) {
      const h = filled({}, 200, 100);
      addConsumer(h);
      h.advance(5000);
      h.disk.breakSector(pathOf(h, /\.log$/), position);
      if (restarts) h.restart();
      const delivered = fetch(h).length;
      ok(delivered > 165);
      deepEqual(
        [h.state().lost.msgs.length, h.api("CONSUMER.INFO.S.C").num_pending],
        [200 - delivered, 0],
      );
    }
  });
}

test("an unreadable mark or saved index loses nothing", () => {
  const h = filled({}, 36, 500_000);
  h.clock.wait((done) => h.js.stop(done));
  for (const name of [/mark$/, /index$/]) h.disk.breakSector(pathOf(h, name), 0);
  h.restart({ kill: true });
  deepEqual([h.state().messages, h.state().lost], [36, undefined]);
});

test("a work queue redelivers the messages whose pending state is unreadable", () => {
  const h = filled({ retention: "workqueue" }, 300);
  addConsumer(h, { ack_wait: 3600 * SECOND });
  for (let i = 0; i < 300; i++) fetch(h, 1);
  h.disk.breakSector(pathOf(h, /consumers.*log$/), 5000);
  h.restart();
  equal(fetch(h).length, 300);
});

for (const [deliver_policy, first] of [
  ["all", 1],
  ["last", 3],
  ["new", 4],
] as const) {
  test(`a consumer of "${deliver_policy}" whose whole state is unreadable starts again where it began`, () => {
    const h = filled({}, 3);
    h.advance(10);
    addConsumer(h, { deliver_policy });
    h.advance(5000);
    h.publish("s.a");
    h.disk.breakSector(pathOf(h, /consumers.*log$/), 0);
    h.restart();
    equal(fetch(h).map(seqOf)[0], first);
  });
}

test("while the device fails, a get is answered and a consumer waits", () => {
  const h = filled({}, 5);
  h.advance(5000);
  h.disk.failsReads = true;
  const [pushed, answers] = [h.subscribe("push"), h.subscribe("answer")];
  addConsumer(h, { deliver_subject: "push" });
  h.send("$JS.API.STREAM.MSG.GET.S", '{"seq":2}', "", "answer");
  h.advance(3000);
  deepEqual([pushed.length, answers[0]?.json.error.err_code], [0, 10037]);
  h.disk.failsReads = false;
  h.advance(3000);
  deepEqual(pushed.map(seqOf), [1, 2, 3, 4, 5]);
});

for (const [how, isSudden] of ["a purge", "max_age", "a work queue's consumer"].flatMap((one) => [
  [one, false] as const,
  [one, true] as const,
])) {
  const when = isSudden ? " after a failed write" : "";
  test(`${how} frees a full disk${when}, and the messages do not return`, () => {
    const h = filled(
      { retention: "workqueue", max_age: how === "max_age" ? 5 * SECOND : 0 },
      100,
      1000,
    );
    addConsumer(h);
    h.advance(2000);
    if (isSudden) fillAfterCheck(h, 0);
    else h.disk.capacity = h.disk.usedBytes;
    const last = isSudden ? 101 : 100;
    equal(h.publish("s.a", "not acknowledged").error.err_code, 10077);
    equal(h.publish("s.a").error.err_code, 10077);
    if (how === "a purge") equal(h.api("STREAM.PURGE.S").purged, last);
    else if (how !== "max_age") for (const { reply } of fetch(h)) h.send(reply);
    h.advance(9000);
    equal(h.publish("s.a").seq, last + 1);
    h.restart({ kill: true });
    deepEqual(h.seqs(), isSudden && how.includes("consumer") ? [101, 102] : [last + 1]);
  });
}

test("the occupied space includes removed messages that are still in a file", () => {
  const h = filled({ max_msgs: 10 }, 100, 1000);
  equal(occupiedBytes(h.disk), h.disk.usedBytes);
});

test("consumers, gets, mirrors, backups and expiry do not wait for a slow disk", () => {
  const h = filled({ allow_direct: true, max_age: 100 * SECOND }, 500, 1000);
  h.restart();
  h.disk.readDelay = 1;
  const time = new Date(START).toISOString();
  const steps = [
    () => equal(h.state().messages, 500),
    () =>
      addConsumer(h, { deliver_policy: "by_start_time", opt_start_time: time, ack_wait: SECOND }),
    () => equal(fetch(h).length, 500),
    () => equal(fetch(h).length, 500),
    () => equal(h.api("STREAM.MSG.GET.S", { start_time: time }).message.seq, 1),
    () => equal(h.request("$JS.API.DIRECT.GET.S.s.7").body.trim(), "<497>"),
    () => equal(h.publish("s.a", "", { "Nats-Msg-Id": "x" }).seq, 501),
    () => h.addStream({ name: "M", subjects: [], mirror: { name: "S" } }),
    () => equal(h.state("M").messages, 501),
    () => {
      const chunks = h.subscribe("backup");
      h.api("STREAM.SNAPSHOT.S", { deliver_subject: "backup" });
      h.advance(1000);
      deepEqual(
        chunks.map(({ body }) => body !== ""),
        [true, false],
      );
    },
    () => h.advance(100_000),
    () => equal(h.state().messages, 0),
  ];
  for (const [i, step] of steps.entries()) {
    h.advance(5000);
    step();
    equal(h.disk.counts.blockingReads, 0, `step ${i}`);
  }
});

test("a stream is deleted even if a full disk refuses to rename its folder", (t) => {
  const h = filled({}, 10);
  t.mock.method(h.disk, "rename", () => {
    throw new StorageError("full", "no space left on device");
  });
  deepEqual([h.api("STREAM.DELETE.S").success, h.disk.paths()], [true, []]);
});

test("on a read-only disk a stream starts and delivers, and a purge reports the error", () => {
  const h = filled({}, 10);
  addConsumer(h);
  h.disk.isReadOnly = true;
  h.restart({ kill: true });
  equal(fetch(h).length, 10);
  ok(h.api("STREAM.PURGE.S").error.description.startsWith("read-only file system; the change is"));
});

test("a consumer queues no changes for a read-only disk, and saves its state afterwards", () => {
  const h = filled({}, 200);
  addConsumer(h);
  h.advance(5000);
  const before = h.disk.usedBytes;
  h.disk.isReadOnly = true;
  for (let i = 0; i < 199; i++) for (const { reply } of fetch(h, 1)) h.send(reply);
  h.disk.isReadOnly = false;
  h.advance(2000);
  ok(h.disk.usedBytes - before < 1000);
  h.restart({ kill: true });
  deepEqual(fetch(h).map(seqOf), [200]);
});
