/** Acknowledgements, redelivery, and what they mean for retention. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { SECOND } from "../harness.ts";
import { Fixture, MS, seen, tokensOf } from "./fixture.ts";

test("the ack floor stays below the lowest unacknowledged message", () => {
  const f = new Fixture().fill(5).add();
  const [first, second, third, fourth] = f.fetch(4);
  f.ackSync(second, "");
  deepEqual(f.counts().floor, [0, 0]);
  f.ackSync(first, "+OK");
  f.ackSync(fourth, "unknown verb");
  deepEqual(f.counts(), { delivered: [4, 4], floor: [2, 2], unacked: 2, redelivered: 0, left: 1 });
  f.ackSync(fourth);
  f.ackSync(third);
  f.ackSync(third);
  deepEqual(f.counts().floor, [4, 4]);
});

test("under the policy all, one ack covers the earlier messages", () => {
  const f = new Fixture({ retention: "interest" }).add({ ack_policy: "all" }).fill(6);
  const messages = f.fetch(5);
  f.ackSync(messages[2]);
  f.ackSync(messages[0]);
  deepEqual([f.counts().floor, f.counts().unacked, f.seqs()], [[3, 3], 2, [4, 5, 6]]);
});

test("an ack for a message that was not delivered has no effect and no answer", () => {
  for (const ack_policy of ["explicit", "all"]) {
    const f = new Fixture({ retention: "interest" }).add({ ack_policy }).fill(3);
    f.fetch(1);
    for (const tokens of ["1.2.2.0.0", "1.9.9.0.0", "1.0.1.0.0", "1.x.1.0.0", "1.-1.1.0.0"]) {
      for (const verb of ["+ACK", "+TERM"])
        deepEqual(f.requestMany(`$JS.ACK.S.C.${tokens}`, verb), []);
    }
    deepEqual([f.counts().unacked, f.seqs()], [1, [1, 2, 3]]);
    ok(
      f.clock.lines.some((line) => line.includes("ACK sequence 9 past last stream sequence of 3")),
    );
  }
});

test("unacknowledged messages come again after ack_wait, before new ones", () => {
  const f = new Fixture().fill(4).add({ ack_wait: SECOND });
  const [, second, third] = f.fetch(3);
  f.ack(second);
  f.advance(600);
  f.ack(third, "+WPI");
  f.advance(400);
  const again = f.fetch(9);
  deepEqual(again.map(tokensOf), [
    { seq: 1, deliveries: 2, consumerSeq: 4, left: 1 },
    { seq: 4, deliveries: 1, consumerSeq: 5, left: 0 },
  ]);
  f.advance(600);
  deepEqual([seen(f.fetch(9)), f.counts().redelivered], [[3], 2]);
});

test("backoff spaces the redeliveries, and max_deliver ends them", () => {
  const f = new Fixture({ retention: "workqueue" }).fill(1);
  f.add({ backoff: [100 * MS, 500 * MS], max_deliver: 4 });
  const [inbox, exceeded] = [f.pull("9"), f.advisories("MAX_DELIVERIES")];
  const counts = [99, 1, 499, 1, 499, 1, 5000].map((step) => (f.advance(step), inbox.length));
  deepEqual(counts, [1, 2, 2, 3, 3, 4, 4]);
  deepEqual(
    exceeded.map(({ json }) => [json.stream_seq, json.deliveries]),
    [[1, 4]],
  );
  deepEqual(f.counts(), { delivered: [4, 1], floor: [0, 0], unacked: 0, redelivered: 1, left: 0 });
  f.restart();
  deepEqual([f.seqs(), f.fetch(1)], [[1], []]);
  f.ackSync(inbox[3]);
  deepEqual([f.seqs(), f.counts().redelivered], [[], 0]);
});

test("the last delivery's ack wait ends a message without another pull", () => {
  const f = new Fixture().fill(1).add({ ack_wait: SECOND, max_deliver: 2 });
  const exceeded = f.advisories("MAX_DELIVERIES");
  f.pull("2");
  f.advance(1500);
  deepEqual([exceeded.length, f.counts().unacked], [0, 1]);
  f.advance(1000);
  deepEqual([exceeded.map(({ json }) => json.deliveries), f.counts().unacked], [[2], 0]);
});

test("a nak redelivers at once or after its delay", () => {
  const f = new Fixture().fill(4).add();
  const naked = f.advisories("MSG_NAKED");
  const inbox = f.pull("9");
  const verbs = ["-NAK 2s", '-NAK {"delay": 1000000000}', "-NAK", "-NAK {rubbish"];
  inbox.splice(0).forEach((message, i) => f.ack(message, verbs[i]));
  deepEqual([seen(inbox), naked.length], [[3, 4], 4]);
  f.advance(1000);
  deepEqual(seen(inbox), [3, 4, 2]);
  f.advance(1000);
  deepEqual(seen(inbox), [3, 4, 2, 1]);
});

test("+TERM gives its reason, and +NXT asks for more", () => {
  const f = new Fixture().fill(5).add();
  const terminated = f.advisories("MSG_TERMINATED");
  const [first, second] = f.fetch(2);
  f.ackSync(first, "+TERM  poison ");
  equal(terminated[0]?.json.reason, "poison");
  deepEqual(seen(f.requestMany(second?.reply ?? "", "+NXT 2")), [3, 4]);
  deepEqual(f.counts().floor, [2, 2]);
});

test("max_ack_pending holds back new messages but not redeliveries", () => {
  const f = new Fixture().fill(5).add({ max_ack_pending: 2 });
  const inbox = f.pull("9");
  f.ack(inbox[1], "-NAK");
  deepEqual(seen(inbox), [1, 2, 2]);
  f.ack(inbox[0]);
  f.add({ max_ack_pending: 3 });
  deepEqual(seen(inbox), [1, 2, 2, 3, 4]);
});

test("a sampled ack reports how long it took", () => {
  const f = new Fixture().fill(1).add({ sample_freq: "100%" });
  const metrics = f.subscribe("$JS.EVENT.METRIC.CONSUMER.ACK.S.C");
  const [message] = f.fetch(1);
  f.advance(40);
  f.ack(message);
  deepEqual(
    metrics.map(({ json }) => [json.stream_seq, json.ack_time]),
    [[1, 40 * MS]],
  );
});

test("counts follow deletes, limits and purges", () => {
  const f = new Fixture({ max_msgs: 6 })
    .fill(6, ["s.a", "s.b"])
    .add()
    .add({ filter_subject: "s.a" }, "A");
  const terminated = f.advisories("MSG_TERMINATED");
  f.fetch(3);
  f.api("STREAM.MSG.DELETE.S", { seq: 2 });
  f.api("STREAM.MSG.DELETE.S", { seq: 5 });
  f.fill(3, ["s.b"]);
  deepEqual(
    terminated.map(({ json }) => json.stream_seq),
    [2, 1],
  );
  deepEqual(f.counts(), { delivered: [3, 3], floor: [2, 2], unacked: 1, redelivered: 0, left: 5 });
  f.api("STREAM.PURGE.S", { filter: "s.b", keep: 1 });
  deepEqual([f.counts().left, f.counts("A").left], [1, 1]);
  f.api("STREAM.PURGE.S");
  deepEqual(f.counts(), { delivered: [3, 9], floor: [3, 9], unacked: 0, redelivered: 0, left: 0 });
});

test("a work queue allows one consumer per subject, with explicit acks", () => {
  const f = new Fixture({ retention: "workqueue" }).fill(4, ["s.a", "s.b"]);
  equal(f.put({ ack_policy: "none" }).error.err_code, 10084);
  equal(f.put({ ack_policy: "all" }).error.err_code, 10098);
  equal(f.put({ deliver_policy: "new" }).error.err_code, 10101);
  f.add({ filter_subject: "s.a" }).add({ filter_subject: "s.b" }, "B");
  equal(f.put({}, "D").error.err_code, 10099);
  equal(f.put({}, "B").error.err_code, 10099);
  equal(f.put({ filter_subject: "*.a" }, "D").error.err_code, 10100);
  equal(f.put({ filter_subject: "s.*" }, "B").error.err_code, 10100);
  for (const message of f.fetch(9)) f.ack(message);
  f.api("CONSUMER.DELETE.S.B");
  deepEqual(f.seqs(), [2, 4]);
});

test("an interest stream keeps a message until no consumer needs it", () => {
  const f = new Fixture({ retention: "interest" }).add().add({ ack_policy: "none" }, "N");
  f.fill(4, ["s.a", "s.b"]).ack(f.fetch(1)[0]);
  deepEqual(f.seqs(), [1, 2, 3, 4]);
  f.fetch(3, "N");
  deepEqual(f.seqs(), [2, 3, 4]);
  f.add({ filter_subject: "s.a" });
  deepEqual(f.seqs(), [3, 4]);
  f.api("CONSUMER.DELETE.S.N");
  deepEqual(f.seqs(), [3]);
});

test("among many consumers, a message concerns those that match it or have not acknowledged it", () => {
  const f = new Fixture({ retention: "interest" });
  for (let i = 0; i < 40; i++) f.add({ filter_subject: `s.${i}` }, `D${i}`);
  f.add({ filter_subjects: ["s.*.x", "s.wide.*"] }, "W");
  const waiting = f.pull({ batch: 9 }, "W");
  f.fill(5, ["s.1", "s.nobody", "s.wide.x", "s.2", "s.3"]);
  deepEqual([f.seqs(), seen(waiting)], [[1, 3, 4, 5], [3]]);
  f.ack(waiting[0]);
  f.api("CONSUMER.DELETE.S.D3");
  deepEqual(f.seqs(), [1, 4]);

  const [unacknowledged] = f.fetch(1, "D1");
  f.add({ filter_subject: "s.new" }, "D1").add({ filter_subject: "s.other" }, "D2");
  f.fill(2, ["s.new", "s.1"]);
  deepEqual([f.seqs(), f.counts("D1").unacked], [[1, 6], 1]);
  f.ack(unacknowledged);
  deepEqual([f.seqs(), seen(f.fetch(9, "D1"))], [[6], [6]]);
});
