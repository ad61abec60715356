/** What may be pushed, what is refused and in which words, and what the service makes of a token. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import { suite, test } from "node:test";
import {
  decodeWhole,
  encodeJwt,
  type WholeJwt,
  newKey,
  type KeyPair,
} from "../../../src/auth/index.ts";
import { DEFAULT_PLANS } from "../../../src/service/plans/plan.ts";
import { Refusal } from "../../../src/service/refusal.ts";
import {
  accountJwt,
  crypto,
  openRegistry,
  operator,
  type Opened,
  signing,
  system,
  type Claims,
} from "./registry.ts";
import { slowTest } from "../../support/slow.ts";

const account = newKey(crypto, "account");
const other = newKey(crypto, "account");
const user = newKey(crypto, "user");

async function served({ registry }: Opened, key = account.key): Promise<WholeJwt> {
  const decoded = decodeWhole(crypto, (await registry.served(key)) ?? "");
  ok(decoded.ok, "there is no good token");
  return decoded.claims;
}

const flipped = (jwt: string): string => {
  const at = jwt.indexOf(".") + 20;
  return jwt.slice(0, at) + (jwt.charAt(at) === "A" ? "B" : "A") + jwt.slice(at + 1);
};

const own = (claims: Claims, by?: KeyPair): string => accountJwt(account, claims, by);
const exporting = (...subjects: string[]): Claims => ({
  nats: { exports: subjects.map((subject) => ({ name: "e", subject, type: "stream" })) },
});

interface BadPost {
  readonly what: string;
  readonly jwt: () => string;
  readonly words: RegExp;
  readonly to?: string;
}

const BAD: readonly BadPost[] = [
  { what: "nothing", jwt: () => " ", words: /no account token/ },
  { what: "no token", jwt: () => "hello", words: /expected 3 chunks/ },
  { what: "a forged token", jwt: () => flipped(own({})), words: /cannot be read/ },
  { what: "an expired token", jwt: () => own({ exp: crypto.seconds - 1 }), words: /expired/ },
  {
    what: "a token from the far future",
    jwt: () => own({ iat: crypto.seconds + 90_000 }),
    words: /clock/,
  },
  { what: "another account's token", jwt: () => accountJwt(other), words: /different account/ },
  { what: "a token signed by another account", jwt: () => own({}, other), words: /account's key/ },
  {
    what: "a token signed by another operator",
    jwt: () => own({}, newKey(crypto, "operator")),
    words: /account's key/,
  },
  {
    what: "a user's token",
    jwt: () =>
      encodeJwt(crypto, account.seed, account.key, {
        iat: crypto.seconds,
        sub: user.key,
        nats: { type: "user", version: 2 },
      }),
    words: /of kind user/,
  },
  { what: "a path that names no account", jwt: () => own({}), to: "../x", words: /public key/ },
  { what: "a wildcard that the plan forbids", jwt: () => own(exporting("a.>")), words: /"a\.>"/ },
  {
    what: "such a wildcard behind a subject that it replaces",
    jwt: () =>
      own({ nats: { exports: [{ name: "e", subject: "a", Subject: "a.>", type: "stream" }] } }),
    words: /"a\.>"/,
  },
  {
    what: "more exports than servers can compare while others wait",
    jwt: () => own(exporting(...Array.from({ length: 1001 }, (_, i) => `a${i}`))),
    words: /at most 1000 exports/,
  },
  {
    what: "claims that are nested without end",
    jwt: () => {
      let deep: unknown = [];
      for (let i = 0; i < 1000; i++) deep = [deep];
      return own({ nats: { exports: [{ name: "e", subject: "a", type: "stream", deep }] } });
    },
    words: /nested/,
  },
  { what: "claims that servers refuse", jwt: () => own(exporting("a..b")), words: /consecutive/ },
  {
    what: "claims of a wrong type",
    jwt: () => own({ nats: { imports: 7 } }),
    words: /cannot be read/,
  },
  {
    what: "a signing key that is none",
    jwt: () => own({ nats: { signing_keys: ["AAA"] } }),
    words: /not a valid account signing key/,
  },
];

suite("a push is refused and changes nothing:", () => {
  for (const { what, jwt, words, to = account.key } of BAD) {
    test(what, async () => {
      const opened = await openRegistry();
      await opened.registry.push(account.key, own({ iat: crypto.seconds - 10, name: "old" }), "");
      const before = await served(opened);
      await rejects(opened.registry.push(to, jwt(), ""), (error: unknown) => {
        ok(error instanceof Refusal);
        match(error.message, words);
        ok(error.status >= 400 && error.status < 500);
        return true;
      });
      deepEqual(await served(opened), before);
    });
  }
});

test("a push keeps the user's claims and applies the plan's limits", async () => {
  const opened = await openRegistry();
  const signer = newKey(crypto, "account");
  const nats = {
    description: "mine",
    info_url: "http://example.com",
    exports: [{ name: "e", subject: "help", type: "service", response_type: "Singleton" }],
    imports: [{ name: "i", subject: "news", type: "stream", account: other.key }],
    signing_keys: [signer.key],
    strict_signing_key_usage: true,
    revocations: { [user.key]: 5 },
    default_permissions: { pub: { deny: ["x"] }, sub: {} },
    mappings: { a: [{ subject: "b", weight: 100 }] },
    trace: { dest: "trace.here", sampling: 50 },
  };
  await opened.registry.push(account.key, own({ name: "Mine", nats }), "");
  const token = await served(opened);
  equal(token.name, "Mine");
  equal(token.issuer, signing.key);
  deepEqual(token.nats, {
    ...nats,
    limits: DEFAULT_PLANS[0]?.limits,
    type: "account",
    version: 2,
  });
  deepEqual(opened.published, [account.key]);
});

test("a known signing key of the account may push, one that only the new token names may not", async () => {
  const { registry } = await openRegistry();
  const signer = newKey(crypto, "account");
  const nats = { signing_keys: [signer.key] };
  await rejects(registry.push(account.key, own({ nats }, signer), ""), /account's key/);
  await registry.push(account.key, own({ nats }), "");
  await registry.push(account.key, own({ nats, name: "by signer" }, signer), "");

  // Whoever may only make users of one role must not change what the role says, or anything else.
  const template = { subs: -1, data: -1, payload: -1, pub: { allow: ["a"] }, sub: {} };
  const scope = { kind: "user_scope", key: signer.key, role: "reader", template };
  await registry.push(account.key, own({ nats: { signing_keys: [scope] } }), "");
  await rejects(registry.push(account.key, own({ nats }, signer), ""), /account's key/);
});

test("an older JWT is refused, an equal one is accepted, and the served issue time never decreases", async () => {
  const opened = await openRegistry();
  const { registry } = opened;
  const now = crypto.seconds;
  await registry.push(account.key, own({ iat: now, name: "new" }), "");
  const { issuedAt } = await served(opened);
  await rejects(registry.push(account.key, own({ iat: now - 1, name: "old" }), ""), /older/);
  await registry.push(account.key, own({ iat: now, name: "same second" }), "");
  const token = await served(opened);
  equal(token.name, "same second");
  ok(token.issuedAt > issuedAt, "tools keep the newer token");
});

test("pushing back a pulled JWT does not restore an earlier plan", async () => {
  const opened = await openRegistry();
  const { registry } = opened;
  // The user's clock runs behind ours: our times must not count for it.
  const behind = crypto.seconds - 1000;
  await registry.push(account.key, own({ iat: behind, nats: { description: "1" } }), "");
  const first = (await registry.served(account.key)) ?? "";
  await registry.change(account.key, account.key, "plan", () => ({ plan: "Developer" }));
  await registry.push(account.key, first, "");
  deepEqual((await served(opened)).nats["limits"], DEFAULT_PLANS[1]?.limits);
  await registry.push(account.key, own({ iat: behind + 1, nats: { description: "2" } }), "");
  await rejects(registry.push(account.key, first, ""), /older/);
  equal((await served(opened)).nats["description"], "2");
});

test("new accounts are rate-limited per address, and pushes of known accounts are not", async () => {
  const { registry } = await openRegistry(undefined, {
    newAccounts: { perAddress: 2, every: 1000 },
  });
  const open = (address: string): Promise<unknown> => {
    const fresh = newKey(crypto, "account");
    return registry.push(fresh.key, accountJwt(fresh), address);
  };
  await registry.push(account.key, own({}), "1.1.1.1");
  await open("1.1.1.1");
  await rejects(open("1.1.1.1"), /too many new accounts/);
  await registry.push(account.key, own({}), "1.1.1.1");
  await open("2.2.2.2");
  crypto.time += 1001;
  await open("1.1.1.1");
});

slowTest(
  "an account that pushes without end fills no disk, and holds up no other one",
  async () => {
    const most = 100_000;
    const { registry, disk } = await openRegistry(undefined, {}, undefined, most);
    const pushAll = async (): Promise<void> => {
      for (let i = 0; i < 500; i++) await registry.push(account.key, own({}), "");
    };
    await rejects(pushAll(), /too often today/);
    ok(disk.journal.length > most / 2 && disk.journal.length < most * 1.1);
    const plan = registry.change(account.key, account.key, "plan", () => ({ plan: "Developer" }));
    await rejects(plan, /too often today/);
    await registry.push(other.key, accountJwt(other), "");
    // Whoever runs the service may do what it takes.
    await registry.change(account.key, "operator", "suspend", () => ({ state: "suspended" }));
    await registry.change(account.key, "operator", "resume", () => ({ state: "active" }));
    crypto.time += 24 * 60 * 60 * 1000;
    await registry.push(account.key, own({}), "");
  },
);

test("other limits or another signing key sign exactly the accounts that they concern", async () => {
  const opened = await openRegistry();
  const { registry, published } = opened;
  await registry.push(account.key, own({}), "");
  await registry.push(other.key, accountJwt(other), "");
  await registry.change(other.key, other.key, "plan", () => ({ plan: "Developer" }));
  published.length = 0;
  equal(await registry.refresh(), 0);
  const plans = DEFAULT_PLANS.map((plan) =>
    plan.name === "Free" ? { ...plan, limits: { ...plan.limits, conn: 3 } } : plan,
  );
  registry.settings = { ...registry.settings, plans };
  equal(await registry.refresh(), 1);
  deepEqual(published, [account.key]);
  equal((await served(opened)).nats["limits"] instanceof Object, true);
  const signer = newKey(crypto, "operator");
  registry.settings = {
    ...registry.settings,
    signer,
    operators: [operator.key, signing.key, signer.key],
  };
  equal(await registry.refresh(), 2);
  equal((await served(opened, other.key)).issuer, signer.key);
});

test("a suspended account lets nobody in and takes no push, a deleted one is not served", async () => {
  const opened = await openRegistry();
  const { registry } = opened;
  await registry.push(account.key, own({}), "");
  await registry.change(account.key, "operator", "suspend", () => ({ state: "suspended" }));
  const closed = (await served(opened)).nats["limits"] as Record<string, unknown>;
  deepEqual([closed["conn"], closed["leaf"]], [0, 0]);
  await rejects(registry.push(account.key, own({}), ""), /suspended by the operator/);
  await registry.delete(account.key);
  equal(await registry.served(account.key), null);
  await rejects(registry.push(account.key, own({}), ""), /deleted by the operator/);
});

test("files that were copied into the store are served at once, and then signed anew", async () => {
  const opened = await openRegistry();
  const { registry, disk } = opened;
  await disk.writeAccount(account.key, own({ name: "moved" }, signing));
  equal((await served(opened)).name, "moved");
  const foreign = newKey(crypto, "operator");
  const bad = { [other.key]: "no token", [user.key]: own({}, signing), x: "" };
  for (const [name, jwt] of Object.entries(bad)) await disk.writeAccount(name, jwt);
  const stranger = newKey(crypto, "account");
  await disk.writeAccount(stranger.key, accountJwt(stranger, {}, foreign));
  await disk.writeAccount(system.key, accountJwt(system, {}, signing));
  equal(await registry.adopt(), 1);
  deepEqual(
    [...registry.rows()].map((row) => row.account),
    [account.key],
  );
  deepEqual((await served(opened)).nats["limits"], DEFAULT_PLANS[0]?.limits);
  equal(await registry.served(other.key), null);
});

slowTest("no account gets larger than servers take", async () => {
  const { registry } = await openRegistry();
  const revoking = (count: number): Claims => {
    const keys = Array.from({ length: count }, (_, i) => `U${String(i).padStart(55, "A")}`);
    return { nats: { revocations: Object.fromEntries(keys.map((key) => [key, 1])) } };
  };
  await registry.push(account.key, own(revoking(12_800)), "");
  const served = await registry.served(account.key);
  ok((served?.length ?? Infinity) < 1024 * 1024);
  await rejects(registry.push(account.key, own(revoking(12_880)), ""), /too large for servers/);
  equal(await registry.served(account.key), served);
});
