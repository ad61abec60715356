/** Copies by words, whose last step overlaps the one before. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { ByteWriter, Copier } from "../../../src/storage/index.ts";

test("a range of any length is copied, and its neighbours stay unchanged", () => {
  const source = Uint8Array.from({ length: 310 }, (_, i) => 1 + (i % 251));
  const copier = new Copier();
  for (let length = 0; length <= 300; length++) {
    const target = new ByteWriter().put(new Uint8Array(320));
    const expected = new Uint8Array(320);
    expected.set(source.subarray(3, 3 + length), 5);
    equal(copier.copy(source, 3, 3 + length, target, 5), 5 + length);
    deepEqual(target.written(), expected);
  }
});
