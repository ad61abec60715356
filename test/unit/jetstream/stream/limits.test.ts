/** Limits of streams, accounts and the server; expiry by age and TTL; delete markers. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { NO_ACCOUNT_LIMITS } from "../../../../src/jetstream/index.ts";
import { Harness, SECOND } from "../harness.ts";

function filled(config: object, subjects: readonly string[]): Harness {
  const h = new Harness();
  h.addStream(config);
  for (const subject of subjects) h.publish(`s.${subject}`, "0123456");
  return h;
}

for (const [storage, size] of [
  ["file", 40],
  ["memory", 26],
] as const) {
  test(`a ${storage} stream discards its oldest messages at each limit`, () => {
    const subjects = ["a", "b", "a", "a"];
    deepEqual(filled({ storage, max_msgs: 3 }, subjects).seqs(), [2, 3, 4]);
    deepEqual(filled({ storage, max_bytes: 2 * size }, subjects).seqs(), [3, 4]);
    deepEqual(filled({ storage, max_msgs_per_subject: 1 }, subjects).seqs(), [2, 4]);
    deepEqual(filled({ storage, max_bytes: size - 1 }, subjects).state().first_seq, 5);
  });
}

test("discard new refuses a message unless it replaces one", () => {
  const config = { discard: "new", max_msgs_per_subject: 1 };
  let h = filled({ ...config, max_msgs: 2 }, ["a", "b"]);
  equal(h.publish("s.c").error.description, "maximum messages exceeded");
  equal(h.publish("s.a").seq, 3);
  h = filled({ ...config, max_bytes: 80 }, ["a", "b"]);
  equal(h.publish("s.a", "01234567").error.description, "maximum bytes exceeded");
  equal(h.publish("s.a", "0123456").seq, 3);
  h = filled({ ...config, discard_new_per_subject: true, allow_rollup_hdrs: true }, ["a"]);
  equal(h.publish("s.a").error.description, "maximum messages per subject exceeded");
  equal(h.publish("s.a", "", { "Nats-Rollup": "sub" }).seq, 2);
});

test("lowered limits apply at once", () => {
  const h = filled({}, ["a", "b", "a", "a", "c"]);
  h.updateStream({ max_msgs_per_subject: 1 });
  deepEqual(h.seqs(), [2, 4, 5]);
  h.updateStream({ max_msgs: 2 });
  deepEqual(h.seqs(), [4, 5]);
  h.advance(2000);
  equal(h.updateStream({ max_age: SECOND, duplicate_window: 0 }).state.messages, 0);
});

test("a lowered limit deletes nothing from a stream that discards new messages", () => {
  const h = filled({ discard: "new" }, ["a", "b", "c"]);
  h.updateStream({ max_msgs: 1, max_bytes: 50 });
  h.restart();
  deepEqual([h.seqs(), h.publish("s.d").error.err_code], [[1, 2, 3], 10077]);
});

test("max_age removes messages in time, also across a restart", () => {
  const h = filled({ max_age: 10 * SECOND }, ["a"]);
  h.advance(4000);
  h.publish("s.b");
  h.advance(4000);
  h.publish("s.c");
  h.advance(2100);
  deepEqual(h.seqs(), [2, 3]);
  h.restart({ downFor: 5000 });
  deepEqual(h.seqs(), [3]);
  h.advance(3000);
  deepEqual(h.seqs(), []);
});

test("a message's own TTL runs across a restart, and `never` outlasts max_age", () => {
  const h = filled({ allow_msg_ttl: true, max_age: 60 * SECOND }, []);
  for (const ttl of ["never", "5", "2s", "1h", "20s"]) h.publish("s.a", "", { "Nats-TTL": ttl });
  h.advance(2100);
  deepEqual(h.seqs(), [1, 2, 4, 5]);
  h.restart({ kill: true, downFor: 5000 });
  deepEqual(h.seqs(), [1, 4, 5]);
  h.advance(13_000);
  deepEqual(h.seqs(), [1, 4]);
  h.advance(41_000);
  deepEqual(h.seqs(), [1]);
});

test("the last expired message of a subject leaves a marker, which leaves none", () => {
  const h = filled({ max_age: 5 * SECOND, subject_delete_marker_ttl: 2 * SECOND }, ["a", "a"]);
  h.advance(5100);
  deepEqual(
    h.messages().map(({ seq, header }) => [seq, header]),
    [[3, "NATS/1.0\r\nNats-Marker-Reason: MaxAge\r\nNats-TTL: 2s\r\nNats-Rollup: sub\r\n\r\n"]],
  );
  h.advance(2100);
  deepEqual([h.state().messages, h.state().last_seq], [0, 3]);
  h.publish("s.a", "", { "Nats-TTL": "1s", After: "x" });
  equal(h.messages()[0]?.header, "NATS/1.0\r\nAfter: x\r\nNats-TTL: 2\r\n\r\n");
});

test("an interest stream without consumers keeps nothing but uses sequences", () => {
  const h = filled({}, ["a"]);
  equal(h.updateStream({ retention: "interest" }).state.messages, 0);
  equal(h.publish("s.a", "", { "Nats-Msg-Id": "id" }).seq, 2);
  equal(h.publish("s.a", "", { "Nats-Msg-Id": "id" }).duplicate, true);
  deepEqual([h.state().first_seq, h.state().last_seq], [3, 2]);
  h.advance(5000);
  h.publish("s.a");
  equal(Date.parse(h.state().last_ts), h.date);
});

test("an interest stream keeps the backlog of a consumer that a restart has lost", () => {
  const h = filled({ retention: "interest" }, []);
  const config = { name: "C", ack_policy: "explicit", mem_storage: true };
  h.api("CONSUMER.CREATE.S.C", { stream_name: "S", config });
  h.publish("s.a");
  h.restart();
  deepEqual([h.state().consumer_count, h.seqs()], [0, [1]]);
});

test("an account's limits bound its streams, reservations and usage", () => {
  const h = new Harness({ accounts: { A: { maxStreams: 2, maxStorage: 100, maxMemory: 0 } } });
  const create = (name: string, config = {}) =>
    h.api(`STREAM.CREATE.${name}`, { name, ...config }).error?.err_code;
  equal(create("M", { storage: "memory" }), 10028);
  equal(create("A", { max_bytes: 60 }), undefined);
  equal(create("A", { max_bytes: 60 }), undefined);
  equal(create("B", { max_bytes: 41 }), 10047);
  equal(create("B"), undefined);
  equal(create("C"), 10027);
  equal(h.updateStream({ max_bytes: 101 }, "A").error.err_code, 10047);
  equal(h.publish("B", "x".repeat(69)).seq, 1);
  equal(h.publish("A").error.err_code, 10002);
  const usage = (): number[] => [h.api("INFO").storage, h.api("INFO").reserved_storage];
  deepEqual(usage(), [100, 60]);
  h.restart();
  deepEqual(usage(), [100, 60]);
  for (const name of ["A", "B"]) h.api(`STREAM.DELETE.${name}`);
  deepEqual(usage(), [0, 0]);
});

test("the server's limit holds for all accounts together", () => {
  const h = new Harness({ maxMemory: 100, accounts: { A: {}, B: {} } });
  h.api("STREAM.CREATE.T", { name: "T", storage: "memory", max_bytes: 90 }, "B");
  equal(
    h.api("STREAM.CREATE.S", { name: "S", storage: "memory", max_bytes: 11 }).error.err_code,
    10028,
  );
  h.addStream({ storage: "memory" });
  h.publish("s.a", "x".repeat(100));
  equal(h.publish("s.a").error.err_code, 10023);
  h.api("STREAM.PURGE.S");
  equal(h.publish("s.a").seq, 2);
});

test("an account with tiers needs the tier R1", () => {
  const h = new Harness();
  h.js.enableAccount(h.bus(), new Map([["R3", NO_ACCOUNT_LIMITS]]));
  equal(h.api("STREAM.CREATE.S", { name: "S" }).error.err_code, 10120);
  h.js.enableAccount(h.bus(), new Map([["R1", NO_ACCOUNT_LIMITS]]));
  h.addStream();
  equal(h.api("INFO").tiers.R1.streams, 1);
});

test("a rollup on a subject with wildcards removes every subject that it matches", () => {
  const h = filled({ allow_rollup_hdrs: true }, ["k.a", "k.b", "other"]);
  h.publish("s.k.*", "", { "Nats-Rollup": "sub" });
  deepEqual(h.seqs(), [3, 4]);
});

test("a republished marker names the expired message as the one before it", () => {
  const republish = { src: "s.>", dest: "copy.>" };
  const h = filled({ max_age: SECOND, subject_delete_marker_ttl: 5 * SECOND, republish }, ["a"]);
  const copies = h.subscribe("copy.a");
  h.advance(1100);
  equal(copies[0]?.headers["Nats-Last-Sequence"], "1");
});
