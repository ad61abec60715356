/** Shares and revocation go by a user's identity, which nothing that went unchecked may change. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AuthRequest, AuthVerdict, Credentials } from "../../../src/core/index.ts";
import {
  ConfigAuthenticator,
  OPEN_SERVER,
  type ConfigAuthOptions,
} from "../../../src/auth/index.ts";
import { Server, config, reply } from "./callout-server.ts";
import { Key, NONCE, TestCrypto, leafLogin, login, verdictOf } from "./fixtures.ts";
import { TestOperator, proof, userToken } from "./tokens.ts";

type Judge = (request: AuthRequest) => Promise<AuthVerdict>;

function configured(more: Partial<ConfigAuthOptions>): Judge {
  const auth = new ConfigAuthenticator({ ...OPEN_SERVER, ...more }, new TestCrypto(), () => {});
  return (request) => verdictOf(auth, request);
}

function block(more: Partial<ConfigAuthOptions["authorization"]>): Judge {
  return configured({ authorization: { ...OPEN_SERVER.authorization, defined: true, ...more } });
}

function leafBlock(more: Partial<ConfigAuthOptions["leafnodes"]>): Judge {
  return configured({ leafnodes: { ...OPEN_SERVER.leafnodes, ...more } });
}

const key = new Key("user");
const signed = { nkey: key.public, sig: key.sign(NONCE) };
const ALICE = { user: "alice", pass: "p" };
const ENTRY = {
  user: "",
  pass: "",
  nkey: "",
  permissions: null,
  connectionTypes: [],
  proxyRequired: false,
};
const operator = new TestOperator();
const byToken = proof(userToken(operator.account(), key.public), key);
const byOperator: Judge = (request) => verdictOf(operator.auth, request);
const byService: Judge = (request) => new Server(config(), (claims) => reply(claims)).ask(request);

const LOGINS: [how: string, judge: Judge, proven: Partial<Credentials>, identity: string][] = [
  ["no login", configured({}), {}, ""],
  ["the one password", block(ALICE), ALICE, "user:alice"],
  ["a token", block({ token: "t" }), { authToken: "t" }, "token"],
  ["a listed user", block({ users: [{ ...ENTRY, ...ALICE }] }), ALICE, "user:alice"],
  [
    "a listed key",
    block({ users: [{ ...ENTRY, nkey: key.public }] }),
    signed,
    `nkey:${key.public}`,
  ],
  ["the leaf listener's user", leafBlock(ALICE), ALICE, "user:alice"],
  ["the leaf listener's key", leafBlock({ nkey: key.public }), signed, `nkey:${key.public}`],
  ["a JWT", byOperator, byToken, `jwt:${key.public}`],
  ["an auth callout", byService, ALICE, "user:called"],
];

for (const [how, judge, proven, identity] of LOGINS)
  test(`with ${how} the identity comes from the verified login, not from other CONNECT fields`, async () => {
    for (const claim of [{}, { user: "mallory" }, { nkey: "mallory" }, { authToken: "mallory" }]) {
      const verdict = await judge(leafLogin({ ...claim, ...proven }));
      assert.equal(verdict.ok && verdict.identity, identity, JSON.stringify(claim));
    }
  });

test("a user without a name from the auth callout is anonymous", async () => {
  const server = new Server(config(), (claims) => reply(claims, { name: "" }));
  const verdict = await server.ask(login(ALICE));
  assert.deepEqual(verdict.ok && [verdict.label, verdict.identity], ["user:alice", ""]);
});
