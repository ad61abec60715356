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
  equal(ask(h, "DIRECT.GET.S", '{"multi_last":["s.a"]}')[0].body, "old");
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

test("a full disk and persist_mode async do not delay responses", () => {
  const full = withOneMessage();
  full.disk.capacity = 0;
  const unsafe = withOneMessage({ persist_mode: "async" });
  holdWrites(unsafe);
  for (const h of [full, unsafe]) {
    h.send("s.b", "new");
    for (const [subject, body, showsNew] of READS) ok(showsNew(ask(h, subject, body)), subject);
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
