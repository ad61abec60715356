/** The table files and the checkpoint of a large stream: what they save, and that they lose nothing. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { mock, test } from "node:test";
import { finish, type Latin1 } from "../../../../src/core/index.ts";
import { ConsumerCursor } from "../../../../src/jetstream/consumer/cursor.ts";
import { MessageView } from "../../../../src/jetstream/store/index.ts";
import type { Cipher } from "../../../../src/storage/index.ts";
import { nodeEncryption } from "../../../../src/storage/node/index.ts";
import { Random } from "../../storage/virtual-host.ts";
import { seedsOf } from "../../../support/seeds.ts";
import { slowTest } from "../../../support/slow.ts";
import { CACHE_BYTES, LargeStream, SEGMENT_BYTES } from "./large-stream.ts";
import { checkIndex, contents, put } from "./messages.ts";

const ignore = (): void => {};

function purge({ store }: LargeStream, patterns: string[], below = 0): number {
  return finish(store.purge({ filter: store.filter(patterns as Latin1[]), below }));
}

test("a start after a kill reads only the end of a stream, whatever was removed before", () => {
  const it = new LargeStream().fill(1500);
  const changes = [
    ignore,
    () => purge(it, [], 100),
    () => purge(it, ["d1.>", "d2.>", "d3.>"], 200),
    () => purge(it, ["d4.>"]),
  ];
  for (const change of changes) {
    change();
    const read = it.fill(40).survives("kill");
    ok(read < 18 * SEGMENT_BYTES, `${read} of ${it.disk.usedBytes} bytes`);
    ok(it.tables.bytes < 1.25 * CACHE_BYTES, `${it.tables.bytes} bytes in the cache`);
    deepEqual(it.host.lines, []);
  }
});

test("a start after a kill replays removals whose neighbours lay before a table with gaps", () => {
  const it = new LargeStream().fill(1500);
  const [doomed = "", sparse = ""] = it.files(".log").slice(20);
  const seqsIn = (path: string): number[] =>
    [
      ...it
        .bytesOf(path)
        .toString("latin1")
        .matchAll(/<(\d+)> /g),
    ].map(([, seq]) => Number(seq));
  for (const seq of seqsIn(sparse)) if (seq % 4 !== 0) it.store.remove(seq);
  it.host.run(3000);
  it.restart("stop");
  for (const seq of seqsIn(doomed)) it.store.remove(seq);
  it.host.run(3000);
  it.survives("kill");
  deepEqual(it.host.lines, []);
});

slowTest("a start after a kill replays random runs of removals", () => {
  for (const seed of seedsOf(12)) {
    const [it, random] = [new LargeStream().fill(1000), new Random(seed)];
    for (let round = 0; round < 120; round++) {
      const { store, host } = it;
      for (let left = random.below(50); left > 0; left--)
        put(store, `s.${random.below(random.pick([3, 200]))}`, "".padEnd(80));
      const from = random.between(store.firstSeq, store.lastSeq);
      for (let left = random.below(50); left > 0; left--) store.remove(store.nextSeq(null, from));
      host.run(random.pick([20, 1500]));
      if (random.chance(0.2)) it.survives("kill");
      deepEqual(it.host.lines, [], `seed ${seed}`);
    }
  }
});

test("a small stream has no index files, and one that is emptied loses them", () => {
  const it = new LargeStream().fill(50).restart("stop");
  const indexFiles = (): string[] => [...it.files(".idx"), ...it.files("index")];
  deepEqual(indexFiles(), []);
  ok(it.fill(500).files(".idx").length > 10);
  purge(it, []);
  it.host.run(5000);
  deepEqual([indexFiles(), it.tables.bytes, it.tables.patches], [[], 0, 0]);
});

test("a large stream that is idle or only read writes nothing, and its timers end", () => {
  const it = new LargeStream().fill(500).restart("stop");
  it.host.run(5000);
  const { writes } = it.disk.counts;
  contents(it.store);
  it.host.run(3_600_000);
  equal(it.host.timers, 0);
  equal(it.restart("stop").disk.counts.writes, writes);
});

test("a consumer of one device's newest messages reads no older file", () => {
  const it = new LargeStream().fill(1500).restart("stop");
  const cursor = new ConsumerCursor(it.store, ["d3.>" as Latin1]);
  cursor.seek(1401, 0);
  equal(cursor.numPending(), 20);
  for (const view = new MessageView(); cursor.peek(view, ignore);) cursor.advance(view.seq);
  equal(cursor.numPending(), 0);
  const older = [...it.files(".log").slice(0, -6), ...it.files(".idx").slice(0, -6)];
  deepEqual(
    older.filter((path) => it.disk.pathsRead.has(path)),
    [],
  );
});

test("a missing or damaged index file is rebuilt", () => {
  const it = new LargeStream().fill(400);
  purge(it, ["d1.>", "d2.>", "d3.>"], 200);
  it.host.run(3000);
  for (const seq of [5, 20, 250]) it.store.remove(seq, true);
  const faults = [
    (path: string) => it.disk.remove(path, ignore),
    (path: string) => it.disk.truncate(path, 30),
    (path: string) => it.disk.flipBit(path, 30),
    (path: string) => it.disk.breakSector(path, 0),
  ];
  for (const fault of faults) {
    it.survives("stop", () => it.files("index").forEach(fault));
    it.survives("stop", () => it.files(".idx").slice(0, -1).forEach(fault));
  }
  ok(it.survives("stop") < 3 * SEGMENT_BYTES);
  deepEqual(it.host.lines, []);
});

test("index files of an earlier time do not hide later changes", () => {
  const it = new LargeStream().fill(600).restart("stop");
  const old = [...it.files(".idx"), ...it.files("index")].map((path) => ({
    path,
    bytes: it.bytesOf(path),
  }));
  purge(it, [], 70);
  purge(it, ["d1.>", "d2.>", "d3.>"], 200);
  purge(it, ["d4.s0"]);
  put(it.store, "new", "");
  it.fill(300).survives("stop", () => {
    for (const { path, bytes } of old) {
      it.disk.remove(path, ignore);
      it.disk.write(path, 0, bytes, ignore);
    }
  });
});

test("damage that no start or client has read is counted once", () => {
  const it = new LargeStream().fill(500);
  it.restart("stop", () => [100, 498].map((seq) => it.damageMessage(seq)));
  deepEqual(it.store.lost?.msgs, [498]);
  it.host.run(300_000);
  deepEqual([it.store.lost?.msgs, it.store.messages], [[498, 100], 498]);
  it.survives("kill");
  it.survives("stop");
});

test("the lost end of an old segment is counted at the start", () => {
  const it = new LargeStream().fill(500);
  it.restart("stop", () => it.disk.truncate(it.files(".log")[3] as string, 2000));
  ok(it.store.messages < 500);
  equal(it.store.lost?.msgs.length, 500 - it.store.messages);
  checkIndex(it.store);
});

for (const hasGaps of [false, true]) {
  test(`damage to both a message and its table loses that message, ${hasGaps ? "with" : "without"} gaps`, () => {
    const it = new LargeStream().fill(400);
    if (hasGaps) purge(it, ["d1.>", "d2.>", "d3.>"], 200);
    it.host.run(3000);
    it.store.remove(104);
    const expected = contents(it.store);
    it.restart("stop", () => {
      const prefix = it.damageMessage(100).slice(0, -12);
      for (const path of it.files(".idx"))
        if (path.startsWith(prefix)) it.disk.breakSector(path, 0);
    });
    expected.delete(100);
    deepEqual(contents(it.store), expected);
    it.host.run(3000);
    checkIndex(it.store);
    deepEqual(it.store.lost?.msgs, [100]);
    it.survives("stop");
  });
}

test("while all reads fail, nothing is removed, publishing works and consumers wait", () => {
  const it = new LargeStream().fill(500).restart("stop");
  const { store, host } = it;
  const cursor = new ConsumerCursor(store, ["d3.>" as Latin1]);
  const view = new MessageView();
  it.disk.failsReads = true;
  cursor.seek(100, 0);
  deepEqual([store.remove(7), purge(it, []), put(store, "d3.s0", "")], [false, 0, 501]);
  match(String(host.wait<Error | null>((done) => store.whenRemoved(done))), /input\/output/);
  deepEqual([store.nextSeq(null, 7), store.load(7, view), store.isWaiting], [7, false, true]);
  host.wait((wake) => deepEqual([cursor.peek(view, wake), cursor.isWaiting], [false, true]));
  it.disk.failsReads = false;
  deepEqual([cursor.peek(view, ignore), view.seq, cursor.numPending()], [true, 103, 81]);
  deepEqual([store.messages, store.lost], [501, null]);
  checkIndex(store);
});

test("a stream without index files opens on a full or read-only disk, and gets them later", () => {
  for (const fault of [{ capacity: 0 }, { isReadOnly: true }]) {
    const it = new LargeStream().fill(500);
    it.survives("stop", () => {
      for (const path of [...it.files(".idx"), ...it.files("index")]) it.disk.remove(path, ignore);
      Object.assign(it.disk, fault);
    });
    it.host.run(5000);
    Object.assign(it.disk, { capacity: Infinity, isReadOnly: false });
    it.fill(1).host.run(20_000);
    ok(it.survives("kill") < 3 * SEGMENT_BYTES);
  }
});

test("erasing a subject's only message removes its name from the checkpoint, also across a kill", () => {
  for (const isKilled of [false, true]) {
    const it = new LargeStream().fill(100);
    const seq = put(it.store, "secret.name", "");
    equal(it.fill(500).holders("secret").length, 2);
    it.store.remove(seq, true);
    if (isKilled) it.restart("kill");
    it.host.run(3000);
    deepEqual(it.holders("secret"), []);
  }
});

test("a checkpoint appears only after its log and its tables are synced", () => {
  const it = new LargeStream();
  for (let i = 0; i < 500; i++) put(it.store, `s.${i % 7}`, "x".repeat(100));
  it.host.run(2500);
  deepEqual(it.disk.unsyncedAtCheckpoints, [[]]);
  const read = it.survives("kill", () => it.disk.powerOff());
  ok(read < 3 * SEGMENT_BYTES, `${read} bytes`);
  deepEqual(it.host.lines, []);
});

/** Each of 3,000 subjects has one message, whose sequence is in its name. */
function manySubjects(cipher: Cipher | null = null): LargeStream {
  const it = new LargeStream();
  it.cipher = cipher;
  it.restart("stop");
  for (let seq = 1; seq <= 3000; seq++) put(it.store, `key.<${seq}>`, "");
  return it.restart("stop");
}

test("erasing a subject changes one block of the checkpoint, which the next start uses", () => {
  const it = manySubjects();
  const erase = (seq: number): void => {
    equal(it.holders(`<${seq}>`).length, 2);
    it.disk.bytesWritten = it.disk.unsyncedAtCheckpoints.length = 0;
    it.store.remove(seq, true);
    it.host.run(3000);
    deepEqual([it.holders(`<${seq}>`), it.disk.unsyncedAtCheckpoints], [[], [[]]]);
    ok(it.disk.bytesWritten < 2000, `${it.disk.bytesWritten} bytes`);
  };
  [1, 1500, 3000].forEach(erase);
  it.restart("kill");
  equal(it.disk.pathsRead.has(it.files(".log")[5] ?? ""), false);
  checkIndex(it.store);

  // This name is in a checkpoint that the running server has written.
  const seq = put(it.store, "key.<3001>", "");
  for (let i = 0; i < 500; i++) put(it.store, "large", "x".repeat(4000));
  it.host.run(5000);
  erase(seq);
});

test("a power cut does not bring an erased name back", () => {
  const it = manySubjects();
  for (const seq of [1, 1000, 2000, 3000]) {
    it.store.remove(seq, true);
    it.host.run(3000);
    it.restart("kill", () => {
      it.disk.powerOff();
      deepEqual(it.holders(`<${seq}>`), []);
    });
  }
});

test("a subject that has a message again keeps its name in the checkpoint", () => {
  const it = manySubjects();
  it.store.remove(1500, true);
  put(it.store, "key.<1500>", "again");
  it.host.run(3000);
  ok(it.bytesOf(it.files("index")[0] ?? "").includes("key.<1500>"));
  it.survives("kill");
});

test("a torn block of the checkpoint costs a scan and no message", () => {
  const it = manySubjects();
  const [path = ""] = it.files("index");
  const at = it.bytesOf(path).indexOf("key.<1500>");
  it.store.remove(1500, true);
  it.host.run(3000);
  it.survives("kill", () => it.disk.flipBit(path, at));
  ok(it.disk.pathsRead.has(it.files(".log")[5] ?? ""));
});

test("an erased name also leaves an encrypted checkpoint", () => {
  const encryption = nodeEncryption({ key: "secret" });
  const cipher = encryption.openKey(encryption.createKey())?.cipher;
  ok(cipher);
  const it = manySubjects(cipher);
  it.store.remove(1500, true);
  it.host.run(5000);
  const opened = mock.method(cipher, "open");
  it.restart("kill");
  const blocks = opened.mock.calls.filter((call) => call.arguments[0] === "index");
  const text = blocks.map(({ result }) => Buffer.from(result ?? []).toString("latin1")).join("");
  deepEqual([text.includes("<1500>"), text.includes("<1501>")], [false, true]);
  equal(it.disk.pathsRead.has(it.files(".log")[5] ?? ""), false);
  checkIndex(it.store);
});

test("a name is erased although the subject has had another id, and may be used again", () => {
  const it = new LargeStream().fill(100);
  const first = ["secret.name", "other"].map((subject) => put(it.store, subject, ""));
  it.fill(500).restart("stop");
  for (const seq of first) it.store.remove(seq);
  put(it.store, "takes.the.id", "");
  it.store.remove(put(it.store, "secret.name", ""), true);
  it.host.run(3000);
  equal(it.bytesOf(it.files("index")[0] ?? "").includes("secret"), false);
  put(it.store, "secret.name", "again");
  it.survives("kill");
  it.survives("stop");
});

test("a subject whose name is erased stays empty if its removals or its table are damaged", () => {
  for (const damaged of ["removals", "table"]) {
    const it = new LargeStream().fill(100);
    const [older = 0, newer = 0] = [1, 2].map(() => put(it.store, "secret.name", ""));
    it.fill(500).restart("stop");
    const log = it.files(".log").at(-1) ?? "";
    const end = it.disk.size(log);
    it.store.remove(older);
    it.host.run(10);
    it.store.remove(newer, true);
    it.host.run(3000);
    const prefix = it.holders("secret")[0]?.slice(0, -12) ?? "";
    const table = it.files(".idx").find((path) => path.startsWith(prefix)) ?? "";
    const expected = contents(it.store);
    it.restart("kill", () =>
      damaged === "table" ? it.disk.breakSector(table, 0) : it.disk.flipBit(log, end + 21),
    );
    it.host.run(3000);
    deepEqual(contents(it.store), expected);
    checkIndex(it.store);
    it.survives("stop");
  }
});

test("a key that is added later encrypts the checkpoint and the tables", () => {
  const it = new LargeStream().fill(500);
  // Each row has the record's length.
  const row = String.fromCharCode(119, 0, 0, 0);
  const plainTables = (): string[] => it.holders(row).filter((path) => path.endsWith(".idx"));
  ok(plainTables().length > 10);
  const encryption = nodeEncryption({ key: "secret" });
  it.cipher = encryption.openKey(encryption.createKey())?.cipher ?? null;
  it.restart("stop").host.run(5000);
  ok(it.survives("stop") < 3 * SEGMENT_BYTES);
  deepEqual([it.holders("d3.s1"), plainTables()], [[], []]);
});

test("a rare subject is counted by its links, and exactly while its messages are removed", () => {
  const it = new LargeStream();
  const rare: number[] = [];
  for (let i = 0; i < 40; i++) {
    rare.push(put(it.store, "rare", ""));
    // The count then begins far from the stream's start.
    it.store.skipTo(100_000);
    for (let k = 0; k < 1000; k++) put(it.store, "s", "");
  }
  it.restart("stop").disk.readDelay = 1;
  const pending = it.store.countFrom(it.store.filter(["rare" as Latin1]), 100_000);
  it.store.listener = { removed: (seq, subject) => pending.removed(seq, subject) };
  while (!pending.advance(it.store.lastSeq))
    for (const at of [-1, 1]) it.store.remove(rare.splice(at, 1)[0] ?? 0);
  ok(rare.length < 38);
  equal(pending.count, rare.length - 1);
  ok(it.disk.pathsRead.size < 50, `${it.disk.pathsRead.size} files`);
});

test("a mirror rewinds before or after the checkpoint, and scans only in the first case", () => {
  for (const seq of [300, 510]) {
    const it = new LargeStream().fill(500).restart("stop").fill(80).restart("kill");
    it.store.rewind(seq);
    deepEqual(
      [it.store.messages, it.disk.pathsRead.has(it.files(".log")[0] ?? "")],
      [seq, seq < 500],
    );
    equal(it.fill(300).store.messages, seq + 300);
    it.survives("kill");
  }
});
