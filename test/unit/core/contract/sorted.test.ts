/** Sorting in steps. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { finish, sorted } from "../../../../src/core/contract/task.ts";

const itemsOf = (length: number) =>
  Array.from({ length }, (_, at) => ({ at, key: (at * 7919) % 101 }));

test("a list of any length is sorted stably, and the input stays as it was", () => {
  for (const length of [0, 1, 255, 256, 257, 512, 513, 769, 1024, 5000]) {
    const items = itemsOf(length);
    const result = finish(sorted(items, (a, b) => a.key - b.key));
    deepEqual(items, itemsOf(length));
    deepEqual(
      result,
      items.toSorted((a, b) => a.key - b.key),
    );
  }
});

test("the comparisons of one step do not grow with the list", () => {
  let comparisons = 0;
  const task = sorted(itemsOf(50_000), (a, b) => (comparisons++, a.key - b.key));
  for (let isDone = false; !isDone; comparisons = 0) {
    isDone = task.next().done === true;
    ok(comparisons <= 2048, `${comparisons} comparisons in one step`);
  }
});
