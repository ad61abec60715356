/** Responses that show messages wait until the stream has written them. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Harness, type Loose } from "../harness.ts";

/** Each read, and how its responses show the message "new" with sequence 2. */
const READS: [string, string, (responses: Loose) => boolean][] = [
  ["STREAM.INFO.S", "", ([info]) => info.json.state.last_seq === 2],
  ["STREAM.LIST", "", ([list]) => list.json.streams[0].state.last_seq === 2],
  ["CONSUMER.INFO.S.C", "", ([info]) => info.json.num_pending === 2],
  ["CONSUMER.LIST.S", "", ([list]) => list.json.consumers[0].num_pending === 2],
  ["STREAM.MSG.GET.S", '{"seq":2}', ([get]) => atob(get.json.message.data) === "new"],
  ["DIRECT.GET.S.s.b", "", ([get]) => get.body === "new"],
  ["DIRECT.GET.S", '{"seq":2}', ([get]) => get.body === "new"],
  ["DIRECT.GET.S", '{"seq":2,"batch":5}', ([get]) => get.body === "new"],
  ["DIRECT.GET.S", '{"multi_last":["s.b"]}', ([get]) => get.body === "new"],
];

function withOneMessage(config = {}, options = {}) {
  const h = new Harness(options);
  h.addStream({ allow_direct: true, ...config });
  h.api("CONSUMER.CREATE.S.C", { stream_name: "S", config: { durable_name: "C" } });
  h.publish("s.a", "old");
  h.advance(100);
  return h;
}

/** Keeps the disk from starting writes, until the returned function is called. */
function holdWrites({ disk }: Loose) {
  const held: unknown[][] = [];
  disk.write = (...args: unknown[]) => void held.push(args);
  return () => {
    delete disk.write;
    for (const args of held) disk.write(...args);
  };
}

let inboxes = 0;

function ask(h: Harness, subject: string, body = ""): Loose {
  const inbox = `answers.${++inboxes}`;
  const responses = h.subscribe(inbox);
  h.send(`$JS.API.${subject}`, body, "", inbox);
  h.advance();
  return responses;
}

for (const [subject, body, showsNew] of READS) {
  test(`a message that ${`${subject} ${body}`.trim()} has shown survives a kill`, () => {
    const h = withOneMessage();
    const release = holdWrites(h);
    h.send("s.b", "new");
    const responses = ask(h, subject, body);
    h.advance(500);
    equal(responses.length, 0);
    release();
    h.advance();
    ok(showsNew(responses));
    h.restart({ kill: true });
    deepEqual(h.seqs(), [1, 2]);
  });
}

test("with sync_interval always, a response waits for the fsync", () => {
  const h = withOneMessage({}, { syncInterval: "always" });
  const sync = h.disk.sync.bind(h.disk);
  h.disk.sync = (path, done) => h.clock.after(300, () => sync(path, done));
  h.send("s.b", "new");
  const responses = ask(h, "STREAM.INFO.S");
  h.advance(250);
  equal(responses.length, 0);
  h.advance(100);
  equal(responses[0].json.state.last_seq, 2);
});

test("a get of a written message does not wait for newer ones", () => {
  const h = withOneMessage();
  holdWrites(h);
  h.send("s.b", "new");
  equal(ask(h, "DIRECT.GET.S.s.a")[0].body, "old");
  equal(ask(h, "STREAM.MSG.GET.S", '{"seq":1}')[0].json.message.seq, 1);
});

test("a get returns the value that it found, also if the key changes during the wait", () => {
  const h = withOneMessage({ max_msgs_per_subject: 1 });
  const used = h.memory.used;
  const release = holdWrites(h);
  h.send("s.a", "second");
  const responses = ask(h, "DIRECT.GET.S.s.a");
  h.send("s.a", "third");
  h.advance();
  release();
  h.advance();
  deepEqual([responses[0].body, responses[0].headers["Nats-Sequence"]], ["second", "2"]);
  ok(used > 0);
  equal(h.memory.used, used);
});

test("a stalled disk delays one response by a second, and no other until it works again", () => {
  const h = withOneMessage();
  h.addStream({ name: "T", subjects: ["t"] });
  const release = holdWrites(h);
  h.send("s.b", "new");
  h.send("t", "new");
  const first = ask(h, "STREAM.LIST");
  h.advance(1000);
  equal(first[0].json.streams.length, 2);
  for (const [subject, body, showsNew] of READS) ok(showsNew(ask(h, subject, body)), subject);
  release();
  h.advance();
  equal(first.length, 1);
  holdWrites(h);
  h.send("s.c", "newer");
  equal(ask(h, "STREAM.INFO.S").length, 0);
});

test("persist_mode async does not delay responses", () => {
  const h = withOneMessage({ persist_mode: "async" });
  holdWrites(h);
  h.send("s.b", "new");
  for (const [subject, body, showsNew] of READS) ok(showsNew(ask(h, subject, body)), subject);
});

test("a failed write does not delay responses, and none shows its message", () => {
  const h = withOneMessage();
  h.disk.isReadOnly = true;
  h.send("s.b", "new");
  for (const [subject, body] of READS) {
    const responses = ask(h, subject, body);
    ok(responses.length > 0, subject);
    for (const { body } of responses) ok(!/^new$|"(last_)?seq":2/.test(body), body);
  }
});

test("a waiting request is answered when its stream is deleted", () => {
  const h = withOneMessage();
  holdWrites(h);
  h.send("s.b", "new");
  const responses = ask(h, "STREAM.INFO.S");
  equal(h.api("STREAM.DELETE.S").success, true);
  equal(responses.length, 1);
});

test("held responses share one write and do not delay the account's other requests", () => {
  const h = withOneMessage();
  const release = holdWrites(h);
  h.send("s.b", "new");
  const all = READS.flatMap(([subject, body, showsNew]) =>
    Array.from({ length: 10 }, () => ({ responses: ask(h, subject, body), showsNew })),
  );
  h.addStream({ name: "M", subjects: ["m"], storage: "memory" });
  equal(h.state("M").messages, 0);
  ok(all.every(({ responses }) => responses.length === 0));
  release();
  h.advance();
  ok(all.every(({ responses, showsNew }) => showsNew(responses)));
});

test("direct gets are answered in order, each as soon as its message is written", () => {
  const h = withOneMessage();
  const write = h.disk.write.bind(h.disk);
  h.disk.write = (...args) => void h.clock.after(100, () => write(...args));
  const responses = h.subscribe("answers");
  const get = (key: string) => h.send(`$JS.API.DIRECT.GET.S.s.${key}`, "", "", "answers");
  h.send("s.b", "new");
  ["b", "a", "missing"].forEach(get);
  h.advance(50);
  h.send("s.c", "newer");
  get("c");
  h.advance(60);
  const seen = () => responses.map(({ body, status }) => body || status.slice(0, 3));
  deepEqual(seen(), ["new", "old", "404"]);
  h.advance(100);
  deepEqual(seen(), ["new", "old", "404", "newer"]);
});

for (const request of ['{"seq":1,"batch":60}', '{"multi_last":["s.>"]}']) {
  test(`${request} returns every key, also if all change before the write`, () => {
    const h = withOneMessage({ max_msgs_per_subject: 1 });
    const release = holdWrites(h);
    const keys = ["a", "b", "c", "d"];
    for (const key of keys) h.send(`s.${key}`, key);
    const responses = ask(h, "DIRECT.GET.S", request);
    for (const key of keys) h.send(`s.${key}`, "replaced");
    h.advance();
    release();
    h.advance();
    deepEqual(
      responses.map(({ body, status }: Loose) => body || status),
      [...keys, "204 EOB"],
    );
  });
}

for (const subject of ["DIRECT.GET.S", "STREAM.MSG.GET.S"]) {
  test(`${subject} pauses when a stream holds 4 MiB, and answers all after the write`, () => {
    const h = withOneMessage();
    const release = holdWrites(h);
    h.send("s.b", "x".repeat(500_000));
    h.advance();
    const before = h.memory.used;
    const all = Array.from({ length: 40 }, () => ask(h, subject, '{"seq":2}'));
    h.advance(500);
    const held = h.memory.used - before;
    ok(held > 4 * 2 ** 20 && held < 5 * 2 ** 20, `${held}`);
    release();
    h.advance(100);
    ok(all.every((responses) => responses.length === 1 && responses[0].body.length >= 500_000));
    equal(h.memory.used, before);
  });
}

test("at the memory limit, a held response makes a get wait and refuses no request", () => {
  const h = withOneMessage({ allow_rollup_hdrs: true });
  const release = holdWrites(h);
  h.send("s.b", "x".repeat(300_000));
  h.advance();
  h.memoryLimit = 1;
  const [large, small] = [ask(h, "DIRECT.GET.S.s.b"), ask(h, "DIRECT.GET.S.s.a")];
  const acks = h.subscribe("acks");
  h.send("s.c", "", { "Nats-Rollup": "sub" }, "acks");
  h.advance();
  release();
  h.advance();
  deepEqual([large[0].body.length, small[0].body, acks[0]?.json.seq], [300_000, "old", 3]);
});

test("a stream holds only a part of a small max_pending", () => {
  const h = withOneMessage({}, { maxPending: 1_000_000 });
  for (let i = 0; i < 9; i++) h.publish("s.a", "x".repeat(100_000));
  const release = holdWrites(h);
  h.send("s.b", "new");
  h.advance();
  const before = h.memory.used;
  const responses = ask(h, "DIRECT.GET.S", '{"seq":1,"batch":20}');
  ok(h.memory.used - before < 400_000, `${h.memory.used - before}`);
  release();
  h.advance(10);
  equal(responses.length, 12);
});
