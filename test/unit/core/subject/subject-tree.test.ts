/** The tree of literal subjects, compared with a list. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isTextSubset, SubjectTree } from "../../../../src/core/index.ts";
import { Random } from "../../../../src/testing/index.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

const TOKENS = ["a", "ab", "b", "a*"];

test("a search finds every lasting match once, while other subjects come and go", () => {
  const random = new Random(FIRST_SEED);
  const subjectOf = (tokens: string[]): string =>
    Array.from({ length: 1 + random.below(4) }, () => random.pick(tokens)).join(".");
  const tree = new SubjectTree<{ subject: string }>();
  const model = new Map<string, { subject: string }>();
  for (let round = 0; round < 3000; round++) {
    const pattern = subjectOf([...TOKENS, "*", "*"]) + random.pick(["", ".>"]);
    const missing = new Set([...model.keys()].filter((one) => isTextSubset(one, pattern)));
    const seen = new Set<object>();
    const change = (): void => {
      const value = { subject: subjectOf(TOKENS) };
      assert.equal(tree.get(value.subject), model.get(value.subject));
      if (random.below(3) === 0) return void (tree.set(value), model.set(value.subject, value));
      for (const table of [tree, model, missing]) table.delete(value.subject);
    };
    change();
    for (const value of tree.match(pattern)) {
      if (value !== null) {
        assert.ok(isTextSubset(value.subject, pattern) && !seen.has(value));
        assert.equal(value, model.get(value.subject));
        seen.add(value);
        missing.delete(value.subject);
      }
      change();
    }
    assert.deepEqual([...missing], [], pattern);
  }
});

test("the number of nodes does not grow with the number of tokens", () => {
  const tree = new SubjectTree<{ subject: string }>();
  const deep = ".a".repeat(15_000);
  for (let i = 0; i < 20; i++) tree.set({ subject: `${i % 5}${deep}.${i}${deep}` });
  assert.equal([...tree.match(">")].length, 5 + 20);
});
