/** Rotations of the route password in which a template salts each hash anew at each step. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hashSync } from "bcryptjs";
import { RoutePasswords } from "../../../../src/server/routes/passwords.ts";
import { TestCrypto } from "../../auth/fixtures.ts";

/** Each step is `password` or `password/previous`. Returns the step that closes the route, or -1. */
async function history(pass: string, steps: string, hasUrls: boolean) {
  const knownPasswords = new Set<string>();
  const verdicts: boolean[] = [];
  for (const step of steps.split(" ")) {
    const [current = "", previous] = step.split("/");
    const configured = {
      password: hashSync(current, 4),
      previousPassword: previous === undefined ? "" : hashSync(previous, 4),
      seen: () => (hasUrls ? [current] : []),
    };
    const passwords = new RoutePasswords(new TestCrypto(), configured);
    const route = { user: "r", pass, tls: null, host: "", isWaiting: () => true, knownPasswords };
    const verdict = await new Promise<boolean>((resolve, reject) => {
      const asked = { ...route, isAgain: verdicts.length > 0, failed: reject };
      const result = passwords.check(asked, resolve);
      if (result !== null) resolve(result);
    });
    verdicts.push(verdict);
  }
  return verdicts.indexOf(false);
}

test("a member with route URLs keeps its routes through salted rotations", async () => {
  const histories = [
    "a b/a b",
    "a b/a b/a b",
    "a b/a a",
    "a b/a b b",
    "a b/a b c/b c",
    "a b/a c/b c",
    "b/a c/b c/b c",
  ];
  for (const steps of histories) assert.equal(await history("a", steps, true), -1, steps);
});

test("a member with route URLs closes the routes of a replaced password", async () => {
  for (const steps of ["a c", "a b/a c", "a b/a b c", "a c/b", "a b/a d/c", "a b/a b c/b c d"])
    assert.equal(await history("a", steps, true), steps.split(" ").length - 1, steps);
  assert.equal(await history("b", "b/a c", true), 1);
});

test("a member that only listens keeps a route while a hash matches its login", async () => {
  for (const steps of ["a a", "a b/a b/a", "a b/a a"])
    assert.equal(await history("a", steps, false), -1, steps);
});

test("a member that only listens closes a route for two hashes that it cannot compare", async () => {
  for (const steps of ["a c", "a b/a b", "a b/a c", "a b/a d/c", "a c/b"])
    assert.equal(await history("a", steps, false), steps.split(" ").length - 1, steps);
});
