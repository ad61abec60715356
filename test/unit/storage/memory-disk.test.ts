/** The disk of memory streams. */
import { equal, ifError, ok } from "node:assert/strict";
import { test } from "node:test";
import { MemoryDisk } from "../../../src/storage/index.ts";

const SIZE = 200_000;

test("files that reuse the pages of a removed file have only their own bytes", () => {
  const disk = new MemoryDisk();
  const filled = (byte: number): Uint8Array => new Uint8Array(SIZE).fill(byte);
  disk.write("kept", 0, filled(1), ifError);
  disk.write("removed", 0, filled(2), ifError);
  disk.remove("removed", ifError);
  disk.write("sparse", SIZE - 1, Uint8Array.of(0), ifError);
  disk.write("new", 0, filled(3), ifError);
  for (const [path, byte] of Object.entries({ kept: 1, sparse: 0, new: 3 })) {
    const content = filled(9);
    equal(disk.read(path, 0, content), SIZE);
    ok(Buffer.from(content).equals(filled(byte)), path);
  }
});
