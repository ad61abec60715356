/** What clients make JetStream keep is counted in bytes, refused beyond the budget, and released. */
import { deepEqual, equal, fail, match, ok, throws } from "node:assert/strict";
import { mock, test } from "node:test";
import { finish } from "../../../../src/core/index.ts";
import { Fixture } from "../consumer/fixture.ts";
import type { Loose } from "../harness.ts";
import { backupWith, restore } from "../migration/transfers.ts";
import { assertReleased, MIB, times } from "./sizes.ts";

const NAMED = /max_feature_memory/;

function limited(stream: Loose = {}): Fixture {
  const f = new Fixture(stream, { accounts: { A: {}, B: {} } });
  f.memoryLimit = MIB;
  return f;
}

function member(
  f: Fixture,
  id: string,
  seq: number,
  size: number,
  account = "A",
  subject = "s.x",
): string {
  return f.request(
    subject,
    "x".repeat(size),
    { "Nats-Batch-Id": id, "Nats-Batch-Sequence": seq },
    account,
  ).body;
}

test("open atomic batches count towards their account's storage limit, and not another's", () => {
  const f = new Fixture({ allow_atomic: true }, { accounts: { A: { maxStorage: 10_000 }, B: {} } });
  f.api("STREAM.CREATE.S", { name: "S", subjects: ["s.>"], allow_atomic: true }, "B");
  deepEqual([member(f, "a", 1, 4000), member(f, "b", 1, 4000)], ["", ""]);
  equal(f.publish("s.x", "x".repeat(4000)).error.err_code, 10002);
  equal(member(f, "a", 1, 40_000, "B"), "");
  match(member(f, "b", 2, 4000), /10002/);
  const commit = { "Nats-Batch-Id": "a", "Nats-Batch-Sequence": 2, "Nats-Batch-Commit": 1 };
  equal(f.publish("s.x", "x".repeat(4000), commit).count, 2);
  assertReleased(f);
});

test("an account that opens all the server's batches leaves some to other accounts", () => {
  const f = new Fixture({ allow_atomic: true }, { accounts: { A: {}, B: {} } });
  f.api("STREAM.CREATE.S", { name: "S", subjects: ["s.>"], allow_atomic: true }, "B");
  for (const name of times(20, (i) => `T${i}`)) {
    f.addStream({ name, subjects: [name], allow_atomic: true });
    for (let i = 0; i < 50; i++) member(f, `b${i}`, 1, 1, "A", name);
  }
  match(member(f, "more", 1, 1), /10210/);
  equal(member(f, "first", 1, 1, "B"), "");
});

test("a batch is abandoned when it exceeds the budget or max_buffered_size", () => {
  const f = limited({ allow_atomic: true });
  equal(member(f, "a", 1, MIB / 2), "");
  match(member(f, "a", 2, MIB / 2), NAMED);
  f.js.options = { ...f.js.options, maxBufferedSize: 1000 };
  match(member(f, "b", 1, 2000), /max_buffered_size/);
  equal(f.js.openBatches.atomic, 0);
});

/** Keeps the stream's removals busy until the returned function is called with the task's last step. */
function blockRemovals(f: Fixture): (last?: () => void) => void {
  const removals = f.js.accounts.get("A")?.streams.get("S")?.removals;
  ok(removals);
  const steps: (() => void)[] = [];
  function* task(): Generator<void, void, void> {
    while (steps.length === 0) yield;
    steps[0]?.();
  }
  // The test runs this task, because a job that never ends would stop virtual time.
  const job = mock.method(f.bus(), "job", () => {});
  removals.add(task());
  job.mock.restore();
  return (last = () => {}) => {
    steps.push(last);
    finish(removals.run());
  };
}

test("rollups that wait for a long removal pause their sender and count towards the budget", () => {
  const f = limited({ allow_rollup_hdrs: true });
  const unblock = blockRemovals(f);
  const rollUp = (): Loose => f.publish("s.x", "", { "Nats-Rollup": "all" });
  for (let i = 1; i <= 65; i++) equal(rollUp().seq, i);
  equal(f.bus().paused, 1);
  f.bus().canPause = false;
  for (let i = 0; i < 1500; i++) rollUp();
  match(rollUp().error.description, NAMED);
  unblock();
  deepEqual([f.bus().paused, f.state().messages, rollUp().error], [0, 1, undefined]);
  assertReleased(f);
});

test("the removals behind one that fails still run and release their memory", () => {
  const f = limited({ allow_rollup_hdrs: true });
  const unblock = blockRemovals(f);
  for (let i = 0; i < 3; i++) f.publish("s.x", "", { "Nats-Rollup": "all" });
  throws(() => unblock(() => fail("broken")), /broken/);
  f.advance();
  equal(f.state().messages, 1);
  assertReleased(f);
});

test("long message ids take no more memory than short ones, and still detect duplicates", () => {
  const f = new Fixture({ max_msgs: 1 });
  const publish = (i: number) => f.publish("s.x", "", { "Nats-Msg-Id": "x".repeat(17_000) + i });
  for (let i = 1; i <= 200; i++) equal(publish(i).seq, i);
  deepEqual(publish(7), { stream: "S", seq: 7, duplicate: true });
  ok(f.memory.used < 64 * 1024);
});

test("beyond the budget, the oldest message ids are evicted and the limit is reported", () => {
  const f = limited({ max_msgs: 1 });
  for (let i = 1; i <= 12_000; i++) f.send("s.x", "", { "Nats-Msg-Id": i });
  equal(f.publish("s.x", "", { "Nats-Msg-Id": 8000 }).seq, 8000);
  equal(f.publish("s.x", "", { "Nats-Msg-Id": 1 }).seq, 12_001);
  ok(f.memory.used < MIB && f.bus().reached.has("max_feature_memory"));
  f.advance(122_000);
  ok(f.memory.used < 32 * 1024);
});

test("new subjects are refused beyond the budget, and a store that exceeds it still opens", () => {
  const f = limited({ allow_msg_ttl: true });
  const subject = (i: number): string => `s.${i}.${"x".repeat(4000)}`;
  const acks = times(300, (i) => f.publish(subject(i)));
  match(acks.at(-1).error.description, NAMED);
  ok(f.memory.used < MIB);
  const { messages } = f.state();
  f.memoryLimit = 1000;
  f.restart();
  match(f.publish(subject(0), "", { "Nats-TTL": 60 }).error.description, NAMED);
  equal(f.publish(subject(0)).seq, messages + 1);
  equal(f.add().fetch(1000).length > 100, true);
  f.api("STREAM.CREATE.S", { name: "S", subjects: ["s.>"] }, "B");
  equal(f.request(subject(0), "", "", "B").json.seq, 1);
  equal(f.api("STREAM.PURGE.S").purged, messages + 1);
  equal(f.publish(subject(299)).error, undefined);
  assertReleased(f);
});

test("waiting pull requests keep no long names, and a flood leaves other consumers one", () => {
  const f = limited().add({ max_waiting: 1e6 }).add({}, "D");
  for (let i = 0; i < 20; i++) f.pull({ batch: 1, group: "g".repeat(100_000) });
  equal(f.info().num_waiting, 20);
  const refusals = f.subscribe("r.*");
  for (let i = 0; i < 1500; i++) f.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "", "", `r.${i}`);
  const other = f.pull({ batch: 1 }, "D");
  match(refusals[0]?.status ?? "", NAMED);
  ok(f.memory.used < MIB);
  f.publish("s.x", "served");
  f.advance(1);
  equal(other[0]?.body, "served");
  assertReleased(f);
});

test("configs are refused beyond the budget, but an update that does not grow is accepted", () => {
  const f = limited();
  const metadata = { a: "x".repeat(100_000) };
  f.add({ metadata });
  f.memoryLimit = 1000;
  match(f.put({ metadata }, "D").error.description, NAMED);
  match(f.updateStream({ metadata }).error.description, NAMED);
  equal(f.put({ metadata, max_deliver: 3 }).error, undefined);
  equal(f.updateStream({ max_msgs: 5 }).error, undefined);
  assertReleased(f);
});

test("deliveries stop while unacknowledged messages exceed the budget, and resume after acks", () => {
  const f = limited({ storage: "memory" }).fill(15_000);
  f.memoryLimit = 1000;
  const inbox = f.subscribe("push");
  f.add({ deliver_subject: "push", ack_policy: "all", max_ack_pending: -1 }).advance(2000);
  ok(inbox.length < 15_000);
  f.ack(inbox.at(-1));
  f.advance(2000);
  equal(inbox.length, 15_000);
});

test("API requests that find no memory are refused with the name of the limit", () => {
  const f = limited();
  const responses = f.subscribe("r");
  for (let i = 0; i < 3; i++) f.send("$JS.API.STREAM.INFO.S", " ".repeat(MIB / 3), "", "r");
  f.advance();
  deepEqual(
    responses.map(({ body }) => NAMED.test(body)),
    [true, false, false],
  );
  assertReleased(f);
});

test("backup metadata that expands too far is refused by name, and leaves no stream", () => {
  const f = new Fixture();
  const fault = (backup: Buffer): string =>
    restore(f, backup, { name: "T" }, MIB).error?.description ?? "";
  const bounds = { ...f.js.options.bounds, requestValues: 50_000 };
  f.js.options = { ...f.js.options, bounds };
  const junk = (count: number): string => `"x":[${"{},".repeat(count)}0]`;
  match(fault(backupWith([`{${junk(3e6)}}`])), /bounds\.backup_entry/);
  match(fault(backupWith([], `,${junk(20_000)}`)), /bounds\.request_values/);
  match(fault(backupWith(["{}", `{${junk(20_000)}}`])), /"C1".*bounds\.request_values/);
  f.memoryLimit = MIB;
  match(fault(backupWith(times(10, () => `{${junk(10_000)}}`))), NAMED);
  deepEqual(f.api("STREAM.NAMES").streams, ["S"]);
  f.memoryLimit = Infinity;
  equal(fault(backupWith([], `,"deleted":[${times(60_000, String).join(",")}]`)), "");
  assertReleased(f);
});
