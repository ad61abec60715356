/** A new stream or consumer is compared only with those whose subjects are near its own. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import { effort } from "../../../../src/core/index.ts";
import { Fixture } from "../consumer/fixture.ts";
import { Harness } from "../harness.ts";
import { assertReleased } from "./sizes.ts";

const [FEW, MANY] = [50, 900];

/** Adds items, and fails if the last takes twice the steps of an early one. */
function assertFlat(add: (i: number) => void): void {
  const steps = Array.from({ length: MANY }, (_, i) => {
    const before = effort.steps;
    add(i);
    return effort.steps - before;
  });
  const [early = 0, late = 0] = [steps[FEW], steps.at(-1)];
  ok(late < 2 * early, `${early} steps beside ${FEW}, and ${late} beside ${MANY}`);
}

test("a work queue's consumers", () => {
  const f = new Fixture({ storage: "memory", retention: "workqueue" });
  assertFlat((i) => f.add({ filter_subject: i % 2 === 0 ? `s.${i}.>` : `s.${i}.x` }, `C${i}`));
  const codeOf = (filter_subject: string, name = "NEW") =>
    f.put({ filter_subject }, name).error?.err_code;
  for (const filter of ["s.8.x", "s.9.*", "s.*.x", ">"]) equal(codeOf(filter), 10100, filter);
  equal(codeOf(""), 10099);
  equal(codeOf("s.8.y", "C9"), 10100);
  equal(codeOf("s.9.y", "C9"), undefined);
  equal(codeOf("s.9.x"), undefined);
  assertReleased(f);
});

test("an account's streams", () => {
  const h = new Harness();
  const put = (verb: string, name: string, subject: string) =>
    h.api(`STREAM.${verb}.${name}`, { name, subjects: [subject], storage: "memory" }).error
      ?.err_code;
  const named = (subject: string) => h.api("STREAM.NAMES", { subject }).streams;
  assertFlat((i) => {
    equal(put("CREATE", `S${i}`, i % 2 === 0 ? `s.${i}.>` : `s.${i}.x`), undefined);
    deepEqual(named(`s.${i}.x`), [`S${i}`]);
  });
  for (const subject of ["s.8.x", "s.9.*", "s.*.x"]) equal(put("CREATE", "NEW", subject), 10065);
  equal(put("UPDATE", "S9", "s.8.y"), 10065);
  equal(put("UPDATE", "S9", "s.9.y"), undefined);
  deepEqual([named("s.9.x"), named("s.9.*")], [null, ["S9"]]);
  ok(h.api("STREAM.DELETE.S8").success);
  equal(named("s.8.x"), null);
  equal(put("CREATE", "NEW", "s.8.x"), undefined);
  assertReleased(h);
});
