/** The search of the pages' tables takes the patterns that `frond fleet request` takes. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { matchesName } from "../../../src/core/index.ts";
import { hasWords } from "../../../src/monitoring/dashboard/paging.ts";

test("a word with a star matches a whole name, or the same text", () => {
  const rows = ["pump-1 acme online", "old-pump-2 acme online", "pump-3 offline", "c orders.*.new"];
  const found = (...words: string[]) => rows.filter((row) => hasWords(row, words));
  deepEqual(found("pump-*"), [rows[0], rows[2]]);
  deepEqual(found("pump-*", "online"), [rows[0]]);
  deepEqual(found(".*."), [rows[3]]);
});

test("the parts of a pattern match in order, and do not overlap", () => {
  for (const [pattern, name, expected] of [
    ["*", "", true],
    ["a**c", "ac", true],
    ["*p-3*0", "pump-30", true],
    ["ab*ba", "aba", false],
    ["*b*a*", "ab", false],
    ["*ab*b", "ab", false],
    ["a.*", "ab", false],
    ["a", "ab", false],
    [`${"*a".repeat(40)}*b`, "a".repeat(200), false],
  ] as const)
    equal(matchesName(pattern, name), expected, pattern);
});
