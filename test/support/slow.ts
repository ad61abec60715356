/** Declares tests that `npm test` leaves out because they take long. `scripts/test.mjs --slow` runs them. */
import { test, type TestContext, type TestOptions } from "node:test";

type Body = (t: TestContext) => unknown;

export function slowTest(name: string, ...rest: [Body] | [TestOptions, Body]): void {
  const selection = process.env["FROND_TESTS"];
  if (selection === "quick") return;
  const [options, body] = rest.length === 1 ? [{}, rest[0]] : rest;
  test(
    name,
    selection === "slow" ? { ...options, only: true } : options,
    async (t) => void (await body(t)),
  );
}
