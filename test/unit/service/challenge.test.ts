/** What the command line signs with an account's key: challenges for this account, and nothing else. */
import { match, throws } from "node:assert/strict";
import { test } from "node:test";
import { signChallenge } from "../../../src/cli/frond/client/account-service-client.ts";
import { Challenges } from "../../../src/service/http/challenges.ts";
import { accountJwt, crypto } from "./registry.ts";
import { newKey } from "../../../src/auth/index.ts";

test("a service cannot have a token, a nonce or another account's challenge signed", () => {
  const [account, other] = [newKey(crypto, "account"), newKey(crypto, "account")];
  const challenges = new Challenges(crypto);
  const { challenge } = challenges.make(account.key, "edit");
  const proof = signChallenge(account, challenge);
  match(proof, /^frond\.edit\./);
  challenges.redeem(proof, account.key, "edit");
  const token = accountJwt(account).split(".").slice(0, 2).join(".");
  for (const text of ["", "PXoWU7zWAMt75FY", token, challenges.make(other.key, "edit").challenge]) {
    throws(() => signChallenge(account, text), /not a challenge/);
  }
});
