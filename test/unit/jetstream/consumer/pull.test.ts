/** Pull requests: their statuses, their order, and priority groups. */
import { deepEqual, equal, match, notEqual } from "node:assert/strict";
import { test } from "node:test";
import { type Loose, SECOND, START } from "../harness.ts";
import { Fixture, MS, seen } from "./fixture.ts";

const pendingOf = (message: Loose): string[] => Object.values(message.headers);

test("a delivery has the stored subject and headers, and the ack subject", () => {
  const f = new Fixture();
  f.publish("s.a", "body", { A: "b" });
  const nanos = BigInt(f.date) * 1_000_000n;
  const [message] = f.fill(2).add().pull("");
  deepEqual([message?.subject, message?.headers, message?.body], ["s.a", { A: "b" }, "body"]);
  equal(message?.reply, `$JS.ACK.S.C.1.1.1.${nanos}.2`);
  equal(f.info().delivered.last_active.slice(0, 16), new Date(START).toISOString().slice(0, 16));
});

test("sequences beyond 32 bits are delivered and acknowledged", () => {
  const first_seq = 2 ** 52 - 10;
  const f = new Fixture({ first_seq, storage: "memory" }).fill(2).add();
  const messages = f.fetch(2);
  deepEqual(seen(messages), [first_seq, first_seq + 1]);
  f.ackSync(messages[0]);
  deepEqual(f.counts().floor, [1, first_seq]);
});

test("with the feature flag the ack subject names the domain and the account", () => {
  const f = new Fixture({}, { ackV2: true, domain: "leaf" }).fill(1).add();
  const [message] = f.fetch(1);
  match(message?.reply ?? "", /^\$JS\.ACK\.leaf\.\w{8}\.S\.C\.1\.1\.1\.\d+\.0$/);
  f.ackSync(message);
  equal(f.counts().unacked, 0);
});

test("each refused request gets its status", () => {
  const f = new Fixture().fill(1).add({ max_batch: 3, max_expires: SECOND, max_bytes: 100 });
  const refused: [Loose, string][] = [
    ["4", "409 Exceeded MaxRequestBatch of 3"],
    [{ expires: 2 * SECOND }, "409 Exceeded MaxRequestExpires of 1s"],
    [{ max_bytes: 101 }, "409 Exceeded MaxRequestMaxBytes of 100"],
    [{ expires: SECOND, idle_heartbeat: 501 * MS }, "400 Bad Request - heartbeat value too large"],
    [{ min_pending: 1 }, "400 Bad Request - Not a Overflow Priority consumer"],
    [{ id: "x" }, "400 Bad Request - Not a Pinned Client Priority consumer"],
    [{ priority: 10 }, "400 Bad Request - Priority must be between 0 and 9"],
  ];
  for (const [request, status] of refused) deepEqual(seen(f.pull(request)), [status]);
  match(
    f.pull('{"batch":"\\r\\nA: b"}')[0]?.header ?? "",
    /^NATS\/1\.0 400 Bad Request - [^\r]*\r\n\r\n$/,
  );
  const next = "$JS.API.CONSUMER.MSG.NEXT.S.";
  equal(
    f.request(`${next}C`, "", { "Nats-Required-Api-Level": 6 }).status,
    "412 Required Api Level",
  );
  equal(
    f.add({ deliver_subject: "d" }, "P").request(`${next}P`).status,
    "409 Consumer is push based",
  );
  equal(f.counts().left, 1);
});

test("a request gets heartbeats while idle and says what was left when it expires", () => {
  const f = new Fixture().add();
  const inbox = f.pull({ batch: 5, expires: SECOND, idle_heartbeat: 400 * MS });
  f.advance(500);
  f.fill(1).advance(500);
  deepEqual(seen(inbox), ["100 Idle Heartbeat", 1, "100 Idle Heartbeat", "408 Request Timeout"]);
  deepEqual(
    [pendingOf(inbox[2]), pendingOf(inbox[3])],
    [
      ["1", "1"],
      ["4", "0"],
    ],
  );
});

test("no_wait ends at the end of the stream, and with expires waits for a first message", () => {
  const f = new Fixture().add();
  deepEqual(seen(f.pull({ batch: 2, no_wait: true })), ["404 No Messages"]);
  const inbox = f.pull({ batch: 2, no_wait: true, expires: SECOND });
  equal(inbox.length, 0);
  f.fill(1);
  deepEqual(seen(inbox), [1, "404 No Messages"]);
  deepEqual(seen(f.fill(2).pull({ batch: 2, no_wait: true })), [2, 3]);
});

test("no_wait is refused when waiting requests want more than there is", () => {
  const f = new Fixture().fill(2).add({ max_ack_pending: 1 });
  f.pull({ batch: 5 });
  deepEqual(seen(f.pull({ batch: 1, no_wait: true })), ["408 Requests Pending"]);
});

test("a no_wait request that max_ack_pending holds up ends at its first heartbeat", () => {
  const f = new Fixture().fill(3).add({ max_ack_pending: 2 });
  const inbox = f.pull({ batch: 9, no_wait: true, expires: SECOND, idle_heartbeat: 100 * MS });
  f.advance(1000);
  deepEqual(seen(inbox), [1, 2, "404 No Messages"]);
});

test("max_bytes counts subject, ack subject and body", () => {
  const f = new Fixture().fill(6).add();
  const size = 6 + (f.fetch(1)[0]?.reply.length ?? 0);
  const short = f.pull({ batch: 3, max_bytes: 2 * size - 1 });
  deepEqual(seen(short), [2, "409 Message Size Exceeds MaxBytes"]);
  deepEqual(pendingOf(short[1]), ["2", String(size - 1)]);
  deepEqual(seen(f.pull({ batch: 3, max_bytes: 2 * size })), [3, 4]);
  deepEqual(seen(f.pull({ batch: 1, max_bytes: size + 1 })), [5, "409 Batch Completed"]);
});

test("waiting requests take turns, and an abandoned one takes no message", () => {
  const f = new Fixture().add({ max_waiting: 3 });
  const [a, gone, b] = [f.pull("3"), f.pull("3"), f.pull("1")];
  deepEqual(seen(f.pull("1")), ["409 Exceeded MaxWaiting"]);
  deepEqual(seen(f.pull({ expires: SECOND, idle_heartbeat: 100 * MS })), []);
  gone.close();
  f.fill(5);
  deepEqual([seen(a), seen(b), f.counts().left], [[1, 3, 4], [2], 1]);
});

test("behind a leaf link a request waits for the subscription to its inbox", () => {
  const f = new Fixture().fill(1).add();
  f.bus().isLeafLinked = true;
  f.send("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", "", "late");
  f.advance(1000);
  const inbox = f.subscribe("late");
  f.advance(100);
  deepEqual(seen(inbox), [1]);
});

test("a congested receiver is waited for and loses nothing", () => {
  const f = new Fixture().fill(3).add();
  f.bus().setCongested(true);
  const inbox = f.pull({ batch: 5, no_wait: true });
  deepEqual([seen(inbox), f.counts().unacked], [[], 0]);
  f.bus().setCongested(false);
  f.advance();
  deepEqual(seen(inbox), [1, 2, 3, "404 No Messages"]);
});

test("waiting requests learn of a shutdown", () => {
  const f = new Fixture().add();
  const inbox = f.pull("3");
  f.restart();
  deepEqual([seen(inbox), pendingOf(inbox[0])], [["409 Server Shutdown"], ["3", "0"]]);
});

test("an overflow request is served only above its threshold", () => {
  const f = new Fixture().add({ priority_policy: "overflow", priority_groups: ["A"] });
  deepEqual(seen(f.pull({})), ["400 Bad Request - Priority Group missing"]);
  deepEqual(seen(f.pull({ group: "B" })), ["400 Bad Request - Invalid Priority Group"]);
  const backlog = f.pull({ group: "A", batch: 9, min_pending: 3 });
  const unacked = f.pull({ group: "A", batch: 1, min_ack_pending: 2 });
  f.fill(2);
  deepEqual([seen(backlog), seen(unacked)], [[], []]);
  f.fill(2);
  deepEqual([seen(backlog), seen(unacked)], [[1, 2], [3]]);
});

test("lower priorities are served first, and equal ones in turn", () => {
  const f = new Fixture().add({ priority_policy: "prioritized", priority_groups: ["A"] });
  const inboxes = [5, 1, 1].map((priority) => f.pull({ group: "A", batch: 2, priority }));
  f.fill(5);
  deepEqual(inboxes.map(seen), [[5], [1, 3], [2, 4]]);
});

test("the pinned client gets everything until it is unpinned or stops asking", () => {
  const pinning = {
    priority_policy: "pinned_client",
    priority_groups: ["A"],
    priority_timeout: SECOND,
  };
  const f = new Fixture().add(pinning);
  const unpinned = f.advisories("UNPINNED");
  const [first, second] = [f.pull({ group: "A", batch: 9 }), f.pull({ group: "A", batch: 1 })];
  f.fill(2);
  const id = first[0]?.headers["Nats-Pin-Id"];
  deepEqual(
    [seen(first), seen(second), f.info().priority_groups[0].pinned_client_id],
    [[1, 2], [], id],
  );
  deepEqual(seen(f.pull({ group: "A", id: "other" })), ["423 Nats-Pin-Id mismatch"]);
  f.advance(900);
  f.pull({ group: "A", id, expires: MS });
  f.advance(900);
  equal(unpinned.length, 0);
  f.advance(100);
  f.fill(2);
  deepEqual([seen(first), seen(second)], [[1, 2, "423 Nats-Wrong-Pin-Id"], [3]]);
  notEqual(second[0]?.headers["Nats-Pin-Id"], id);
  equal(f.api("CONSUMER.UNPIN.S.C", { group: "B" }).error.err_code, 10160);
  equal(f.api("CONSUMER.UNPIN.S.C", { group: "A" }).error, undefined);
  deepEqual(
    unpinned.map(({ json }) => json.reason),
    ["timeout", "admin"],
  );
});

test("a request without a group takes no pin, and gets an empty pin id", () => {
  const f = new Fixture().add({ priority_policy: "pinned_client", priority_groups: ["G"] }).fill(1);
  deepEqual(f.pull("")[0]?.headers, { "Nats-Pin-Id": "" });
  equal(f.info().priority_groups[0].pinned_client_id, undefined);
});
