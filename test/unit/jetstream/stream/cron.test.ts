/** Compares the times of random cron patterns with those of the library `croner`. */
import { equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { Cron } from "croner";
import * as fc from "fast-check";
import { nextMatch, parseCron } from "../../../../src/jetstream/stream/schedule/cron.ts";
import { FIRST_SEED, scaled } from "../../../support/seeds.ts";

/** The forms of a field that mean the same in both dialects. */
function field(min: number, max: number): fc.Arbitrary<string> {
  const value = fc.integer({ min, max });
  const range = fc.tuple(value, value).map(([a, b]) => `${Math.min(a, b)}-${Math.max(a, b)}`);
  const step = fc.integer({ min: 2, max: 6 });
  const stepped = fc.tuple(fc.oneof(fc.constant("*"), range), step).map((both) => both.join("/"));
  const list = fc.array(fc.oneof(value, range), { minLength: 1, maxLength: 3 });
  return fc.oneof(fc.constant("*"), stepped, list.map(String));
}

test("the next time of a pattern is the one that croner finds", () => {
  const fields = [
    field(0, 59),
    field(0, 59),
    field(0, 23),
    field(1, 29),
    field(1, 12),
    field(0, 6),
  ];
  const patterns = fc.tuple(...fields).map((all) => all.join(" "));
  const times = fc.integer({ min: 1_700_000_000, max: 2_100_000_000 });
  const agrees = fc.property(patterns, times, (pattern, after) => {
    const cron = parseCron(pattern);
    ok(cron);
    const expected = new Cron(pattern, { utcOffset: 0 }).nextRun(new Date(after * 1000));
    equal(
      nextMatch(cron, () => 0, after),
      Number(expected) / 1000,
    );
  });
  fc.assert(agrees, { seed: FIRST_SEED, numRuns: scaled(200) });
});
