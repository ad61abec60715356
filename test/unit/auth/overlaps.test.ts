/** Which subjects of a token lie within one another: the quick way finds what comparing all pairs does. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { overlapsOf } from "../../../src/auth/claims/subject-overlaps.ts";
import { effort } from "../../../src/core/contract/effort.ts";
import { isTextSubset } from "../../../src/core/subject/subject.ts";
import * as fc from "../../support/properties.ts";

const token = fc.constantFrom("a", "b", "é", "*", ">", "a*");
const short = fc.array(token, { minLength: 1, maxLength: 3 }).map((tokens) => tokens.join("."));
/** The index reads only the first 16 tokens. */
const subject = fc.oneof(
  short,
  short.map((end) => "a.".repeat(15) + end),
);

test("the first narrower and wider subjects are those that a comparison of all pairs finds", () => {
  const property = fc.property(fc.array(subject, { maxLength: 40, size: "max" }), (subjects) => {
    const first = (at: number, holds: (other: string) => boolean): number => {
      const found = subjects.findIndex((other, i) => i !== at && holds(other));
      return found < 0 ? Infinity : found;
    };
    const expected = subjects.map((one, at) => ({
      narrower: first(at, (other) => isTextSubset(other, one)),
      wider: first(at, (other) => isTextSubset(one, other)),
    }));
    deepEqual(overlapsOf(subjects), expected);
  });
  fc.assert(property, { numRuns: 500 });
});

test("each subject costs a few steps, also among thousands that repeat or cross", () => {
  const subjects = Array.from({ length: 2000 }, (_, i) => [`a${i}.*`, `*.b${i}`, "c.c.>"]).flat();
  const before = effort.steps;
  const found = overlapsOf(subjects);
  const steps = effort.steps - before;
  ok(steps >= 4000 && steps < 20 * subjects.length, `${steps} steps`);
  deepEqual(
    found.slice(3, 6).map(({ narrower }) => narrower),
    [Infinity, Infinity, 2],
  );
});
