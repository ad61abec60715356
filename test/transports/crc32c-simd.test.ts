/** The SIMD checksum gives the same results as the tables, with and without WebAssembly. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { crc32c } from "../../src/core/bytes/crc32c.ts";
import { fastCrc32c } from "../../src/transports/node/crc32c-simd.ts";

test("the SIMD checksum equals the table checksum for any range and seed", () => {
  const bytes = createHash("shake128", { outputLength: 300_000 }).update("frond").digest();
  const edges = [6688, 19_728, 36_112, 262_144];
  const lengths = edges.flatMap((edge) => Array.from({ length: 40 }, (_, i) => edge - 20 + i));
  let seed = 0;
  for (const length of lengths) {
    const start = length % 7;
    const expected = crc32c(bytes, start, start + length, seed);
    assert.equal(fastCrc32c(bytes, start, start + length, seed), expected, `${length} bytes`);
    seed = expected;
  }
});

test("the checksum works in a Node without WebAssembly", () => {
  const module = new URL("../../src/transports/node/crc32c-simd.js", import.meta.url);
  const script = `import("${module.href}").then((m) =>
    console.log(m.fastCrc32c(Buffer.alloc(50_000, "frond"), 0, 50_000, 0)))`;
  const printed = execFileSync(process.execPath, ["--jitless", "-e", script], { stdio: "pipe" });
  assert.equal(Number(printed), crc32c(Buffer.alloc(50_000, "frond"), 0, 50_000, 0));
});
