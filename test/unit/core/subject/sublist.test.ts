/** The trie of subscriptions against a matcher of ten lines, under random insertion and removal. */
import assert from "node:assert/strict";
import test from "node:test";
import {
  collide,
  hasWildcard,
  isSubset,
  isValidLiteral,
  isValidSubject,
  type Latin1,
  Sublist,
  utf8ToLatin1,
} from "../../../../src/core/index.ts";
import { areTokensWithin } from "../../../../src/core/subject/subject.ts";
import * as fc from "../../../support/properties.ts";

/** The rules of matching, as the protocol's text gives them. */
function matchesNaively(pattern: string, subject: string): boolean {
  const p = pattern.split(".");
  const s = subject.split(".");
  if (s.includes("")) return false;
  for (const [i, token] of p.entries()) {
    if (token === ">") return s.length > i;
    if (s[i] === undefined || (token !== "*" && token !== s[i])) return false;
  }
  return p.length === s.length;
}

const token = fc.constantFrom("a", "b", "c", "*x", "a>", "é");
const subject = fc.array(token, { minLength: 1, maxLength: 4 }).map((tokens) => tokens.join("."));
const pattern = fc
  .tuple(fc.array(fc.oneof(token, fc.constant("*")), { minLength: 0, maxLength: 4 }), fc.boolean())
  .map(([tokens, full]) => (full || tokens.length === 0 ? [...tokens, ">"] : tokens).join("."));

test("a sublist agrees with a naive matcher under insertions and removals", () => {
  const step = fc.record({
    pattern,
    remove: fc.boolean(),
    probe: fc.oneof(subject, fc.constant("a..b")),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const list = new Sublist<number>();
      const live: { pattern: string; value: number }[] = [];
      for (const [value, { pattern, remove, probe }] of steps.entries()) {
        const old = remove ? live.findIndex((one) => one.pattern === pattern) : -1;
        if (old >= 0) {
          const [gone] = live.splice(old, 1);
          assert.equal(list.remove(utf8ToLatin1(pattern), gone?.value ?? -1), true);
        } else {
          assert.equal(list.remove(utf8ToLatin1(pattern), -1), false);
          list.insert(utf8ToLatin1(pattern), value);
          live.push({ pattern, value });
        }
        const want = live
          .filter((one) => matchesNaively(one.pattern, probe))
          .map((one) => one.value);
        assert.deepEqual(list.match(utf8ToLatin1(probe), []).sort(compare), want.sort(compare));
        assert.equal(list.count, live.length);
        assert.deepEqual([...list].sort(compare), live.map((one) => one.value).sort(compare));
      }
      for (const one of live) list.remove(utf8ToLatin1(one.pattern), one.value);
      assert.equal(list.count, 0);
      assert.deepEqual([...list], []);
    }),
    { numRuns: 400 },
  );
});

test("values of one subject keep their order, however many there are and whichever leave first", () => {
  const list = new Sublist<number>();
  const all = Array.from({ length: 100 }, (_, i) => i);
  for (const value of all) list.insert(utf8ToLatin1("a.b"), value);
  assert.deepEqual(list.match(utf8ToLatin1("a.b"), []), all);
  for (const value of all.filter((one) => one % 2 === 1).toReversed())
    list.remove(utf8ToLatin1("a.b"), value);
  assert.deepEqual(
    list.match(utf8ToLatin1("a.b"), []),
    all.filter((one) => one % 2 === 0),
  );
  list.purge((value) => value > 10);
  assert.deepEqual([...list], [0, 2, 4, 6, 8, 10]);
  assert.equal(list.count, 6);
});

test("a match result's stamp changes exactly when the result does", () => {
  for (const pattern of ["a.b", "a.*"]) {
    const list = new Sublist<number>();
    const seen = new Set<number>();
    const isNew = (): boolean => {
      const stamps = [1, 2]
        .flatMap(() => list.buckets(utf8ToLatin1("a.b")))
        .map((one) => one.stamp);
      assert.equal(stamps[0], stamps[1]);
      return seen.size < seen.add(stamps[0] ?? -1).size;
    };
    list.insert(utf8ToLatin1("a.c"), 0);
    for (const value of [1, 2, 3]) {
      list.insert(utf8ToLatin1(pattern), value);
      assert.ok(isNew());
    }
    list.touch(utf8ToLatin1(pattern));
    assert.ok(isNew());
    for (const value of [2, 3]) {
      list.remove(utf8ToLatin1(pattern), value);
      assert.ok(isNew());
    }
  }
});

test("a pattern covers another if it matches all that the other matches, and collides if it matches some", () => {
  // Over two letters and up to four tokens, all literals can be tried.
  const literals: string[] = [];
  const grow = (prefix: readonly string[]): void => {
    if (prefix.length > 0) literals.push(prefix.join("."));
    if (prefix.length < 4) for (const letter of ["a", "b"]) grow([...prefix, letter]);
  };
  grow([]);
  const part = fc.constantFrom("a", "b", "*");
  const small = fc
    .tuple(fc.array(part, { minLength: 0, maxLength: 3 }), fc.boolean())
    .map(([tokens, full]) => (full || tokens.length === 0 ? [...tokens, ">"] : tokens).join("."));
  fc.assert(
    fc.property(small, small, (x, y) => {
      const ofX = literals.filter((literal) => matchesNaively(x, literal));
      const ofY = new Set(literals.filter((literal) => matchesNaively(y, literal)));
      assert.equal(
        collide(utf8ToLatin1(x), utf8ToLatin1(y)),
        ofX.some((literal) => ofY.has(literal)),
        `${x} collides with ${y}`,
      );
      // A wildcard stands for more than two letters: "*" is not covered by "a" and "b" together.
      assert.equal(
        isSubset(utf8ToLatin1(x), utf8ToLatin1(y)),
        ofX.every((literal) => ofY.has(literal)) && ofX.length > 0,
        `${x} in ${y}`,
      );
    }),
    { numRuns: 2000 },
  );
});

test("subjects are valid by the table", () => {
  const rows: readonly [subject: string, valid: boolean, literal: boolean][] = [
    ["a", true, true],
    ["a.b.c", true, true],
    ["a.*.c", true, false],
    ["a.>", true, false],
    [">", true, false],
    ["*", true, false],
    ["a*", true, true],
    ["a>b.c", true, true],
    ["*>.>*", true, true],
    ["", false, false],
    [".", false, false],
    ["a.", false, false],
    [".a", false, false],
    ["a..b", false, false],
    ["a.>.b", false, false],
    [">.>", false, false],
    ["a b", false, false],
    ["a\tb", false, false],
    ["a\r", false, false],
    ["\xff.\x00", true, true],
  ];
  for (const [text, valid, literal] of rows) {
    assert.equal(isValidSubject(text), valid, JSON.stringify(text));
    assert.equal(isValidLiteral(text), literal, JSON.stringify(text));
    if (valid) assert.equal(hasWildcard(text), !literal, JSON.stringify(text));
  }
});

function compare(a: number, b: number): number {
  return a - b;
}

test("isSubset agrees with a token comparison for all short patterns", () => {
  const tokens = ["a", "ab", "ü", "*", ">", "*a", ""];
  const longer = (some: string[]): string[] =>
    some.flatMap((one) => tokens.map((token) => `${one}.${token}`));
  const all = [...tokens, ...longer(tokens), ...longer(longer(tokens))] as Latin1[];
  for (const narrow of all)
    for (const wide of all)
      if (isSubset(narrow, wide) !== areTokensWithin(narrow.split("."), wide.split(".")))
        assert.fail(`${narrow} within ${wide}`);
});

test("a sliced match gives the same result as a match in one step", () => {
  const longer = (some: string[], tokens: string[]): string[] =>
    some.flatMap((one) => tokens.map((token) => `${one}.${token}`));
  const first = ["a", "ü", "*"];
  const two = longer(first, first);
  const patterns = [">", ...first, ...two, ...longer([...first, ...two], [">", ...first])];
  const list = new Sublist<number>();
  for (const [i, pattern] of patterns.entries()) list.insert(utf8ToLatin1(pattern), i);
  for (const subject of ["a", "b", "a.ü", "a..ü", "ü.b.a", "a.a.a.a"].map(utf8ToLatin1)) {
    const found: number[] = [];
    Array.from(list.eachMatching(subject, (value) => found.push(value)));
    const inOrder = (values: number[]): number[] => values.toSorted((a, b) => a - b);
    assert.deepEqual(inOrder(found), inOrder(list.match(subject, [])), subject);
  }
});
