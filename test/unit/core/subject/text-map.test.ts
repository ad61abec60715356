/** The map that leaves no trace of what it was asked for in vain. */
import assert from "node:assert/strict";
import test from "node:test";
import { getHeapStatistics } from "node:v8";
import { Sublist, utf8ToLatin1 } from "../../../../src/core/index.ts";
import { hashText } from "../../../../src/core/bytes/ascii.ts";
import { TextMap } from "../../../../src/core/subject/text-map.ts";
import * as fc from "../../../support/properties.ts";

const text = fc.nat({ max: 30 }).map((n) => "foo.".repeat(n % 3) + String(n));

test("a text map behaves like a Map under insertions and deletions", () => {
  const step = fc.record({ text, verb: fc.constantFrom("get", "set", "delete", "clear") });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const [map, plain] = [new TextMap<number>(), new Map<string, number>()];
      for (const [i, { text, verb }] of steps.entries()) {
        if (verb === "set") {
          map.set(text, i);
          plain.set(text, i);
        } else if (verb === "clear") {
          map.clear();
          plain.clear();
        } else assert.equal(map[verb](text), plain[verb](text));
        assert.deepEqual([...map], [...plain]);
      }
    }),
  );
});

test("a text map finds its keys among hundreds whose hashes collide", () => {
  const map = new TextMap<number>();
  for (let i = 0; map.size < 400; i++) if ((hashText(`k${i}`) & 0xfff) === 0) map.set(`k${i}`, i);
  const [last, ...others] = [...map.keys()].toReversed();
  for (const key of others) assert.ok(map.delete(key));
  assert.equal(map.get(last ?? ""), Number(last?.slice(1)));
});

test("iterating a changing text map yields all remaining entries and no deleted one", () => {
  for (const many of [3, 30, 300])
    for (const others of [0, 1, 1000]) {
      const map = new TextMap<number>();
      for (let i = 0; i < many; i++) map.set(`k${i}`, i);
      const met: number[] = [];
      for (const value of map.values()) {
        if (met.length === 1) {
          for (let i = 0; i < others; i++) map.set(`new${i}`, many + i);
          for (let i = 0; i < many; i++)
            if (i % 2 === 0) map.delete(`k${i}`);
            else map.set(`k${i}`, -i);
        }
        if (value < many) met.push(value);
      }
      const odd = Array.from({ length: many }, (_, i) => i).filter((i) => i % 2 === 1);
      assert.deepEqual(met, [0, ...odd.map((i) => (i === 1 ? 1 : -i))]);
    }
});

test("subjects that are published once leave nothing behind in the table of V8's strings", () => {
  const list = new Sublist<number>();
  for (const pattern of ["a.b", "c.d", "events.x.*", "events.y.*"])
    list.insert(utf8ToLatin1(pattern), 1);
  const before = getHeapStatistics().malloced_memory;
  // The least of the second half: what the compiler takes comes and goes.
  let grown = Infinity;
  for (let i = 0; i < 300_000; i++) {
    assert.equal(list.buckets(utf8ToLatin1(`events.${i}.x`)).length, 0);
    if (i < 150_000 || i % 1000 > 0) continue;
    grown = Math.min(grown, getHeapStatistics().malloced_memory - before);
  }
  assert.ok(grown < 1_000_000, `${grown} bytes more`);
});
