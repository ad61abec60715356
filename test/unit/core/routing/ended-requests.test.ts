/** Which requests that are over a server still knows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_ADVANCED_LIMITS } from "../../../../src/core/contract/limits.ts";
import { EndedRequests } from "../../../../src/core/routing/replies/ended-requests.ts";
import { Random } from "../../../../src/testing/simulator/random.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";

test("all of the last 16,384 keys are known, and none before them", () => {
  const random = new Random(FIRST_SEED);
  const keys = Array.from({ length: 50_000 }, (_, i) => i * 2 ** 32 + random.below(2 ** 30));
  const ended = new EndedRequests();
  for (const key of keys) ended.add(key, DEFAULT_ADVANCED_LIMITS);
  assert.deepEqual(
    keys.filter((key) => ended.take(key, DEFAULT_ADVANCED_LIMITS) === "taken"),
    keys.slice(-16_384),
  );
});

test("a key serves late_answers times, also across a change of ended_requests", () => {
  const ended = new EndedRequests();
  const bounds = { ...DEFAULT_ADVANCED_LIMITS, endedRequests: 5, lateAnswers: 2 };
  const take = (key: number): string => ended.take(key, bounds);
  assert.equal(take(0), "forged");
  for (let key = 1; key <= 7; key++) ended.add(key, bounds);
  assert.equal(take(7), "taken");
  bounds.endedRequests = 2;
  assert.deepEqual([5, 6, 7, 7].map(take), ["ended_requests", "taken", "taken", "late_answers"]);
  bounds.endedRequests = 100;
  assert.deepEqual([5, 6, 6].map(take), ["ended_requests", "taken", "late_answers"]);
});
