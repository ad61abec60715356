/** Sums by key against a map. */
import assert from "node:assert/strict";
import test from "node:test";
import { KeyedSums } from "../../../../src/core/model/keyed-sums.ts";
import * as fc from "../../../support/properties.ts";

test("keyed sums behave like a Map that deletes entries at 0", () => {
  const step = fc.record({
    key: fc.constantFrom("a", "b", "c"),
    delta: fc.integer({ min: -2, max: 2 }),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const [sums, plain] = [new KeyedSums<string>(), new Map<string, number>()];
      for (const { key, delta } of steps) {
        sums.add(key, delta);
        const sum = (plain.get(key) ?? 0) + delta;
        if (sum > 0) plain.set(key, sum);
        else plain.delete(key);
        for (const one of ["a", "b", "c"]) assert.equal(sums.of(one), plain.get(one) ?? 0);
        assert.deepEqual(new Map(sums), plain);
        assert.equal(sums.isEmpty, plain.size === 0);
      }
    }),
  );
});
