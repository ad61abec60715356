/** With default settings, JetStream accepts the large inputs that a release accepted. */
import { deepEqual, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { Fixture } from "../../unit/jetstream/consumer/fixture.ts";
import { backupWith, joined, receive, restore } from "../../unit/jetstream/migration/transfers.ts";

const MIB = 2 ** 20;
const times = <T>(length: number, make: (i: number) => T): T[] =>
  Array.from({ length }, (_, i) => make(i));

/** Backs up the stream S, deletes it, and returns the response to its restore. */
function backUpAndRestore(f: Fixture) {
  const chunks = receive(f);
  const { config } = f.api("STREAM.SNAPSHOT.S", { deliver_subject: "backup" });
  f.advance(100);
  f.api("STREAM.DELETE.S");
  return restore(f, joined(chunks), config, MIB / 8);
}

test("160,000 unacknowledged messages restore in the memory that they ran in", () => {
  const f = new Fixture({ storage: "memory" });
  f.memoryLimit = 24 * MIB;
  f.fill(160_000).add({ max_ack_pending: -1 });
  equal(f.fetch(160_000).length, 160_000);
  const counts = f.counts();
  equal(backUpAndRestore(f).error, undefined);
  deepEqual(f.counts(), { ...counts, unacked: 160_000 });
});

test("a backup restores messages from before max_msg_size was lowered", () => {
  const f = new Fixture({ storage: "memory" });
  f.publish("s.a", "x".repeat(1000));
  f.updateStream({ max_msg_size: 100 });
  equal(backUpAndRestore(f).state?.messages, 1);
});

test("a backup restores a message of max_payload to which a source added its header", () => {
  const f = new Fixture({ storage: "memory" });
  f.addStream({ name: "O", subjects: ["o"], storage: "memory" });
  f.publish("o", "x".repeat(MIB));
  f.updateStream({ sources: [{ name: "O" }] });
  f.advance(2000);
  equal(backUpAndRestore(f).state?.messages, 1);
});

test("a backup's state may list two million deleted messages", () => {
  const f = new Fixture({ storage: "memory" });
  f.memoryLimit = 16 * MIB;
  const backup = backupWith(["{}"], `,"deleted":[${times(2e6, String).join(",")}],"bytes":0`);
  equal(restore(f, backup, { name: "T" }, MIB / 8).state?.consumer_count, 1);
});

test("only memory limits the number of consumers in a backup", () => {
  const f = new Fixture({ storage: "memory" });
  f.memoryLimit = 16 * MIB;
  const backup = backupWith(times(100_001, () => "{}"));
  match(restore(f, backup, { name: "T" }, MIB / 8).error.description, /memory/);
});

test("a consumer keeps 40,000 waiting pull requests if its max_waiting allows them", () => {
  const f = new Fixture({ storage: "memory" }).add({ max_waiting: 50_000 });
  const answers = f.subscribe("r.*");
  for (let i = 0; i < 40_000; i++) f.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", "", `r.${i}`);
  f.advance(100);
  deepEqual([answers.length, f.api("CONSUMER.INFO.S.C").num_waiting], [0, 40_000]);
});

test("a stream and its consumer may have 60,000 subjects", () => {
  const f = new Fixture({ storage: "memory" });
  const subjects = times(60_000, (i) => `s.${i}`);
  equal(f.updateStream({ subjects }).error, undefined);
  equal(f.put({ filter_subjects: subjects }).error, undefined);
  equal(backUpAndRestore(f).state?.consumer_count, 1);
});

test("a stream may have 12,000 sources", () => {
  const f = new Fixture({ storage: "memory" });
  const sources = times(12_000, (i) => ({ name: "O", external: { api: `$JS.site${i}.API` } }));
  equal(f.api("STREAM.CREATE.ALL", { name: "ALL", storage: "memory", sources }).error, undefined);
});

test("a schedule may be longer than 1 KiB", () => {
  const f = new Fixture({ allow_msg_schedules: true });
  const list = times(60, (i) => `${i}-${i}/1`)
    .join(",")
    .concat(",0".repeat(100));
  const headers = { "Nats-Schedule": `${list} ${list} * * * *`, "Nats-Schedule-Target": "s.b" };
  equal(f.publish("s.a", "", headers).seq, 1);
});
