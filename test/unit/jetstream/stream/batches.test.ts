/** Atomic and fast batches. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_OPTIONS } from "../../../../src/jetstream/index.ts";
import { fillAfterCheck } from "../faults/steps.ts";
import { Harness, type Headers } from "../harness.ts";

const COMMIT = { "Nats-Batch-Commit": 1 };

function atomic(config = {}, limits = {}) {
  const h = new Harness({ limits: { ...DEFAULT_OPTIONS.limits, ...limits } });
  h.addStream({ allow_atomic: true, ...config });
  const add = (seq: number, headers: Headers = {}, subject = "s.a") =>
    h.request(subject, "", { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": seq, ...headers });
  return { h, add };
}

test("an atomic batch is invisible until its commit", () => {
  const { h, add } = atomic();
  deepEqual([add(1).body, add(2).body, h.publish("s.x").seq], ["", "", 1]);
  equal(add(3, COMMIT).body, '{"stream":"S","seq":4,"batch":"b","count":3}');
  h.restart({ kill: true });
  deepEqual(h.seqs(), [1, 2, 3, 4]);
});

test("an end marker commits the batch and is not stored", () => {
  const { h, add } = atomic();
  add(1);
  equal(add(2, { "Nats-Batch-Commit": "eob" }).json.count, 1);
  deepEqual(
    h.messages().map(({ headers }) => headers["Nats-Batch-Commit"]),
    ["1"],
  );
});

test("one failing member keeps the whole batch out", () => {
  const cases = [
    [{}, { "Nats-Msg-Id": "same" }, 10201],
    [{}, { "Nats-Expected-Last-Msg-Id": "x" }, 10177],
    [{}, { "Nats-Expected-Last-Sequence": 1 }, 10164],
    [{}, { "Nats-Expected-Last-Subject-Sequence": 0 }, 10164],
    [{ allow_rollup_hdrs: true }, { "Nats-Rollup": "sub" }, 10111],
    [{ discard: "new", max_msgs: 1 }, {}, 10077],
  ] as const;
  for (const [config, headers, code] of cases) {
    const { h, add } = atomic(config);
    add(1, { "Nats-Msg-Id": "same" });
    equal(add(2, { ...headers, ...COMMIT }).json.error.err_code, code);
    equal(h.state().last_seq, 0);
  }
});

test("a counter keeps a running total over a batch", () => {
  const { h, add } = atomic({ allow_msg_counter: true });
  add(1, { "Nats-Incr": 2 });
  add(2, { "Nats-Incr": 3, ...COMMIT });
  deepEqual(
    h.messages().map(({ json }) => json.val),
    ["2", "5"],
  );
});

test("a gap, too many members or a pause abandon a batch with an advisory", () => {
  const { h, add } = atomic({}, { maxBatchSize: 2, maxBatchesPerStream: 1 });
  const advisories = h.subscribe("$JS.EVENT.ADVISORY.STREAM.BATCH_ABANDONED.S");
  add(1);
  equal(add(1, { "Nats-Batch-Id": "other" }).json.error.err_code, 10210);
  equal(add(3).json.error.err_code, 10176);
  for (const seq of [1, 2]) add(seq);
  equal(add(3).json.error.err_code, 10199);
  add(1);
  h.advance(9000);
  add(2);
  h.advance(9000);
  equal(advisories.length, 2);
  h.advance(1100);
  deepEqual(
    advisories.map(({ json }) => json.reason),
    ["incomplete", "large", "timeout"],
  );
  deepEqual(h.js.openBatches, { atomic: 0, fast: 0 });
});

/** Sends members given as `seq.operation`, and returns all responses. */
function fast(gaps: string, members: readonly string[], config = {}): string[] {
  const h = new Harness();
  h.addStream({ allow_batched: true, ...config });
  const responses = h.subscribe("inbox.>");
  for (const member of members) h.send("s.a", "x", "", `inbox.b.2.${gaps}.${member}.$FI`);
  h.advance(10);
  return responses.map(({ json }) => {
    if (json.type === undefined) return json.error?.err_code ?? `end ${json.seq} ${json.count}`;
    return `${json.type} ${json.seq}`;
  });
}

test("a fast batch is acknowledged in groups and at its end", () => {
  deepEqual(fast("fail", ["1.0", "2.1", "3.1", "4.1", "5.2"]), [
    "ack 0",
    "ack 2",
    "ack 4",
    "end 5 5",
  ]);
  deepEqual(fast("fail", ["1.0", "1.4", "2.3"]), ["ack 0", "ack 0", "end 1 1"]);
});

test("a gap or an error ends a fast batch unless gaps are allowed", () => {
  deepEqual(fast("fail", ["1.0", "3.1", "4.1"]), ["ack 0", "gap 3", "end 1 1", 10208]);
  deepEqual(fast("ok", ["1.0", "3.1", "4.2"]), ["ack 0", "gap 3", "ack 2", "end 3 4"]);
  const full = { discard: "new", max_msgs: 1 };
  deepEqual(fast("fail", ["1.0", "2.1"], full), ["ack 0", "err 2", "end 1 1"]);
  deepEqual(fast("ok", ["1.0", "2.1", "3.3"], full), ["ack 0", "err 2", "end 1 2"]);
});

test("a fast batch needs a valid reply subject and the stream's permission", () => {
  deepEqual(fast("maybe", ["1.0"]), [10206]);
  deepEqual(fast("ok", ["2.0", "1.1", "1.5", "2.1"]), [10206, 10206, 10206, 10208]);
  deepEqual(fast("ok", ["1.0"], { allow_batched: false }), [10205]);
});

test("a fast batch through a service import is recognised by its original reply", () => {
  const h = new Harness();
  h.addStream({ allow_batched: true });
  const responses = h.subscribe("_R_.x");
  const info = JSON.stringify({ acc: "B", reply: "inbox.b.2.ok.1.2.$FI" });
  h.send("s.a", "x", { "Nats-Request-Info": info }, "_R_.x");
  h.advance(10);
  equal(responses[0]?.body, '{"stream":"S","seq":1,"batch":"b","count":1}');
});

test("a disk that fills up in the middle of a commit does not split the batch", () => {
  const { h } = atomic();
  fillAfterCheck(h, 1000);
  for (let seq = 1; seq <= 4; seq++) {
    const headers = { "Nats-Batch-Id": "b", "Nats-Batch-Sequence": seq, ...(seq === 4 && COMMIT) };
    h.requestMany("s.a", "x".repeat(150_000), headers);
  }
  h.disk.capacity = Infinity;
  h.advance(1000);
  h.restart({ kill: true });
  equal(h.state().messages, 4);
});
