/** What keeps connections by number: a Map to who uses it, but nothing that left is kept in memory by it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { IdMap } from "../../../../src/core/index.ts";
import { slowTest } from "../../../support/slow.ts";
import * as fc from "../../../support/properties.ts";

test("a registry behaves like a Map under insertions and deletions", () => {
  const step = fc.record({ add: fc.boolean(), id: fc.integer({ min: 1, max: 300 }) });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 2000 }), (steps) => {
      const [registry, map] = [new IdMap<{ at: number }>(), new Map<number, { at: number }>()];
      for (const [at, { add, id }] of steps.entries()) {
        if (add) {
          registry.set(id, { at });
          map.set(id, { at });
        } else assert.equal(registry.delete(id), map.delete(id));
        assert.equal(registry.size, map.size);
        assert.deepEqual(registry.get(id), map.get(id));
      }
      assert.deepEqual([...registry], [...map.values()]);
    }),
  );
});

test("iteration skips entries that are deleted during it", () => {
  const registry = new IdMap<{ id: number }>();
  for (let id = 1; id <= 100; id++) registry.set(id, { id });
  const seen: number[] = [];
  for (const { id } of registry) {
    seen.push(id);
    registry.delete(id + 1);
    for (let next = 0; next < 50; next++) registry.set(id * 1000 + next, { id: 0 });
    if (seen.length === 50) break;
  }
  assert.deepEqual(
    seen,
    [...Array(50).keys()].map((i) => 2 * i + 1),
  );
});

slowTest("deleted entries are freed by the next minor garbage collection", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (how?: { type: "minor" }) => void;
  const registry = new IdMap<number[]>();
  const visit = (id: number): void => {
    registry.set(
      id,
      Array.from({ length: 1000 }, () => id),
    );
    registry.delete(id - 8);
  };
  for (let id = 1; id < 100; id++) visit(id);
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let id = 100; id < 5000; id++) visit(id);
  for (let i = 0; i < 3; i++) collect({ type: "minor" });
  const grown = process.memoryUsage().heapUsed - before;
  assert.ok(grown < 8e6, `${grown} bytes of 40 MB are still there`);
});
