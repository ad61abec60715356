/** Which subjects of a token lie within one another: the quick way finds what comparing all pairs does. */
import { equal } from "node:assert/strict";
import { Patterns } from "../../../src/auth/claims/subject-overlaps.ts";
import { isTextSubset } from "../../../src/core/subject/subject.ts";
import { slowTest } from "../../support/slow.ts";

const TOKENS = ["a", "b", "é", "*", ">", "a*"];

/** All patterns of up to three of these tokens. */
function patterns(length = 3): string[] {
  if (length === 1) return TOKENS;
  const shorter = patterns(length - 1);
  return [...shorter, ...TOKENS.flatMap((token) => shorter.map((rest) => `${token}.${rest}`))];
}

slowTest("a pattern is found to overlap another one exactly if one covers the other", () => {
  const all = [...new Set(patterns())];
  for (const one of all) {
    for (const other of all.slice(0, 60)) {
      const both = new Patterns();
      const first = both.add(one);
      equal(both.overlapping(first), undefined);
      const second = both.add(other);
      const covers = isTextSubset(other, one);
      equal(both.within(first), covers ? second : undefined, `${one} covers ${other}`);
      const overlaps = covers || isTextSubset(one, other);
      equal(both.overlapping(first), overlaps ? second : undefined, `${one} and ${other}`);
    }
  }
});
