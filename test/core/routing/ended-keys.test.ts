/** Which requests that are over a server still knows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EndedKeys } from "../../../src/core/routing/ended-keys.ts";
import { Random } from "../../../src/testing/random.ts";

test("all of the last 16,384 keys are known, and none before them", () => {
  const random = new Random(1);
  const keys = Array.from({ length: 50_000 }, (_, i) => i * 2 ** 32 + random.below(2 ** 30));
  const ended = new EndedKeys();
  for (const key of keys) ended.add(key);
  assert.deepEqual(
    keys.filter((key) => ended.takes(key)),
    keys.slice(-16_384),
  );
});
