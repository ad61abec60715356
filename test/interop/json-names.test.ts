/**
 * JSON that both servers must read in the same way: members in another letter case, members that come again, and numbers
 * that are no limit. Each case is a login and a few lines, the same at both; a rule that one of them ignored would show.
 */
import { equal, match } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { Key } from "../unit/auth/fixtures.ts";
import { Operator, seconds } from "../unit/server/operators.ts";
import { dialPlain } from "../unit/server/peers.ts";
import { frondServer, natsServer, type Program, ServerUnderTest, skipWithout } from "./servers.ts";

interface Case {
  readonly name: string;
  /** Members as text, after those that every token has: of the user's `nats`, and behind that object. */
  readonly user?: string;
  readonly top?: string;
  /** Members of the account's `nats`, and behind it. */
  readonly account?: string;
  readonly accountTop?: string;
  /** CONNECT, where `JWT` stands for the token. */
  readonly connect?: string;
  /** What both servers say. */
  readonly says: RegExp;
}

const DENIED = /^-ERR 'Permissions Violation for Publish to "no"'\r\nPONG\r\n$/;
const ALLOWED = /^PONG\r\n$/;
const REFUSED = /^-ERR 'Authorization Violation'\r\n$/;
const OVERFULL = /'maximum subscriptions exceeded'/;
const EXPIRED = /'User Authentication Expired'/;
/** The end comes on its own, at whatever moment. */
const LATER: readonly RegExp[] = [OVERFULL, EXPIRED];
const TOO_LARGE = /^-ERR 'Maximum Payload Violation'\r\n$/;
const deny = `{"deny":["no"]}`;
const LIMITS = `"subs":-1,"data":-1,"payload":-1`;
const ACCOUNT_LIMITS = `${LIMITS},"imports":-1,"exports":-1,"wildcards":true,"conn":-1,"leaf":-1`;

const CASES: readonly Case[] = [
  { name: "no rules", says: ALLOWED },
  { name: "PUB", user: `"PUB":{"DENY":["no"]}`, says: DENIED },
  { name: "pub with Deny", user: `"pub":{"Deny":["no"]}`, says: DENIED },
  { name: "an escaped name", user: `"p\\u0055b":${deny}`, says: DENIED },
  { name: "NATS in capitals", top: `"NATS":{"pub":${deny}}`, says: DENIED },
  { name: "pub twice", user: `"pub":${deny},"pub":{"allow":["no"]}`, says: DENIED },
  { name: "pub and then Pub", user: `"pub":${deny},"Pub":{"deny":["x"]}`, says: ALLOWED },
  { name: "pub and then null", user: `"pub":${deny},"pub":null`, says: DENIED },
  { name: "deny and then null", user: `"pub":{"deny":["no"],"deny":null}`, says: ALLOWED },
  { name: "a second nats", user: `"pub":${deny}`, top: `"nats":{"tags":["a"]}`, says: DENIED },
  { name: "a member named __proto__", user: `"__proto__":{"pub":${deny}}`, says: ALLOWED },
  { name: "SRC", user: `"SRC":["10.0.0.0/8"]`, says: REFUSED },
  { name: "src with a long s", user: `"\u017Frc":["10.0.0.0/8"]`, says: REFUSED },
  { name: "connection types", user: `"ALLOWED_CONNECTION_TYPES":["MQTT"]`, says: REFUSED },
  { name: "EXP", top: `"EXP":1000`, says: REFUSED },
  { name: "subs below -1", user: `"subs":-7`, says: OVERFULL },
  { name: "payload below -1", user: `"payload":-7`, says: TOO_LARGE },
  { name: "a part of a subscription", user: `"subs":1.5`, says: REFUSED },
  { name: "a number with an exponent", user: `"subs":1e3`, says: REFUSED },
  { name: "a number beyond 64 bits", user: `"subs":9223372036854775808`, says: REFUSED },
  { name: "the largest number", user: `"subs":9223372036854775807`, says: ALLOWED },
  { name: "text for a number", user: `"subs":"5"`, says: REFUSED },
  { name: "default permissions", account: `"Default_Permissions":{"PUB":${deny}}`, says: DENIED },
  { name: "revocations", account: `"REVOCATIONS":{"*":9999999999}`, says: REFUSED },
  {
    name: "revocations twice",
    account: `"revocations":{"*":9999999999},"revocations":{"a":1}`,
    says: REFUSED,
  },
  { name: "Limits", account: `"Limits":{"Subs":0}`, says: OVERFULL },
  { name: "an account's subs below -1", account: `"limits":{"subs":-7}`, says: OVERFULL },
  { name: "an account's payload below -1", account: `"limits":{"payload":-7}`, says: TOO_LARGE },
  {
    name: "conn below -1",
    account: `"limits":{"conn":-7}`,
    says: /^-ERR 'maximum account active con/,
  },
  { name: "imports below -1", account: `"limits":{"imports":-7}`, says: REFUSED },
  { name: "exports below -1", account: `"limits":{"exports":-7}`, says: REFUSED },
  { name: "data below -1", account: `"limits":{"data":-7}`, user: `"data":-7`, says: ALLOWED },
  { name: "an end before 1970", top: `"exp":-7`, says: EXPIRED },
  { name: "an account's end before 1970", accountTop: `"exp":-7`, says: REFUSED },
  { name: "a start before 1970", top: `"nbf":-7`, says: ALLOWED },
  { name: "revoked before 1970", account: `"revocations":{"*":-7}`, says: ALLOWED },
  { name: "issued before 1970", top: `"iat":-7`, account: `"revocations":{"*":-7}`, says: REFUSED },
  { name: "answers below -1", user: `"resp":{"max":-7,"ttl":-7}`, says: DENIED },
  { name: "JWT in capitals", connect: `{"VERBOSE":false,"Jwt":"JWT"}`, says: ALLOWED },
  { name: "two tokens", connect: `{"verbose":false,"jwt":"JWT","JWT":"x"}`, says: REFUSED },
  { name: "a token and null", connect: `{"verbose":false,"jwt":"JWT","jwt":null}`, says: ALLOWED },
];

/** A signed token with these members as they stand here. */
function signed(signer: Key, subject: string, nats: string, top: string): string {
  const common = `"jti":"X","iat":${seconds()},"iss":"${signer.public}","sub":"${subject}"`;
  const part = (text: string): string => Buffer.from(text).toString("base64url");
  const claims = `{${common},"nats":{${nats}}${top && `,${top}`}}`;
  const data = `${part('{"typ":"JWT","alg":"ed25519-nkey"}')}.${part(claims)}`;
  return `${data}.${signer.sign(data)}`;
}

const after = (text: string | undefined): string => (text === undefined ? "" : `,${text}`);

/** What a server says to each case. */
async function answers(t: TestContext, kind: Program): Promise<readonly string[]> {
  const operator = new Operator();
  const accounts = CASES.map(({ account, accountTop = "" }) => {
    const key = new Key("account");
    const nats = `"type":"account","version":2,"limits":{${ACCOUNT_LIMITS}}${after(account)}`;
    operator.preload.set(key.public, signed(operator.key, key.public, nats, accountTop));
    return key;
  });
  const preload = [...operator.preload].map(([key, jwt]) => `${key}: ${jwt}`);
  const server = await ServerUnderTest.start(
    t,
    kind,
    `listen: "127.0.0.1:-1"
     operator: ${operator.jwt}
     system_account: ${operator.system.public}
     resolver: MEMORY
     resolver_preload { ${preload.join("\n")} }`,
  );
  const port = await server.clientPort();
  return Promise.all(
    CASES.map(async ({ user, top = "", connect, says }, i) => {
      const issuer = accounts[i] ?? operator.system;
      const nats = `"type":"user","version":2,"bearer_token":true,${LIMITS}${after(user)}`;
      const jwt = signed(issuer, new Key("user").public, nats, top);
      const line = (connect ?? `{"verbose":false,"jwt":"JWT"}`).replace(`"JWT"`, `"${jwt}"`);
      const peer = dialPlain(t, port);
      peer.send(`CONNECT ${line}\r\nPUB no 1\r\nx\r\nPING\r\n`);
      if (LATER.includes(says)) await peer.end();
      else await peer.until(/PONG|-ERR 'A|-ERR 'm|-ERR 'M/);
      return peer.received.replaceAll(/INFO .*\r\n/g, "");
    }),
  );
}

test(
  "both servers read the same rules out of the same JSON",
  { skip: skipWithout(natsServer) },
  async (t) => {
    const [frond, reference] = [await answers(t, frondServer), await answers(t, natsServer)];
    for (const [i, { name, says }] of CASES.entries()) {
      match(reference[i] ?? "", says, `${name}: nats-server`);
      if (LATER.includes(says)) match(frond[i] ?? "", says, name);
      else equal(frond[i], reference[i], name);
    }
  },
);
