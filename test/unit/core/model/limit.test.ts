import assert from "node:assert/strict";
import { test } from "node:test";
import { isBeyond, leastOf, NO_LIMIT } from "../../../../src/core/model/account/limit.ts";

test("-1 means unlimited, and lower values allow nothing", () => {
  assert.deepEqual(
    [NO_LIMIT, 0, 5, -7].map((limit) => isBeyond(limit, 1)),
    [false, true, false, true],
  );
  assert.ok(isBeyond(-7, 0));
});

test("the least of several limits holds, also if it is below -1", () => {
  assert.equal(leastOf(NO_LIMIT, 5, 3), 3);
  assert.equal(leastOf(100, -7, NO_LIMIT), -7);
  assert.equal(leastOf(NO_LIMIT, NO_LIMIT), NO_LIMIT);
});
