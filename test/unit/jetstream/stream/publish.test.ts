/** The publish path: acknowledgements, expectations, deduplication, rollup and republish. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness, type Headers, SECOND } from "../harness.ts";

test("an acknowledgement names the stream, the domain and the sequence", () => {
  const h = new Harness({ domain: "edge" });
  h.addStream({ first_seq: 100 });
  equal(h.request("s.a", "x").body, '{"stream":"S","domain":"edge","seq":100}');
  equal(
    h.request("s.a", "x", { "Nats-Expected-Stream": "T" }).body,
    '{"error":{"code":400,"err_code":10060,"description":"expected stream does not match"},' +
      '"stream":"S","seq":0}',
  );
});

test("a no_ack stream stores without a response", () => {
  const h = new Harness();
  h.addStream({ no_ack: true });
  deepEqual(h.requestMany("s.a", "x"), []);
  deepEqual(h.seqs(), [1]);
});

test("a header is found behind lines of any length, and a lone CR or LF ends no line", () => {
  const h = new Harness();
  h.addStream({});
  for (const padding of ["", "a", "ab", "abc"]) {
    for (const end of ["", "\r", "\n"]) {
      const Other = `${padding}${end}Nats-Expected-Stream: T${end}`;
      match(h.request("s.a", "x", { Other, "Nats-Msg-Id": "same" }).body, /"seq":1\b/);
    }
  }
  deepEqual(h.seqs(), [1]);
});

const REFUSED: readonly (readonly [Headers, number, string?])[] = [
  [{ "Nats-Expected-Last-Sequence": 1 }, 10071, "wrong last sequence: 2"],
  [{ "Nats-Expected-Last-Sequence": "0x2" }, 10071],
  [{ "Nats-Expected-Last-Subject-Sequence": 2 }, 10071, "wrong last sequence: 1"],
  [
    {
      "Nats-Expected-Last-Subject-Sequence": 1,
      "Nats-Expected-Last-Subject-Sequence-Subject": "s.*",
    },
    10071,
  ],
  [{ "Nats-Expected-Last-Subject-Sequence-Subject": "s.*" }, 10193],
  [{ "Nats-Expected-Last-Msg-Id": "one" }, 10070, "wrong last msg ID: two"],
  [{ "Nats-TTL": "5s" }, 10166],
  [{ "Nats-TTL": "500ms" }, 10165],
  [{ "Nats-Incr": "x" }, 10171],
  [{ "Nats-Incr": "+1" }, 10168],
  [{ "Nats-Rollup": "sub" }, 10111, "rollup not permitted"],
  [{ "Nats-Schedule": "@hourly" }, 10188],
  [{ "Nats-Scheduler": "s.b" }, 10212],
  [{ "Nats-Stream-Source": "O 1" }, 10227],
  [{ "Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1 }, 10174],
  [{ Large: "x".repeat(65_536) }, 10097],
];

test("a refused message gets its error and uses no sequence", () => {
  const h = new Harness();
  h.addStream();
  h.publish("s.a", "", { "Nats-Msg-Id": "one" });
  h.publish("s.b", "", { "Nats-Msg-Id": "two" });
  for (const [headers, code, description] of REFUSED) {
    const { error } = h.publish("s.a", "", headers);
    equal(error?.err_code, code, JSON.stringify(headers).slice(0, 100));
    if (description !== undefined) equal(error.description, description);
  }
  const expectations = {
    "Nats-Expected-Stream": "S",
    "Nats-Expected-Last-Sequence": 2,
    "Nats-Expected-Last-Subject-Sequence": 1,
    "Nats-Expected-Last-Msg-Id": "two",
  };
  equal(h.publish("s.a", "", expectations).seq, 3);
});

test("header names are case-sensitive, and the first of two counts", () => {
  const h = new Harness();
  h.addStream();
  equal(h.publish("s.a", "", { "nats-expected-stream": "T" }).seq, 1);
  const twice = "NATS/1.0\r\nNats-Expected-Stream: S\r\nNats-Expected-Stream: T\r\n\r\n";
  equal(h.publish("s.a", "", twice).seq, 2);
});

test("a status line and the client info are not stored", () => {
  const h = new Harness();
  h.addStream();
  h.publish("s.a", "", "NATS/1.0 100 Idle Heartbeat\r\nA: b\r\nNats-Request-Info: {}\r\n\r\n");
  h.publish("s.a", "", "NATS/1.0 503\r\n\r\n");
  deepEqual(
    h.messages().map((message) => message.header),
    ["NATS/1.0\r\nA: b\r\n\r\n", ""],
  );
});

test("a message id is a duplicate within the window, also after a purge", () => {
  const h = new Harness();
  h.addStream({ duplicate_window: 2 * SECOND });
  const publish = (): string => h.request("s.a", "", { "Nats-Msg-Id": "id" }).body;
  publish();
  h.api("STREAM.PURGE.S");
  h.advance(1900);
  equal(publish(), '{"stream":"S","seq":1,"duplicate": true}');
  h.advance(200);
  equal(publish(), '{"stream":"S","seq":2}');
  h.advance(1500);
  match(publish(), /"seq":2,"duplicate"/);
});

test("message ids and acknowledged messages survive a kill", () => {
  const h = new Harness();
  h.addStream({ duplicate_window: 10 * SECOND });
  h.publish("s.a", "", { "Nats-Msg-Id": "old" });
  h.advance(8000);
  h.publish("s.a", "", { "Nats-Msg-Id": "new" });
  h.restart({ kill: true, downFor: 3000 });
  equal(h.publish("s.a", "", { "Nats-Msg-Id": "new" }).duplicate, true);
  equal(h.publish("s.a", "", { "Nats-Msg-Id": "old", "Nats-Expected-Last-Msg-Id": "new" }).seq, 3);
});

test("one fsync acknowledges many publishes, in order and only after it has finished", () => {
  const h = new Harness({ syncInterval: "always" });
  h.addStream();
  h.publish("s.a");
  h.advance(100);
  const acks = h.subscribe("ack");
  const syncs = h.disk.counts.syncs;
  h.disk.syncDelay = 20;
  for (let i = 0; i < 100; i++) h.send("s.a", "x", i === 50 ? { "Nats-TTL": "1s" } : "", "ack");
  h.advance();
  equal(acks.length, 0);
  h.advance(100);
  deepEqual(
    acks.slice(49, 52).map((ack) => ack.json.seq),
    [51, 0, 52],
  );
  equal(acks.length, 100);
  equal(h.disk.counts.syncs, syncs + 1);
});

test("a write over a leaf link is in the mirror when it is acknowledged", () => {
  const h = new Harness();
  h.addStream({ allow_direct: true });
  h.addStream({ name: "M", subjects: [], mirror: { name: "S" } });
  h.advance(3000);
  h.bus().isLeafLinked = true;
  h.disk.syncDelay = 20;
  for (let seq = 1; seq <= 5; seq++) {
    h.publish("s.a");
    equal(h.state("M").last_seq, seq);
  }
});

test("a slow disk pauses publishers, and refuses those that cannot be paused", () => {
  const h = new Harness({ syncInterval: "always", maxBufferedMsgs: 2 });
  h.addStream();
  const acks = h.subscribe("ack");
  const burst = (): void => {
    for (let i = 0; i < 3; i++) h.send("s.a", "x", "", "ack");
    h.advance();
  };
  burst();
  equal(h.bus().paused, 1);
  h.advance(50);
  deepEqual([h.bus().paused, acks.length], [0, 3]);
  h.bus().canPause = false;
  burst();
  equal(acks[3]?.status, "429 Too Many Requests");
  equal(acks[3]?.json.error.err_code, 10167);
});

test("a full disk refuses publishes until there is room again", () => {
  const h = new Harness();
  h.addStream();
  h.publish("s.a", "kept");
  h.disk.capacity = h.disk.usedBytes;
  ok(h.requestMany("s.a", "x".repeat(100_000)).every((response) => response.json.error));
  equal(h.publish("s.a", "refused").error.err_code, 10077);
  equal(h.messages()[0]?.body, "kept");
  h.disk.capacity = Infinity;
  h.advance(10_000);
  ok(h.publish("s.a", "again").seq > 1);
});

test("a rollup replaces its subject or the whole stream", () => {
  const h = new Harness();
  h.addStream({ allow_rollup_hdrs: true });
  for (const subject of ["s.a", "s.b", "s.a"]) h.publish(subject);
  h.publish("s.a", "", { "Nats-Rollup": "sub" });
  deepEqual(h.seqs(), [2, 4]);
  equal(
    h.publish("s.a", "", { "Nats-Rollup": "x" }).error.description,
    'rollup value invalid: "x"',
  );
  h.publish("s.c", "", { "Nats-Rollup": "all" });
  deepEqual(h.seqs(), [5]);
});

test("a transformed message is stored and republished under its new subject", () => {
  const h = new Harness();
  h.addStream({
    subject_transform: { src: "s.*.*", dest: "t.{{wildcard(2)}}.$1" },
    republish: { src: "t.>", dest: "out.>", headers_only: true },
  });
  const copies = h.subscribe("out.>");
  for (const subject of ["s.a.b", "s.other", "s.a.b"]) h.publish(subject, "body", { Own: "1" });
  deepEqual(
    h.messages().map((message) => message.subject),
    ["t.b.a", "s.other", "t.b.a"],
  );
  deepEqual(
    copies.map((copy) => [copy.subject, copy.body]),
    [
      ["out.b.a", ""],
      ["out.b.a", ""],
    ],
  );
  deepEqual(Object.entries(copies[1]?.headers ?? {}), [
    ["Own", "1"],
    ["Nats-Stream", "S"],
    ["Nats-Subject", "t.b.a"],
    ["Nats-Sequence", "3"],
    ["Nats-Time-Stamp", h.api("STREAM.MSG.GET.S", { seq: 3 }).message.time],
    ["Nats-Last-Sequence", "1"],
    ["Nats-Msg-Size", "4"],
  ]);
});

test("a republished message cannot become an API request", () => {
  const h = new Harness();
  h.addStream({ republish: { src: "s.>", dest: "$JS.API.>" } });
  h.publish("s.STREAM.DELETE.S");
  h.advance(10);
  equal(h.state().messages, 1);
});

test("a republish rule without a destination republishes nothing", () => {
  const h = new Harness();
  h.addStream({ republish: { src: "s.>", dest: "" } });
  h.publish("s.a");
  equal(h.state().messages, 1);
});

test("a counter adds increments of any size", () => {
  const h = new Harness();
  h.addStream({ allow_msg_counter: true });
  const add = (value: string, body = "") => h.publish("s.a", body, { "Nats-Incr": value });
  equal(add("+18446744073709551616").val, "18446744073709551616");
  equal(add("-1").val, "18446744073709551615");
  equal(h.messages()[1]?.body, '{"val":"18446744073709551615"}');
  equal(add("1", "body").error.err_code, 10170);
  equal(h.publish("s.a").error.err_code, 10169);
});

test("a slow disk pauses the publishers of an async stream until it has caught up", () => {
  const h = new Harness({ maxBufferedSize: 1000 });
  h.addStream({ persist_mode: "async" });
  h.disk.writeDelay = 1000;
  for (let i = 0; i < 2; i++) h.send("s.a", "x".repeat(2000));
  h.advance();
  equal(h.bus().paused, 1);
  h.advance(5000);
  deepEqual([h.bus().paused, h.state().messages], [0, 2]);
});

test("the id of a message that is deleted after a restart stays in the duplicate window", () => {
  const h = new Harness();
  h.addStream();
  h.publish("s.a", "", { "Nats-Msg-Id": "one" });
  h.restart();
  h.api("STREAM.MSG.DELETE.S", { seq: 1 });
  equal(h.publish("s.a", "", { "Nats-Msg-Id": "one" }).duplicate, true);
});
