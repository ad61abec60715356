/** The index files of nats-server 2.9's blocks. `interop/takeover` reads those of the real server. */
import { deepEqual, doesNotMatch, equal, match } from "node:assert/strict";
import { test } from "node:test";
import { withFolder } from "./folder.ts";
import { RECORDED } from "./recorded.ts";

const MESSAGES = "streams/LOG/msgs";
/** The recorded stream LOG has the sequences 1 to 70, in two blocks. */
const LAST_SEQ = 70;
const REMOVED = [1, 2, 3, 7];
const CREATED = Date.parse(
  JSON.parse(atob(RECORDED.files["$G/streams/LOG/meta.inf"] ?? "")).Created,
);
const HOUR = 3_600_000;

const varint = (n: bigint): number[] =>
  n < 128n ? [Number(n)] : [Number(n % 128n) + 128, ...varint(n / 128n)];

/** Every sequence here fits in one byte. The first time and the checksum are 0. */
function blockIndex(
  first: number,
  last: number,
  gaps: readonly number[] = [],
  lastTime = 0,
): Uint8Array {
  const count = last - first + 1 - gaps.length;
  const head = [
    22,
    1,
    count,
    0,
    first,
    0,
    last,
    ...varint(BigInt(lastTime) * 2_000_000n),
    gaps.length,
  ];
  return Uint8Array.from([...head, ...new Uint8Array(8), ...gaps.map((seq) => seq - first)]);
}

/** Starting before `addIndex` gives the copy of Frond 0.7, which did not read the indexes. */
function oldStore() {
  const folder = withFolder((files) => files.delete(`$G/${MESSAGES}/index.db`));
  const { h } = folder;
  const addIndex = (block = 1, bytes = blockIndex(4, 10, [7])): void =>
    h.disk.write(`A/${MESSAGES}/${block}.idx`, 0, bytes, () => {});
  // When the files were written, counted from the stream's creation. `original`: nats-server's other files.
  const dates = { firstIndex: HOUR, secondIndex: HOUR, original: 0, frond: 2 * HOUR };
  const dateOf = (path: string): number => {
    if (!path.startsWith("A")) return dates.frond;
    if (path.endsWith("1.idx")) return dates.firstIndex;
    return path.endsWith("2.idx") ? dates.secondIndex : dates.original;
  };
  const times = (path: string) => ({
    modified: CREATED + dateOf(path),
    created: CREATED + dateOf(path),
  });
  Object.assign(h.disk, { times });
  return { ...folder, addIndex, dates };
}

function importedEarlier() {
  const store = oldStore();
  store.start();
  const copied = store.h.seqs("LOG");
  store.addIndex();
  return { ...store, copied, live: copied.filter((seq) => !REMOVED.includes(seq)) };
}

test("an import leaves out what the index has removed, and keeps the index's last sequence", () => {
  const { h, start, addIndex } = oldStore();
  addIndex();
  addIndex(2, blockIndex(81, 80));
  start();
  deepEqual(h.seqs("LOG").slice(0, 4), [4, 5, 6, 8]);
  equal(h.publish("log.new").seq, 81);
});

test("an earlier copy loses only the revived messages, and only once", () => {
  const { h, start, addIndex, copied, live } = importedEarlier();
  h.publish("log.new");
  match(start(), new RegExp(`Removed ${copied.length - live.length} messages from .*LOG`));
  deepEqual(h.seqs("LOG"), [...live, LAST_SEQ + 1]);
  addIndex(1, blockIndex(9, 10));
  start();
  deepEqual(h.seqs("LOG"), [...live, LAST_SEQ + 1]);
});

test("new messages stay, although they have the sequences of removed ones", () => {
  const { h, start, addIndex } = oldStore();
  const block = `A/${MESSAGES}/1.blk`;
  h.disk.truncate(`A/${MESSAGES}/2.blk`, 0);
  h.disk.rename(block, `${block}.hidden`);
  start();
  h.disk.rename(`${block}.hidden`, block);
  for (let i = 0; i < 3; i++) h.publish("log.new");
  addIndex();
  start();
  deepEqual([h.seqs("LOG"), h.publish("log.new").seq], [[1, 2, 3], 11]);
});

test("a stream that was created again is left alone", () => {
  const { h, start } = importedEarlier();
  h.api("STREAM.DELETE.LOG");
  h.addStream({ name: "LOG", subjects: ["log.*"] });
  h.publish("log.new");
  start();
  deepEqual([h.seqs("LOG"), h.publish("log.new").seq], [[1], 2]);
});

test("a full disk delays the correction, but not the start", () => {
  const { h, start, live } = importedEarlier();
  h.disk.capacity = h.disk.usedBytes;
  const log = start();
  doesNotMatch(log, /^refused/);
  match(log, /warn: .*LOG.*no space left on device/);
  h.disk.capacity = Infinity;
  start();
  deepEqual(h.seqs("LOG"), live);
});

test("the correction reads only the blocks that have revived messages", (t) => {
  const { h, start, addIndex } = importedEarlier();
  addIndex(2, blockIndex(11, LAST_SEQ));
  const { mock } = t.mock.method(h.disk, "read");
  start();
  const blocks = mock.calls
    .map((call) => call.arguments[0])
    .filter((path) => path.endsWith(".blk"));
  deepEqual([...new Set(blocks)], [`A/${MESSAGES}/1.blk`]);
});

const UNPROVEN = {
  "nats-server has run since the import": { firstIndex: 3 * HOUR },
  "nats-server has run with a clock that was not set": { firstIndex: -CREATED },
  "the index is as old as the import": { firstIndex: 2 * HOUR },
  "a quick copy has replaced the files' times": { original: HOUR, frond: HOUR + 4 },
  "a slow copy has replaced the files' times": { original: HOUR - 9000, frond: HOUR + 2000 },
};

for (const [name, changed] of Object.entries(UNPROVEN)) {
  test(`an earlier copy keeps all messages if ${name}`, () => {
    const { h, start, dates, copied, live } = importedEarlier();
    const usual = { ...dates };
    Object.assign(dates, changed);
    match(start(), new RegExp(`warn: +Kept ${copied.length - live.length} messages in .*LOG`));
    // The decision is final, whatever happens to the files later.
    Object.assign(dates, usual);
    start();
    deepEqual(h.seqs("LOG"), copied);
  });
}

test("folders that were copied before the import still correct it", () => {
  const { h, start, dates, live } = importedEarlier();
  dates.original = HOUR - 9000;
  start();
  deepEqual(h.seqs("LOG"), live);
});

test("an untouched block is corrected although nats-server has changed another", () => {
  const { h, start, addIndex, dates, live } = importedEarlier();
  addIndex(2, blockIndex(LAST_SEQ + 1, LAST_SEQ));
  dates.secondIndex = 3 * HOUR;
  match(start(), /Kept \d+ messages/);
  deepEqual(h.seqs("LOG"), live);
});

test("an index that seems older than its last message removes nothing", () => {
  const { h, start, addIndex, copied } = importedEarlier();
  addIndex(1, blockIndex(4, 10, [7], CREATED + 1.5 * HOUR));
  match(start(), /Kept \d+ messages/);
  deepEqual(h.seqs("LOG"), copied);
});

for (const [order, stored, expected] of [
  ["before", HOUR / 2, /Kept \d+ messages/],
  ["after", 3 * HOUR, /Removed \d+ messages/],
] as const) {
  test(`Frond's own message from ${order} the receipt's time decides whether that time counts`, () => {
    const { h, start, addIndex } = importedEarlier();
    addIndex(2, blockIndex(1, LAST_SEQ));
    h.restart({ downFor: CREATED + stored - h.date });
    h.publish("log.new");
    match(start(), expected);
    equal(h.seqs("LOG").includes(7), order === "before");
  });
}
