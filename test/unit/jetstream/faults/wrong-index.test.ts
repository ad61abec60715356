/** A derived file with valid checksums and impossible content, as a bug would write it, costs no message. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { xxh32 } from "../../../../src/storage/checksum.ts";
import { readFile, viewOf } from "../../../../src/storage/index.ts";
import { Harness } from "../harness.ts";

const COUNT = 30;
type Edit = (bytes: Uint8Array) => unknown;
const FILLS: Edit[] = [0, 0x41, 0xff].map((byte) => (bytes) => bytes.fill(byte));

/** Edits the first file of the stream that has this ending, and starts the server twice. */
function checkAfter(ending: string, edit: (bytes: Uint8Array, path: string) => void): void {
  const h = new Harness({ segmentBytes: 4096 });
  h.addStream();
  for (let i = 1; i <= COUNT; i++) h.publish(`s.${i % 3}`, "x".repeat(400));
  h.restart();
  // Nothing contradicts a wrong time of the last message.
  const stateOf = () => ({ ...h.state(), last_ts: null });
  const state = stateOf();
  h.clock.wait((done) => h.js.stop(done));
  const paths = h.disk.paths().filter((one) => one.includes("/S-") && one.endsWith(ending));
  const path = paths.sort()[0];
  ok(path !== undefined);
  const bytes = readFile(h.disk, path) as Uint8Array;
  edit(bytes, path);
  h.disk.write(path, 0, bytes, () => {});
  for (const kill of [true, false]) {
    h.restart({ kill });
    deepEqual(stateOf(), state);
    for (let seq = 1; seq <= COUNT; seq++)
      equal(h.api("STREAM.MSG.GET.S", { seq }).message?.subject, `s.${seq % 3}`);
    equal(h.api("STREAM.MSG.GET.S", { last_by_subj: "s.1" }).message?.seq, COUNT - 2);
  }
}

const inBlock = (number: number, edit: Edit) => (bytes: Uint8Array) => {
  const view = viewOf(bytes);
  let at = 16;
  for (let i = 0; i < number; i++) at += 8 + view.getUint32(at, true);
  const block = bytes.subarray(at + 8, at + 8 + view.getUint32(at, true));
  edit(block);
  view.setInt32(at + 4, xxh32(viewOf(block), 0, block.length, at), true);
};

test("a block of the checkpoint that is filled with one byte", () => {
  for (const number of [0, 1, 2, 3])
    for (const fill of FILLS) checkAfter("/index", inBlock(number, fill));
});

test("a subject that the checkpoint marks as erased, although it has its name", () => {
  const mark: Edit = (block) =>
    block.set([2 * "s.1".length + 1], Buffer.from(block).indexOf("s.1") - 1);
  checkAfter("/index", inBlock(3, mark));
});

test("a table's page that is filled with one byte", () => {
  for (const fill of FILLS) {
    checkAfter(".idx", (bytes, path) => {
      const checksum = (end: number) =>
        xxh32(viewOf(bytes), 4, end, Number.parseInt(path.slice(-12, -4), 16) | 0);
      equal(checksum(bytes.length), viewOf(bytes).getInt32(0, true), "the table has one page");
      fill(bytes.subarray(8));
      viewOf(bytes).setInt32(0, checksum(bytes.length), true);
    });
  }
});

test("a mark whose sequence is no whole number", () => {
  for (const seq of [Number.NaN, 1e300, 100.5]) {
    checkAfter("/mark", (bytes) => {
      const view = viewOf(bytes);
      view.setFloat64(0, seq, true);
      view.setInt32(8, xxh32(view, 0, 8, 0), true);
    });
  }
});
