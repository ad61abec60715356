/** A refusal names a leaf node's login only if the peer has proved it. */
import { deepEqual } from "node:assert/strict";
import { test } from "node:test";
import type { AuthVerdict, Credentials } from "../../../src/core/index.ts";
import { Key, leafLogin, login } from "./fixtures.ts";
import { proof, SECONDS, TestOperator, userToken } from "./tokens.ts";

const [revoked, valid, stranger] = [new Key("user"), new Key("user"), new Key("user")];
const EXPIRED = { name: "wh1", exp: SECONDS - 1 };

test("only a genuine JWT with its own signature counts as revoked or expired", async () => {
  const o = new TestOperator();
  const account = o.account({ revocations: { [revoked.public]: SECONDS + 1 } });
  const causeOf = async (credentials: Partial<Credentials>, request = leafLogin) => {
    const { promise, resolve } = Promise.withResolvers<AuthVerdict>();
    const verdict = o.auth.authenticate(request(credentials), resolve) ?? (await promise);
    return verdict.ok
      ? "admitted"
      : verdict.lapsed && `${verdict.lapsed.login} ${verdict.lapsed.cause}`;
  };
  const ofRevoked = userToken(account, revoked.public, {}, { name: "wh1" });
  const expired = userToken(account, valid.public, {}, EXPIRED);
  deepEqual(
    [
      await causeOf(proof(expired, valid)),
      await causeOf(proof(ofRevoked, revoked)),
      await causeOf(proof(userToken(account, valid.public), valid)),
    ],
    ["wh1 expired", "wh1 revoked", "admitted"],
  );
  const foreign = userToken(
    new Key("account"),
    valid.public,
    { issuer_account: account.public },
    EXPIRED,
  );
  for (const credentials of [
    proof(ofRevoked, stranger),
    proof(expired, stranger),
    proof(foreign, valid),
    proof(userToken(account, valid.public, {}, { nbf: SECONDS + 9 }), valid),
  ])
    deepEqual(await causeOf(credentials), undefined);
  deepEqual(await causeOf(proof(expired, valid), login), undefined);
});
