/** The `authenticate` hook with nkeys and JWTs of both algorithms: a forged issuer admits nobody. */
import { deepEqual, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type Authenticator, connect, tokenAuthenticator } from "@nats-io/transport-node";
import {
  encodeJwt,
  type KeyPair,
  newKey,
  publicKeyClaim,
  unverifiedClaims,
} from "../../../../src/auth/index.ts";
import { credsText } from "../../../../src/auth/keys/creds-text.ts";
import { NodeCrypto } from "../../../../src/platform/crypto/crypto.ts";
import {
  type Authenticate,
  credsAuthenticator,
  nkeyAuthenticator,
} from "../../../../src/server/index.ts";
import { logged, start } from "../peers.ts";

const crypto = new NodeCrypto();

function jwtOf(subject: KeyPair, by: KeyPair, nats: object, issuer = by.key): string {
  const claims = { ...publicKeyClaim(subject), version: 2, ...nats };
  return encodeJwt(crypto, by.seed, issuer, { iat: 1, sub: subject.key, nats: claims });
}

const credsOf = (user: KeyPair, by: KeyPair, issuer = by.key, seed = user.seed): Authenticator =>
  credsAuthenticator(credsText(jwtOf(user, by, { type: "user" }, issuer), seed));

async function hooked(t: TestContext, authenticate: Authenticate) {
  const started = await start(t, { authenticate });
  const logIn = async (authenticator: Authenticator | Authenticator[]): Promise<void> =>
    (await connect({ servers: started.server.clientUrl, authenticator, reconnect: false })).close();
  return { ...started, logIn };
}

for (const algorithm of ["ed25519", "ML-DSA-87"] as const) {
  const key = (kind: "operator" | "account" | "user") => newKey(crypto, kind, algorithm);

  test(`the hook gets a proven ${algorithm} nkey`, async (t) => {
    const user = key("user");
    const seen: string[] = [];
    const { logIn } = await hooked(t, ({ nkey }) => seen.push(nkey) > 0);
    await logIn(nkeyAuthenticator(user.seed));
    deepEqual(seen, [user.publicKey]);
  });

  test(`isIssuedBy admits only the ${algorithm} users of an account and of its signing keys`, async (t) => {
    const [account, signing, stranger, user] = [
      key("account"),
      key("account"),
      key("account"),
      key("user"),
    ];
    const nats = { type: "account", signing_keys: [signing.publicKey] };
    let trusted = jwtOf(account, key("operator"), nats);
    const { logIn } = await hooked(t, ({ jwt, isIssuedBy }) => jwt !== "" && isIssuedBy(trusted));
    await logIn(credsOf(user, account));
    await logIn(credsOf(user, signing));
    await rejects(logIn(credsOf(user, stranger)), /authorization violation/i);
    await rejects(logIn(credsOf(user, stranger, account.key)), /authorization violation/i);
    await rejects(
      logIn(credsOf(user, account, account.key, key("user").seed)),
      /authorization violation/i,
    );
    trusted = account.publicKey;
    await logIn(credsOf(user, account));
    await rejects(logIn(credsOf(user, signing)), /authorization violation/i);
  });

  test(`isIssuedBy refuses a revoked, expired or future ${algorithm} user`, async (t) => {
    const [account, revoked, user] = [key("account"), key("user"), key("user")];
    const revocations = { [revoked.key]: 1 };
    const trusted = jwtOf(account, key("operator"), { type: "account", revocations });
    const { logIn } = await hooked(t, ({ isIssuedBy }) => isIssuedBy(trusted));
    const dated = (dates: { exp?: number; nbf?: number }): Authenticator => {
      const nats = { ...publicKeyClaim(user), version: 2, type: "user" };
      const claims = { iat: 1, sub: user.key, nats, ...dates };
      const jwt = encodeJwt(crypto, account.seed, account.key, claims);
      return credsAuthenticator(credsText(jwt, user.seed));
    };
    await logIn(dated({ nbf: 2, exp: 2 ** 40 }));
    for (const creds of [credsOf(revoked, account), dated({ exp: 2 }), dated({ nbf: 2 ** 40 })])
      await rejects(logIn(creds), /authorization violation/i);
  });
}

test("a hook that only compares an ML-DSA issuer's ID admits no forgery, and the log names the remedy", async (t) => {
  const [account, forger] = [
    newKey(crypto, "account", "ML-DSA-44"),
    newKey(crypto, "account", "ML-DSA-44"),
  ];
  const { logIn, log } = await hooked(
    t,
    ({ jwt }) => unverifiedClaims(jwt)?.["iss"] === account.key,
  );
  const forged = credsOf(newKey(crypto, "user", "ML-DSA-44"), forger, account.key);
  await rejects(logIn(forged), /authorization violation/i);
  await logged(log, /ML-DSA-44 signature is not verified.*isIssuedBy/);
});

test("a hook that does not read the JWT needs no issuer", async (t) => {
  const { logIn } = await hooked(t, ({ token }) => token === "secret");
  const creds = credsOf(
    newKey(crypto, "user", "ML-DSA-44"),
    newKey(crypto, "account", "ML-DSA-44"),
  );
  await logIn([creds, tokenAuthenticator("secret")]);
  await rejects(logIn(creds), /authorization violation/i);
});
