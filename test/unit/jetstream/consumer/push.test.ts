/** Push consumers, flow control, and the consumers of mirrors and sources. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { type Loose, type Received, SECOND } from "../harness.ts";
import { Fixture, seen, tokensOf } from "./fixture.ts";

const PUSH = { deliver_subject: "d" };
const FLOW = { ...PUSH, ack_policy: "none", flow_control: true, idle_heartbeat: SECOND };
const REQUEST = "100 FlowControl Request";
const HEARTBEAT = "100 Idle Heartbeat";

const messagesIn = (inbox: Received[]): Received[] => inbox.filter(({ status }) => status === "");

/** Creates the consumer that a source asks for. */
function source(f: Fixture, deliver_subject: string, identity = ""): Received {
  const config = { ...FLOW, deliver_subject, name: "JS_SRC_x", direct: true, sourcing: true };
  const request = {
    stream_name: "S",
    config: { ...config, ack_wait: 3600 * SECOND, max_deliver: 1 },
  };
  return f.request("$JS.API.CONSUMER.CREATE.S", request, { "Nats-Stream-Identity": identity });
}

function answer(f: Fixture, inbox: Received[], consumerSeq: number, seq: number): void {
  const reply = inbox.findLast(({ status }) => status === REQUEST)?.reply ?? "";
  f.send(reply, "", { "Nats-Last-Consumer": consumerSeq, "Nats-Last-Stream": seq });
  f.advance(10);
}

test("messages and heartbeats flow only while the deliver subject has interest", () => {
  const f = new Fixture().fill(2).add({ ...PUSH, idle_heartbeat: SECOND });
  deepEqual([f.counts().left, f.info().push_bound], [2, undefined]);
  const inbox = f.subscribe("d");
  f.advance(1000);
  deepEqual([seen(inbox), f.info().push_bound], [[1, 2, HEARTBEAT], true]);
  deepEqual(inbox[2]?.headers, { "Nats-Last-Consumer": "2", "Nats-Last-Stream": "2" });
  inbox.close();
  equal(f.fill(1).counts().left, 1);
});

test("a deliver group waits for a member of that group", () => {
  const f = new Fixture().fill(1).add({ ...PUSH, deliver_group: "G" });
  f.subscribe("d", "A", "other");
  equal(f.counts().left, 1);
  const member = f.subscribe("d", "A", "G");
  f.advance();
  deepEqual(seen(member), [1]);
});

test("the deliver subject can change once the old one is abandoned", () => {
  const f = new Fixture().fill(2).add(PUSH);
  const [old, next] = [f.subscribe("d"), f.subscribe("e")];
  equal(f.put({ deliver_subject: "e" }).error.err_code, 10013);
  f.ack(old[0]);
  old.close();
  f.add({ deliver_subject: "e" });
  deepEqual(next.map(tokensOf), [{ seq: 2, deliveries: 2, consumerSeq: 3, left: 0 }]);
});

test("inactivity is counted from the loss of interest", () => {
  const f = new Fixture().add({ ...PUSH, inactive_threshold: SECOND });
  const inbox = f.subscribe("d");
  f.advance(5500);
  inbox.close();
  f.advance(999);
  equal(f.info().name, "C");
  f.advance(1);
  equal(f.info().error.err_code, 10014);
});

test("flow control stops at the window until the open request is answered", () => {
  const f = new Fixture({ storage: "memory" });
  for (let i = 0; i < 12; i++) f.send("s.x", "x".repeat(256 * 1024));
  const inbox = f.subscribe("d");
  f.add(FLOW).advance(1000);
  const [request, ...more] = inbox.filter(({ status }) => status === REQUEST);
  deepEqual([messagesIn(inbox).length, more], [8, []]);
  equal(inbox.at(-1)?.headers["Nats-Consumer-Stalled"], request?.reply);
  f.send("$JS.FC.S.C.nope");
  f.advance();
  equal(messagesIn(inbox).length, 8);
  f.ack(request, "");
  equal(messagesIn(inbox).length, 12);
});

test("a congested subscriber is waited for", () => {
  const f = new Fixture().fill(2);
  const inbox = f.subscribe("d");
  f.bus().setCongested(true);
  f.add(PUSH).advance(1000);
  equal(inbox.length, 0);
  f.bus().setCongested(false);
  f.advance();
  deepEqual(seen(inbox), [1, 2]);
});

test("a rate limit allows one burst and then its bits per second", () => {
  const f = new Fixture({ max_msg_size: 2200 });
  for (let i = 0; i < 9; i++) f.send("s.x", "x".repeat(1000));
  const inbox = f.subscribe("d");
  f.add({ ...PUSH, rate_limit_bps: 8 * 1050 });
  equal(inbox.length, 2);
  f.advance(3000);
  equal(inbox.length, 5);
});

test("original replay keeps the stored gaps, and later messages come at once", () => {
  const f = new Fixture().fill(1);
  f.advance(3000);
  const inbox = f.subscribe("d");
  f.fill(1).add({ ...PUSH, replay_policy: "original" });
  f.advance(2900);
  deepEqual(seen(inbox), [1]);
  f.fill(1).advance(200);
  deepEqual(seen(inbox), [1, 2, 3]);
});

test("the source of a limits stream gets a hidden consumer and the stream's identity", () => {
  const f = new Fixture({ max_consumers: 1 }).fill(1).add();
  const events = f.subscribe("$JS.EVENT.ADVISORY.CONSUMER.>");
  const { json, headers } = source(f, "$JS.S.a");
  match(json.name, /^JS_SRC_x-\w{8}$/);
  deepEqual([f.api("CONSUMER.NAMES.S").consumers, events.length], [["C"], 0]);
  equal(source(f, "$JS.S.b", headers["Nats-Stream-Identity"]).json.error, undefined);
  equal(source(f, "$JS.S.b", "AAAAAAAA").json.error.err_code, 10225);
});

test("a source gets only messages that survive a power failure", () => {
  const f = new Fixture();
  const [local, remote] = [f.subscribe("d"), f.subscribe("$JS.S.a")];
  source(f, "$JS.S.a");
  f.add(PUSH).disk.syncDelay = 100;
  f.fill(2);
  deepEqual([seen(local), seen(remote)], [[1, 2], []]);
  f.advance(500);
  deepEqual(seen(remote), [1, 2]);
});

test("a work queue deletes only what its source has confirmed", () => {
  const f = new Fixture({ retention: "workqueue" }).fill(4);
  const inbox = f.subscribe("$JS.S.a");
  const { config }: Loose = source(f, "$JS.S.a").json;
  deepEqual([config.durable_name, config.ack_policy], ["JS_SRC_x", "flow_control"]);
  f.advance(1100);
  deepEqual(
    [seen(inbox), f.seqs()],
    [
      [1, 2, 3, 4, HEARTBEAT, REQUEST],
      [1, 2, 3, 4],
    ],
  );
  equal(f.send(inbox[0]?.reply ?? "", "+ACK"), false);
  answer(f, inbox, 2, 2);
  deepEqual(f.seqs(), [3, 4]);

  // The link returns while the old one still has interest.
  const next = f.subscribe("$JS.S.b");
  source(f, "$JS.S.b");
  f.advance(1100);
  deepEqual(
    messagesIn(next).map((m) => [tokensOf(m).seq, tokensOf(m).consumerSeq]),
    [
      [3, 1],
      [4, 2],
    ],
  );
  next.close();
  f.fill(1);
  answer(f, next, 99, 99);
  deepEqual(f.seqs(), [5]);
});

test("the ack policy flow_control asks for an answer when max_ack_pending is reached", () => {
  const f = new Fixture().fill(3);
  const inbox = f.subscribe("d");
  f.add({ ...PUSH, ack_policy: "flow_control", max_ack_pending: 2 }).advance(10);
  answer(f, inbox, 2, 2);
  deepEqual(seen(inbox), [1, 2, REQUEST, 3]);
  const reset = f.request("$JS.API.CONSUMER.RESET.S.C", "", { "Nats-Stream-Identity": "" });
  ok(reset.headers["Nats-Stream-Identity"]);
  deepEqual([reset.json.reset_seq, seen(inbox).at(-1)], [3, 3]);
});
