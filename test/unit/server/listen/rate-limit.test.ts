import assert from "node:assert/strict";
import { test } from "node:test";
import { RateLimit } from "../../../../src/server/listen/rate-limit.ts";

test("a limit of two lets in two a second, and no more", (t) => {
  const limit = new RateLimit(2, () => {});
  t.after(() => limit.close());
  const moments = [5000, 5001, 5002, 5999, 6001, 6002, 6003];
  const admitted = moments.filter((now) => limit.allow(now));
  assert.deepEqual(admitted, [5000, 5001, 6001, 6002]);
});
