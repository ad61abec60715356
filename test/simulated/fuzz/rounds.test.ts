/** The value generator and the run loop that the JSON fuzzers share. */
import assert from "node:assert/strict";
import test from "node:test";
import { int, listOf, mapOf, readStruct, struct } from "../../../src/core/bytes/json-struct.ts";
import { writeJson } from "../../../src/core/bytes/json.ts";
import { Random } from "../../../src/testing/simulator/random.ts";
import { JsonValues } from "./json-values.ts";
import { runRounds } from "./rounds.ts";

const SCHEMA = struct("Outer", { map: mapOf(listOf(struct("Inner", { deep: int }))) });

function documents(): string[] {
  const values = new JsonValues(new Random(1), { deep: [77] });
  return Array.from({ length: 200 }, () => writeJson(values.mutate({}, SCHEMA)));
}

test("generated documents repeat, reach nested fields, and mostly fit their schema", () => {
  const texts = documents();
  assert.deepEqual(documents(), texts);
  assert.ok(texts.some((text) => text.includes('[{"deep":77}')));
  const fitting = texts.filter((text) => readStruct(text, SCHEMA).ok).length;
  assert.ok(fitting > 100 && fitting < 200, `${fitting} fit`);
});

test("a logged internal error fails the run, with its seed and input", async () => {
  const run = runRounds(1, ({ begin, log }) => {
    begin("first");
    log("Internal error in a timer");
    begin("second");
    return Promise.resolve();
  });
  await assert.rejects(run, /FROND_SEED=\d+ .*\nLast input: first\nInternal error in a timer/);
});
