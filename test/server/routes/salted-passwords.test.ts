/** Rotations of the route password in which a template salts each hash anew at each step. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hashSync } from "bcryptjs";
import { RoutePasswords } from "../../../src/server/routes/passwords.ts";
import { TestCrypto } from "../../auth/fixtures.ts";

/** Each step is `password` or `password/previous`. Returns whether the route stays after each. */
async function history(pass: string, steps: string, hasUrls: boolean) {
  const knownPasswords = new Set<string>();
  const [verdicts, warnings] = [[] as boolean[], [] as string[]];
  for (const step of steps.split(" ")) {
    const [current = "", previous] = step.split("/");
    const configured = {
      password: hashSync(current, 4),
      previousPassword: previous === undefined ? "" : hashSync(previous, 4),
      seen: () => (hasUrls ? [current] : []),
    };
    const passwords = new RoutePasswords(new TestCrypto(), configured, (text) =>
      warnings.push(text),
    );
    const route = { user: "r", pass, tls: null, host: "", isWaiting: () => true, knownPasswords };
    const verdict = await new Promise<boolean>((resolve, reject) => {
      const asked = { ...route, isAgain: verdicts.length > 0, failed: reject };
      const result = passwords.check(asked, resolve);
      if (result !== null) resolve(result);
    });
    verdicts.push(verdict);
  }
  assert.ok(verdicts.slice(0, -1).every(Boolean), `${steps} closes the route early`);
  return { stays: verdicts.at(-1), warnings: warnings.length };
}

for (const hasUrls of [true, false]) {
  const member = hasUrls ? "a member with route URLs" : "a member that only listens";

  test(`${member} keeps its routes through salted rotations`, async () => {
    for (const steps of ["a b/a b", "a b/a b/a b", "a b/a a", "a b/a b c/b c", "a b/a c/b c"])
      assert.equal((await history("a", steps, hasUrls)).stays, true, steps);
  });

  test(`${member} closes the routes of a replaced password`, async () => {
    for (const steps of ["a c", "a b/a b c", "a c/b", "a b/a b c/b c d"])
      assert.equal((await history("a", steps, hasUrls)).stays, false, steps);
    assert.equal((await history("b", "b/a c", hasUrls)).stays, false);
  });
}

test("the password in a route URL tells a new salt from a new password", async () => {
  assert.deepEqual(await history("a", "a b/a b b", true), { stays: true, warnings: 0 });
  assert.deepEqual(await history("a", "a b/a c", true), { stays: false, warnings: 0 });
});

test("a member that cannot compare two hashes says what it has assumed", async () => {
  assert.deepEqual(await history("a", "a b/a b", false), { stays: true, warnings: 1 });
  assert.deepEqual(await history("a", "a b/a d/c", false), { stays: true, warnings: 1 });
});
