/** What a stranger said is not kept for as long as a resolver takes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Key, login } from "./fixtures.ts";
import { TestOperator, proof, userToken } from "./tokens.ts";

test("logins whose connections are gone do not wait for their account", () => {
  let arrive: ((fetched: { ok: false; error: string }) => void) | undefined;
  const o = new TestOperator(
    {},
    {},
    {
      kind: "url",
      fetch: (_, later) => ((arrive = later), null),
      store: () => null,
    },
  );
  const user = new Key("user");
  const jwt = userToken(new Key("account"), user.public);
  const told = [0, 0];
  for (let i = 0; i < 128; i++) {
    const request = login(proof(jwt, user), { isWaiting: () => i % 2 === 0 });
    o.auth.authenticate(request, () => (told[i % 2] = (told[i % 2] ?? 0) + 1));
  }
  arrive?.({ ok: false, error: "not found" });
  assert.deepEqual(told, [64, 1]);
});
