/** Maps that are created with their first entry. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { NO_ENTRIES, withEntry } from "../../../../src/core/index.ts";

test("two owners that start without entries share none", () => {
  const [one, other] = [withEntry(NO_ENTRIES, "a", 1), withEntry(NO_ENTRIES, "b", 2)];
  deepEqual([[...one], [...other], [...NO_ENTRIES]], [[["a", 1]], [["b", 2]], []]);
});

test("later entries go into the same map, also after it was empty again", () => {
  const map = withEntry<string, number>(NO_ENTRIES, "a", 1);
  map.clear();
  equal(withEntry(map, "b", 2), map);
  deepEqual([...map], [["b", 2]]);
});
