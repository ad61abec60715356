/** Withdrawals, and changes that must withdraw nothing, which the generated histories do not reach. */
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { hashSync } from "bcryptjs";
import type { AuthorizationOptions } from "../../../../src/config/options.ts";
import type { Server } from "../../../../src/server/index.ts";
import { routeAuthorizer } from "../../../../src/server/routes/authorize.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key, TestCrypto } from "../../auth/fixtures.ts";
import { accountToken, operatorToken, SECONDS, token, userToken } from "../../auth/tokens.ts";
import { PATIENT } from "../../../support/until.ts";
import { isConnected, startSite, withListeners } from "../login/admission-site.ts";
import { credsFile, Operator, present, push, request, seconds, user } from "../operators.ts";
import { type Peer, start, until } from "../peers.ts";
import { connectAs, serveCallout, SIGNING_WAYS } from "./services.ts";

const DEVICE = new Key("user");
const REVOKING = { revocations: { [DEVICE.public]: SECONDS } };

async function admits(t: TestContext, server: Server, account: Key): Promise<boolean> {
  const peer = await present(t, server.inner.clientPort, userToken(account, DEVICE.public), DEVICE);
  return (await peer.until(/PONG|-ERR/)).includes("PONG");
}

function remove(admin: Peer, { key }: Operator, account: Key): Promise<string> {
  const order = token(key, key.public, { accounts: [account.public] }, { iat: seconds() + 60 });
  return request(admin, "$SYS.REQ.CLAIMS.DELETE", order);
}

test("a leaf node's cache follows a deletion at the hub, and a restore with the same JWT", async (t) => {
  const [operator, account, dir] = [new Operator(), new Key("account"), directory()];
  const { system } = operator;
  const { server: hub } = await operator.start(t, {
    resolver: { type: "full", dir: directory(), allowDelete: true, hardDelete: true },
    leafnodes: { port: -1 },
  });
  const remote = { url: hub.leafUrl, account: system.public, credentials: credsFile(system).path };
  const { server: leaf } = await operator.start(t, {
    resolver: { type: "cache", dir, ...PATIENT },
    leafnodes: { remotes: [remote] },
  });
  await leaf.ready({ links: true, ...PATIENT });
  const [admin, jwt] = [await user(t, hub, system), operator.token(account)];
  await push(admin, jwt);
  const client = await user(t, leaf, account);
  await remove(admin, operator, account);
  await client.end();
  assert.ok(!(await admits(t, leaf, account)));
  assert.deepEqual(readdirSync(dir).toSorted(), [`${system.public}.jwt`, "deletions.json"]);
  await push(admin, jwt);
  assert.ok(await admits(t, leaf, account));
});

for (const kind of [
  { type: "cache" },
  { type: "full", allowDelete: true, hardDelete: true },
] as const)
  test(`a deletion without a tombstone outlasts a restart, and so does a restore: ${kind.type}`, async (t) => {
    const [operator, dir] = [new Operator(), directory()];
    const account = operator.account();
    const more = { resolver: { ...kind, dir } };
    const { server: first } = await operator.start(t, more);
    const admin = await user(t, first, operator.system);
    mkdirSync(join(dir, "deletions.json"));
    assert.match(await remove(admin, operator, account), /"error".*could not record/);
    rmdirSync(join(dir, "deletions.json"));
    assert.doesNotMatch(await remove(admin, operator, account), /"error"/);
    await first.stop();
    const { server: second } = await operator.start(t, more);
    assert.ok(!(await admits(t, second, account)));
    await push(await user(t, second, operator.system), operator.preload.get(account.public) ?? "");
    await second.stop();
    assert.ok(await admits(t, (await operator.start(t, more)).server, account));
  });

test("a resolver reads version 1 of deletions.json, and refuses another", async (t) => {
  const [operator, dir] = [new Operator(), directory()];
  const account = operator.account();
  const startWith = (version: number) => {
    const text = `{"version":${version},"accounts":{"${account.public}":${seconds() + 60}}}`;
    writeFileSync(join(dir, "deletions.json"), text);
    return operator.start(t, { resolver: { type: "cache", dir } });
  };
  await assert.rejects(startWith(2), {
    code: "BAD_OPTIONS",
    message: /deletions.json: its version/,
  });
  assert.ok(!(await admits(t, (await startWith(1)).server, account)));
});

test("a cache keeps a revocation that arrives before the account's first login", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const { server } = await operator.start(t, { resolver: { type: "cache", dir: directory() } });
  await push(await user(t, server, operator.system), operator.token(account, REVOKING));
  assert.ok(!(await admits(t, server, account)));
});

test("an unchanged preload does not undo a revocation from its own second", async (t) => {
  const [operator, account] = [new Operator(), new Key("account")];
  operator.preload.set(account.public, accountToken(operator.key, account.public));
  const more = { resolver: { type: "full", dir: directory() } } as const;
  const { server } = await operator.start(t, more);
  await push(
    await user(t, server, operator.system),
    accountToken(operator.key, account.public, REVOKING),
  );
  await server.reload(operator.options(more));
  assert.ok(!(await admits(t, server, account)));
});

test("removing an operator's signing key spares an account that the same reload signs again", async (t) => {
  const [operator, delegate] = [new Operator(), new Key("operator")];
  const [kept, lost] = [new Key("account"), new Key("account")];
  for (const { public: key } of [kept, lost])
    operator.preload.set(key, accountToken(delegate, key));
  const nats = { system_account: operator.system.public, signing_keys: [delegate.public] };
  const resolver = { type: "full", dir: directory() } as const;
  const { server } = await operator.start(t, {
    resolver,
    operator: [operatorToken(operator.key, nats)],
  });
  const peers = [await user(t, server, kept), await user(t, server, lost)];
  operator.preload.set(kept.public, operator.token(kept));
  await server.reload(operator.options({ resolver }));
  assert.deepEqual(await Promise.all(peers.map(isConnected)), [true, false]);
});

/** An account with a callout, whose service awaits `beforeAnswer`. */
async function withCallout(
  t: TestContext,
  jetstream: boolean,
  beforeAnswer: () => unknown = () => {},
) {
  const [operator, service] = [new Operator(), new Key("user")];
  const claims = { authorization: { auth_users: [service.public] } };
  const account = operator.account(claims);
  const resolver = { type: "full", dir: directory(), allowDelete: true } as const;
  const options = operator.options({ resolver, jetstream, authorization: { timeout: 50_000 } });
  const { server } = await operator.start(t, options);
  const admin = await user(t, server, operator.system);
  const jwt = userToken(account, service.public, { bearer_token: true });
  await serveCallout(await connectAs(server, { jwt }), account, async (key) => {
    await beforeAnswer();
    return userToken(account, key);
  });
  const update = (more: object) => push(admin, operator.token(account, { ...claims, ...more }));
  return { operator, options, server, account, admin, update };
}

test("a push during a callout applies to that login, and the service is asked once", async (t) => {
  const updates = [{}, REVOKING];
  const site = await withCallout(t, false, (): unknown => site.update(updates.shift() ?? {}));
  assert.ok(await admits(t, site.server, site.account));
  assert.equal(updates.length, 1);
  assert.ok(!(await admits(t, site.server, site.account)));
});

for (const jetstream of [false, true])
  test(`a deleted account keeps no subscription until it is restored (JetStream: ${jetstream})`, async (t) => {
    const { operator, options, server, account, admin } = await withCallout(t, jetstream);
    assert.ok(await admits(t, server, account));
    const { sublist, clients } = server.inner.engine.account(account.public);
    await remove(admin, operator, account);
    await until("the clients to close", () => clients.size === 0);
    assert.equal(sublist.count, 0);
    await server.reload(options);
    assert.equal(sublist.count, 0);
    await push(admin, operator.token(account, {}, { iat: seconds() + 120 }));
    const client = await user(t, server, account);
    assert.match(await request(client, "$SYS.REQ.USER.INFO"), new RegExp(account.public));
    if (jetstream) assert.match(await request(client, "$JS.API.INFO"), /not enabled for account/);
  });

test("removing the last proxy closes the callout users that came through it, and no others", async (t) => {
  const [issuer, proxy] = [new Key("account"), new Key("user")];
  const authorization = {
    timeout: 50_000,
    users: [{ user: "service", password: "pw" }],
    authCallout: { issuer: issuer.public, authUsers: ["service"] },
  };
  const site = await startSite(t, { authorization, proxies: { trusted: [{ key: proxy.public }] } });
  const service = await connectAs(site.server, { user: "service", pass: "pw" });
  await serveCallout(service, issuer, (key) => userToken(issuer, key, {}, { aud: "$G" }));
  const peers = [(await site.logIn("client")).peer];
  for (const way of SIGNING_WAYS)
    peers.push((await site.logIn(way, (nonce) => ({ proxy_sig: proxy.sign(nonce) }))).peer);
  assert.ok(peers.every(({ closed }) => !closed));
  await site.server.reload(withListeners({ authorization }));
  assert.deepEqual(await Promise.all(peers.map(isConnected)), [
    true,
    ...SIGNING_WAYS.map(() => false),
  ]);
});

test("a user that the hook of attach has named ends with its account", async (t) => {
  const options = (accounts: object) =>
    withListeners({ mqtt: null, accounts: { B: {}, ...accounts } });
  const site = await startSite(t, options({ A: {} }), { authenticate: () => ({ account: "A" }) });
  const peers = [(await site.logIn("attached")).peer, (await site.logIn("attachedLeaf")).peer];
  await site.server.reload(options({ A: {} }));
  assert.deepEqual(await Promise.all(peers.map(isConnected)), [true, true]);
  await site.server.reload(options({}));
  assert.deepEqual(await Promise.all(peers.map(isConnected)), [false, false]);
});

test("a rotated route stays when its password is hashed, and when the next rotation names it in plain text", async (t) => {
  const { server } = await start(t);
  const route = {
    user: "r",
    pass: "one",
    tls: null,
    host: "",
    isWaiting: () => true,
    isAgain: true,
    knownPasswords: new Set<string>(),
  };
  const stays = (password: string, previousPassword = "") =>
    new Promise<boolean | undefined>((resolve) => {
      const rules = {
        authorization: { user: "r", password } as AuthorizationOptions,
        tls: null,
        routes: [],
        previousPassword,
      };
      const verdict = routeAuthorizer(
        rules,
        new TestCrypto(),
        server.inner.engine,
      )?.(route, resolve);
      if (verdict !== null) resolve(verdict);
    });
  assert.equal(await stays("two", "one"), true);
  assert.equal(await stays(hashSync("two", 4)), true);
  assert.equal(await stays("three", "two"), true);
  assert.equal(await stays("three"), true);
  assert.equal(await stays(hashSync("four", 4)), false);
});
