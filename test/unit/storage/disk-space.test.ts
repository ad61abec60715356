/** Free space on file systems whose transfer size is not their block size. */
import { deepEqual } from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { diskSpace } from "../../../src/storage/node/index.ts";

const COUNTS = { blocks: 1000, bfree: 300, bavail: 200 };
const SPACE = { free: 200 * 4096, reserved: 100 * 4096, size: 1000 * 4096 };

test("space is counted in blocks of frsize, as virtiofs needs", (t) => {
  t.mock.method(fs, "statfsSync", () => ({ ...COUNTS, bsize: 1 << 20, frsize: 4096 }));
  deepEqual(diskSpace("."), SPACE);
});

test("a runtime without frsize counts in bsize", (t) => {
  t.mock.method(fs, "statfsSync", () => ({ ...COUNTS, bsize: 4096 }));
  deepEqual(diskSpace("."), SPACE);
});
