/** The tables behind the recognition of a spool's repeats. `test/simulated/lines/once` has whole servers. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { test } from "node:test";
import type { Latin1, MemoryShare } from "../../../src/core/index.ts";
import { Runs } from "../../../src/jetstream/stream/spool-ids/runs.ts";
import { SequenceSet } from "../../../src/jetstream/stream/spool-ids/sequence-set.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import { seedsOf } from "../../support/seeds.ts";

test("a set and its saved changes hold exactly the added sequences, in any order", () => {
  for (const seed of seedsOf(30)) {
    const random = new Random(seed);
    const [set, saved, added] = [new SequenceSet(), new SequenceSet(), new Set<number>()];
    const base = seed % 2 === 0 ? 1 : 2 ** 40;
    for (let burst = 0; burst < 20; burst++) {
      const [first, stride] = [base + random.between(0, 900), random.pick([1, 1, 2, 7])];
      for (let seq = first, left = random.between(1, 150); left > 0; left--, seq += stride) {
        if (!added.has(seq)) set.add(seq);
        added.add(seq);
      }
      saved.apply(set.takeChange(false));
      for (let seq = base; seq < base + 2100; seq++)
        ok(set.has(seq) === added.has(seq) && saved.has(seq) === added.has(seq), `seed ${seed}`);
      equal(set.highest, Math.max(...added));
    }
  }
});

test("a steady or regularly alternating spool needs three entries", () => {
  for (const stride of [1, 2, 3]) {
    const set = new SequenceSet();
    for (let seq = 1000; seq < 100_000; seq += stride) set.add(seq);
    ok(set.size <= 3, `${set.size} entries`);
  }
});

test("a device that floods the table evicts only its own oldest IDs", () => {
  const limit = 256 * 1024;
  let used = 0;
  const memory = {
    admits: (bytes: number) => used + bytes <= limit,
    charge: (bytes: number) => void (used += bytes),
  };
  const runs = new Runs(memory as MemoryShare, () => false);
  const add = (key: string, sender: string, seq: number): void => {
    Object.assign(runs.open(key as Latin1, sender), { seq }).sequences.add(1);
    runs.grew(1);
  };
  for (let i = 0; i < 200; i++) add(`quiet${i}`, `device ${i % 100}`, i);
  for (let i = 0; i < 10_000; i++) add(`flood${i}`, "flood", 200 + i);
  const keys = [...runs.byKey.keys()];
  deepEqual(
    [keys.filter((key) => key.startsWith("quiet")).length, keys.at(-1)],
    [200, "flood9999"],
  );
  ok(used <= limit && keys.length < 1000);
  runs.clear();
  equal(used, 0);
});
