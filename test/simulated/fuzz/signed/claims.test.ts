/** Fuzzes validly signed claims and callout answers against a real server. */
import assert from "node:assert/strict";
import test from "node:test";
import { runRounds } from "../rounds.ts";
import { TARGETS } from "./claims.ts";
import { playClaims } from "./site.ts";

const ROUNDS = 4;

test("no signed claim causes an internal error, a malformed frame or another account's disconnect", async (t) => {
  const counts = await runRounds(ROUNDS, playClaims);
  t.diagnostic(JSON.stringify(counts, Object.keys(counts).toSorted()));
  // The replay of a single round need not reach every outcome.
  if ((counts["rounds"] ?? 0) < ROUNDS) return;
  const outcomes = TARGETS.flatMap((target) => [`${target} accepted`, `${target} refused`]);
  const missing = [...outcomes, "deliveries to another account"].filter(
    (name) => !(name in counts),
  );
  assert.deepEqual(missing, []);
});
