/** With `frond.sync_delay`, the live readings of spools share a sync, and nothing else waits for it. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness } from "../harness.ts";

const DELAY = 250;
/** Time for a write and a sync of the simulated disk. */
const SYNC = 10;
const INBOX = "_INBOX_pump.~0123456789";

/** A hub whose links have sent their backlogs, and which has just synced a reading. */
function busyHub(options = {}, config = {}) {
  const h = new Harness({ syncsFirst: true, syncDelay: DELAY, syncInterval: 5000, ...options });
  h.addStream({ allow_batched: true, ...config });
  const bus = Object.assign(h.bus(), { isLeafLinked: true });
  const links = Array.from({ length: 20 }, () => ({}));
  const acks = h.subscribe("_INBOX_pump.>");
  let sent = 0;
  const send = ({ link = links[sent % 20], reply = `${INBOX}.${sent}`, body = "4.2" } = {}) => {
    bus.leafLink = link as object;
    h.send(`s.${sent++ % 2}`, body, "", reply);
    h.advance();
  };
  for (const _ of links) send();
  h.advance(5000);
  send();
  h.advance(SYNC);
  return { h, send, links, acks, unanswered: () => sent - acks.length };
}

function addConsumer(h: Harness, config: object) {
  const request = { stream_name: "S", config: { name: "C", ack_policy: "none", ...config } };
  equal(h.api("CONSUMER.CREATE.S.C", request).error, undefined);
}

test("the first reading after a pause is acknowledged at once", () => {
  equal(busyHub().unanswered(), 0);
});

for (const [name, config, consumer] of [
  ["a stream", {}, null],
  ["a stream with a consumer", {}, { deliver_subject: "out" }],
  ["a stream whose old readings expire", { max_age: 2e9, duplicate_window: 1e9 }, null],
] as const)
  test(`${name} syncs once in each interval, and no reading waits longer`, () => {
    const { h, send, unanswered } = busyHub({}, config);
    const delivered = h.subscribe("out");
    if (consumer) addConsumer(h, { ...consumer, deliver_policy: "new" });
    const before = h.disk.counts.syncs;
    for (let i = 0; i < 100; i++) {
      send();
      h.advance(100);
      ok(unanswered() <= 3);
    }
    const syncs = h.disk.counts.syncs - before;
    ok(syncs >= 39 && syncs <= 48, `${syncs} syncs`);
    h.advance(DELAY);
    deepEqual([unanswered(), delivered.length], [0, consumer ? 100 : 0]);
  });

test("a consumer writes its position once a second, and a kill repeats no older delivery", () => {
  const writesWith = (hasConsumer: boolean) => {
    const { h, send } = busyHub();
    h.subscribe("out");
    if (hasConsumer) addConsumer(h, { durable_name: "C", deliver_subject: "out" });
    const before = h.disk.counts.writes;
    for (let i = 0; i < 100; i++) {
      send();
      h.advance(100);
    }
    return { h, writes: h.disk.counts.writes - before };
  };
  const { h, writes } = writesWith(true);
  const alone = writesWith(false).writes;
  ok(alone <= 55, `${alone} writes for 40 syncs: the mark needs only one a second`);
  const added = writes - alone;
  ok(added >= 7 && added <= 30, `${added} writes`);
  h.restart({ kill: true });
  ok(h.api("CONSUMER.INFO.S.C").num_pending <= 13);
});

test("a power cut at any time loses nothing that was acknowledged or delivered", () => {
  let lost = 0;
  for (let steps = 1; steps < 90; steps += 4) {
    const { h, send, acks } = busyHub();
    const delivered = h.subscribe("out");
    addConsumer(h, { deliver_subject: "out" });
    h.disk.syncDelay = 40;
    for (let i = 0; i < steps; i++) {
      send();
      h.advance(7);
    }
    h.disk.powerOff();
    h.disk.syncDelay = 1;
    h.restart({ kill: true });
    const { messages } = h.state();
    ok(messages >= Math.max(acks.length, delivered.length), `after ${steps} readings`);
    lost += 21 + steps - messages;
  }
  ok(lost > 0, "no cut has met a waiting reading");
});

for (const [name, reply] of [
  ["a publisher that awaits its acknowledgement", "_INBOX_pump.abcdefghijk.1"],
  ["such a publisher behind a spool", `${INBOX}.7._INBOX.abc.1`],
  ["a retry", `${INBOX}.r7`],
  ["a batch", `${INBOX}.7-0123456789.1.fail.1.2.$FI`],
] as const)
  test(`${name} does not wait, and takes the waiting readings along`, () => {
    const { h, send, unanswered } = busyHub();
    send();
    h.advance(SYNC);
    equal(unanswered(), 1);
    send({ reply });
    h.advance(SYNC);
    ok(unanswered() <= 0);
  });

test("a message without a reply subject is written at once", () => {
  const { h, send } = busyHub();
  send({ reply: "" });
  h.advance(SYNC);
  h.restart({ kill: true });
  equal(h.state().messages, 22);
});

for (const [name, count, size] of [
  ["many messages", 32, 3],
  ["large messages", 2, 20_000],
] as const)
  test(`a backlog of ${name} does not wait, up to its last message`, () => {
    const { h, send, links, unanswered } = busyHub();
    const link = links[3];
    for (let i = 0; i < count; i++) send({ link, body: "x".repeat(size) });
    h.advance(SYNC);
    equal(unanswered(), 0);
    h.advance(DELAY);
    send({ link });
    h.advance(SYNC);
    equal(unanswered(), 0);
    h.advance(1000);
    for (let i = 0; i < 2; i++) {
      send({ link });
      h.advance(SYNC);
    }
    equal(unanswered(), 1);
  });

test("the first messages of a new link do not wait", () => {
  const { h, send, unanswered } = busyHub();
  send({ link: {} });
  h.advance(SYNC);
  equal(unanswered(), 0);
});

test("at most 256 KiB of readings wait", () => {
  const { h, send, links, unanswered } = busyHub();
  for (const link of links) send({ link, body: "x".repeat(20_000) });
  h.advance(SYNC);
  equal(unanswered(), links.length - Math.ceil((256 * 1024) / 20_000));
});

test("waiting readings do not overflow a small ingest queue", () => {
  const { h, send, acks } = busyHub({ maxBufferedMsgs: 40 });
  for (let i = 0; i < 100; i++) {
    send();
    h.advance(1);
  }
  h.advance(DELAY);
  deepEqual([acks.length, h.state().messages], [121, 121]);
});

for (const [name, options, config] of [
  ["without the delay", { syncDelay: 0 }, {}],
  ["without frond.sync", { syncsFirst: false }, {}],
  ["in a memory stream", {}, { storage: "memory" }],
] as const)
  test(`readings do not wait ${name}`, () => {
    const { h, send, unanswered } = busyHub(options, config);
    send();
    h.advance(SYNC);
    equal(unanswered(), 0);
  });

for (const [filter, count] of [
  ["", 21],
  ["s.0", 11],
] as const)
  test(`a reader of ${filter || "all subjects"} reaches the end before the waiting readings`, () => {
    const { h, send } = busyHub();
    addConsumer(h, { filter_subject: filter });
    for (let i = 0; i < 4; i++) send();
    const got = h.subscribe("pull");
    h.send("$JS.API.CONSUMER.MSG.NEXT.S.C", '{"batch":100,"no_wait":true}', "", "pull");
    h.advance(SYNC);
    equal(got.length, count + 1);
    ok(got.at(-2)?.reply.endsWith(".0"), "the last message has none pending");
    ok(got.at(-1)?.status.startsWith("404"));
  });

test("no reader sees a waiting reading, or forces its sync", () => {
  const { h, send, unanswered } = busyHub();
  send();
  equal(h.state().messages, 21);
  equal(h.api("STREAM.MSG.GET.S", { last_by_subj: "s.>" }).message.seq, 21);
  equal(unanswered(), 1);
});

test("messages keep their order, whether they wait or not", () => {
  const { h, send } = busyHub();
  for (const body of ["1", "2"]) send({ body });
  send({ body: "3", reply: "program" });
  send({ body: "4" });
  h.advance(DELAY);
  deepEqual(
    h
      .messages()
      .slice(21)
      .map(({ body }) => body),
    ["1", "2", "3", "4"],
  );
});

test("a reload that ends the delay keeps the waiting readings", () => {
  const { h, send, unanswered } = busyHub();
  send();
  h.js.options = { ...h.js.options, syncDelay: 0 };
  h.advance(DELAY);
  send();
  h.advance(SYNC);
  equal(unanswered(), 0);
});

test("a purge also removes the readings that arrived before it", () => {
  const { h, send, unanswered } = busyHub();
  send();
  equal(h.api("STREAM.PURGE.S").purged, 22);
  h.advance(DELAY);
  deepEqual([unanswered(), h.state().messages], [0, 0]);
});

test("an update does not apply to the readings that arrived before it", () => {
  const { h, send, acks } = busyHub();
  send();
  equal(h.updateStream({ sealed: true }).state.messages, 22);
  h.advance(DELAY);
  deepEqual(acks.at(-1)?.json, { stream: "S", seq: 22 });
});

test("a deleted stream acknowledges no waiting reading", () => {
  const { h, send, unanswered } = busyHub();
  send();
  h.api("STREAM.DELETE.S");
  h.advance(1000);
  equal(unanswered(), 1);
});

test("a stop stores and acknowledges the waiting readings", () => {
  const { h, send, unanswered } = busyHub();
  send();
  h.restart();
  deepEqual([unanswered(), h.state().messages], [0, 22]);
});
