/** The index files of nats-server 2.9's blocks. `interop/takeover` reads those of the real server. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { withFolder } from "./folder.ts";

const MESSAGES = "streams/LOG/msgs";

/** Every sequence here fits in one byte. The times and the checksum are 0. */
function blockIndex(first: number, last: number, gaps: readonly number[] = []): Uint8Array {
  const count = last - first + 1 - gaps.length;
  const head = [22, 1, count, 0, first, 0, last, 0, gaps.length];
  return Uint8Array.from([...head, ...new Uint8Array(8), ...gaps.map((seq) => seq - first)]);
}

/** The recorded stream LOG has the sequences 1 to 70, in two blocks. */
function oldStore() {
  const folder = withFolder((files) => files.delete(`$G/${MESSAGES}/index.db`));
  const { h } = folder;
  const addIndex = (block = 1, bytes = blockIndex(4, 10, [7])): void =>
    h.disk.write(`A/${MESSAGES}/${block}.idx`, 0, bytes, () => {});
  return { ...folder, addIndex };
}

test("an import leaves out what the index has removed, and keeps the index's last sequence", () => {
  const { h, start, addIndex } = oldStore();
  addIndex();
  addIndex(2, blockIndex(81, 80));
  start();
  deepEqual(h.seqs("LOG").slice(0, 4), [4, 5, 6, 8]);
  equal(h.publish("log.new").seq, 81);
});

test("an index that changes after the import removes nothing from the copy", () => {
  const { h, start, addIndex } = oldStore();
  start();
  const copied = h.seqs("LOG");
  addIndex();
  start();
  deepEqual(h.seqs("LOG"), copied);
});
