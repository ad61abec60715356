import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AnnouncedWeights,
  maskOf,
  slotsOf,
  weightOf,
  withoutAll,
  withWeight,
} from "../../../../src/core/model/interest/announced-weights.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

test("each link keeps its last announced weight, and withdrawn weights are released", () => {
  const random = new Random(FIRST_SEED);
  const slots = [0, 1, 29, 30, 31, 32, 59, 60, 999];
  const plain = new Map<number, number>();
  let list: AnnouncedWeights | null = null;
  for (let i = 0; i < 3000; i++) {
    const [slot, weight] = [random.pick(slots), random.below(5)];
    plain.set(slot, weight);
    list = withWeight(list, slot, weight);
    for (const one of slots) assert.equal(weightOf(list, one), plain.get(one) ?? 0);
  }
  for (const slot of slots) list = withWeight(list, slot, 0);
  assert.equal(list, null);
});

test("a thousand links with the same announced weight use one bit each", () => {
  let list: AnnouncedWeights | null = null;
  for (const weight of [1, 2])
    for (let slot = 0; slot < 1000; slot++) list = withWeight(list, slot, weight);
  assert.deepEqual([list?.bits.length, list?.next], [34, null]);
});

test("a key that one link of a large fleet knows takes one word", () => {
  const list = withWeight(null, 9000, 1);
  assert.deepEqual([list?.bits.length, slotsOf(list)], [1, [9000]]);
  assert.deepEqual(slotsOf(withoutAll(list, maskOf([0, 8999]))), [9000]);
  assert.equal(withoutAll(list, maskOf([0, 9000])), null);
  assert.deepEqual(slotsOf(withWeight(withWeight(null, 9000, 1), 40, 1)), [40, 9000]);
});
