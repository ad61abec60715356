/** A backup that reports success has what the stream had at the request. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../storage/virtual-host.ts";
import { Harness, type Headers, type Loose } from "../harness.ts";
import { backupWith, restore, takeBackup } from "./transfers.ts";

const KEYS = 600;
const DAY = 86_400_000;
const listOf = (h: Harness): string[] => h.messages().map(({ seq, body }) => `${seq} ${body}`);

function filled(config: Loose): Harness {
  const [h, random] = [new Harness({ segmentBytes: 65_536 }), new Random(1)];
  h.addStream({ allow_rollup_hdrs: true, ...config });
  for (let key = 0; key < KEYS; key++)
    h.send(`s.${key}`, Buffer.from(random.bytes(500)).toString("hex"));
  h.advance(3000);
  return h;
}

const updateAll = (headers: Headers) => (h: Harness) => {
  for (let key = KEYS; key-- > 0;) h.send(`s.${key}`, "new", headers);
};

const CHANGES: Record<string, [config: Loose, change: (h: Harness) => void]> = {
  "new values": [{ max_msgs_per_subject: 1 }, updateAll({})],
  "new values in a compressed stream": [
    { max_msgs_per_subject: 1, compression: "s2" },
    updateAll({}),
  ],
  "new values in memory": [{ max_msgs_per_subject: 1, storage: "memory" }, updateAll({})],
  "rollups of subjects": [{}, updateAll({ "Nats-Rollup": "sub" })],
  "a rollup with a wildcard": [{}, (h) => h.send("s.*", "new", { "Nats-Rollup": "sub" })],
  "a rollup of the stream": [{}, (h) => h.send("s.0", "new", { "Nats-Rollup": "all" })],
  evictions: [{ max_msgs: KEYS }, updateAll({})],
};

for (const [name, [config, change]] of Object.entries(CHANGES))
  test(`a backup has the messages that ${name} remove meanwhile`, () => {
    const h = filled(config);
    const before = listOf(h);
    const taken = takeBackup(h, () => {
      change(h);
      // Compaction runs in this time.
      h.advance(4000);
      ok(h.state().first_seq > KEYS);
    });
    const other = new Harness();
    equal(restore(other, taken.backup, taken.config, 65_536).error, undefined);
    deepEqual(listOf(other), before);
    h.advance(5000);
    const used = h.disk.paths().reduce((sum, path) => sum + h.disk.size(path), 0);
    ok(used < 300_000, `the files still take ${used} bytes`);
  });

test("a backup omits what is purged meanwhile", () => {
  const h = filled({});
  const { backup, config } = takeBackup(h, () => h.api("STREAM.PURGE.S", { filter: "s.599" }));
  equal(restore(new Harness(), backup, config, 65_536).state.messages, KEYS - 1);
});

test("a backup fails if it has no memory for the replaced messages", () => {
  const h = filled({});
  for (let i = 0; i < 17_000; i++) h.send("s.0");
  h.advance(100);
  const { status } = takeBackup(h, () => {
    h.memoryLimit = 1;
    h.api("STREAM.UPDATE.S", { name: "S", subjects: ["s.>"], max_msgs: 1 });
  });
  match(status, /500 too many messages were replaced/);
});

test("a restored stream recognises a spool's repeat beyond the duplicate window", () => {
  const [h, other] = [new Harness(), new Harness()];
  const id = { "Nats-Msg-Id": "~abcdefghi7" };
  h.bus().isLeafLinked = true;
  h.addStream();
  h.publish("s.a", "reading", id);
  h.advance(180_000);
  h.restart({ downFor: DAY });
  h.api("STREAM.PURGE.S");
  const { backup, config } = takeBackup(h);
  equal(restore(other, backup, config).error, undefined);
  other.restart({ kill: true });
  // The reply subject marks a message as possibly sent before.
  other.send("s.a", "reading", id, "_INBOX.~abcdefghij.0007");
  other.send("s.a", "next", { "Nats-Msg-Id": "~abcdefghi8" }, "_INBOX.~abcdefghij.0008");
  other.advance(100);
  deepEqual(listOf(other), ["2 next"]);
});

test("a restored stream keeps the ages of messages from before a jump of the clock", () => {
  const h = new Harness();
  h.setClock(-3000 * DAY);
  h.addStream({ max_age: 30 * DAY * 1e6 });
  h.publish("s.a", "reading");
  h.setClock(3000 * DAY);
  const { backup, config } = takeBackup(h);
  equal(restore(new Harness(), backup, config).state.messages, 1);
});

test("a backup of version 1 gives a source its position, and a malformed one is refused", () => {
  const restored = (position: object, spool_ids: string[] = []): Loose => {
    const note = { version: 1, seq: 41, consumer: "src-1", history: "0 41 0", ...position };
    const frond = { version: 1, sources: [["O > >", JSON.stringify(note), "1 5k+15"]], spool_ids };
    const backup = backupWith([], `,"frond":${JSON.stringify(JSON.stringify(frond))}`);
    return restore(new Harness(), backup, { name: "S", sources: [{ name: "O" }] });
  };
  equal(restored({}, ['["~abcdefghi","pump",0,0,null,0,[0,0,2]]']).sources[0].seq, 41);
  match(restored({ consumer: "a b" }).error.description, /invalid position of a source/);
  match(restored({ identity: "\r\n" }).error.description, /invalid position of a source/);
  match(restored({}, ['["a","b",0,0,null,0,[5,4,1]]']).error.description, /invalid IDs of a spool/);
});

for (const retention of ["workqueue", "interest"])
  test(`a backup in another domain shares no consumer with the original, with ${retention} retention`, () => {
    const start = (domain: string): Harness => {
      const h = new Harness({ domain });
      h.addStream({ name: "O", subjects: ["o"], retention });
      return h;
    };
    const consumersOf = (h: Harness): string[] => {
      h.advance(3000);
      return h.api("CONSUMER.NAMES.O").consumers;
    };
    const [original, successor, other] = [start("a"), start("a"), start("b")] as const;
    original.addStream({ sources: [{ name: "O" }] });
    const names = consumersOf(original);
    const { backup, config } = takeBackup(original);
    for (const h of [successor, other]) equal(restore(h, backup, config).error, undefined);
    deepEqual(consumersOf(successor), names);
    const [own = "", ...more] = consumersOf(other);
    deepEqual([own.startsWith("JS_SRC_"), names.includes(own), more], [true, false, []]);
  });
