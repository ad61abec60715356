/** A search of the index misses no overlapping pattern, and its work follows what it finds. */
import { deepEqual, ok } from "node:assert/strict";
import { test } from "node:test";
import { effort, type Latin1, PatternIndex, textsCollide } from "../../../../src/core/index.ts";
import * as fc from "../../../support/properties.ts";

const pattern = fc
  .tuple(
    fc.constantFrom("", "a.".repeat(15)),
    fc.array(fc.constantFrom("a", "b", "c", "d", "e", "*"), { minLength: 1, maxLength: 3 }),
    fc.constantFrom("", "", ".>"),
  )
  .map(([start, tokens, end]) => start + tokens.join(".") + end);
const patterns = fc.array(pattern, { minLength: 1, maxLength: 2 });

test("finds what a comparison with every value finds, in the same order", () => {
  const lists = fc.array(patterns, { minLength: 60, maxLength: 120 });
  fc.assert(
    fc.property(lists, patterns, (all, wanted) => {
      const index = new PatternIndex<string[]>();
      for (const list of all) index.set(list, [">"]);
      for (const list of all) index.set(list, list);
      for (const list of all.splice(0, 10)) index.delete(list);
      const collidesWith = (own: string[]) => (list: string[]) =>
        list.some((one) => own.some((other) => textsCollide(one, other)));
      const overlaps = collidesWith(wanted);
      deepEqual(index.overlapping(wanted).filter(overlaps), all.filter(overlaps));
      const subject = (wanted[0] ?? "").replaceAll(/[*>]/g, "a");
      const matches = collidesWith([subject]);
      const found = index.matching(subject as Latin1).filter(matches);
      deepEqual(new Set(found), new Set(all.filter(matches)));
    }),
  );
});

test("a narrow search visits few of 10,000 values, and a wide one each about twice", () => {
  const index = new PatternIndex<number>();
  for (let i = 0; i < 10_000; i++) index.set(i, [`d.${i}.state`, `cmd.${i}.>`]);
  let before = effort.steps;
  deepEqual(index.overlapping(["d.7.*", "*.9.x"]), [7, 9]);
  ok(effort.steps - before < 100);
  before = effort.steps;
  index.overlapping(Array.from({ length: 1000 }, (_, i) => `d.*.x${i}`));
  ok(effort.steps - before < 30_000);
});
