/** The cache of verified JWTs holds a large fleet, and is bounded. */
import { equal } from "node:assert/strict";
import { test } from "node:test";
import { verifiedOnce } from "../../../src/auth/claims/signature-cache.ts";
import type { Crypto } from "../../../src/auth/crypto.ts";

/** Counts the signature checks when all of these JWTs log in for the second time. */
function repeatedChecks(count: number, length: number): number {
  const crypto = {} as Crypto;
  const texts = Array.from({ length: count }, (_, i) => String(i).padEnd(length, "x"));
  for (const text of texts) verifiedOnce(crypto, text, () => true);
  let checks = 0;
  for (const text of texts) verifiedOnce(crypto, text, () => ++checks > 0);
  return checks;
}

test("10,000 devices reconnect without a second check of their JWTs", () => {
  equal(repeatedChecks(10_000, 620), 0);
});

test("20 MB of JWTs do not stay in memory", () => {
  equal(repeatedChecks(5000, 4000), 5000);
});
