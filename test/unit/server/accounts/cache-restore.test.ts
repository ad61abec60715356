/** A `cache` drops its record of a deletion when the other resolvers still have the account, and only then. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { DELETED_JWT, LookupAnswers } from "../../../../src/auth/index.ts";
import type { Server } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { token, userToken } from "../../auth/tokens.ts";
import { PATIENT } from "../../../support/until.ts";
import { credsFile, Operator, present, push, request, seconds, user } from "../operators.ts";
import { logged, until } from "../peers.ts";

const operator = new Operator();
const NOW = seconds();
const ACCOUNT = new Key("account");
const issue = (age: number, nats = {}) => operator.token(ACCOUNT, nats, { iat: NOW - age });
const JWT = issue(3600);
const DELETION = token(
  operator.key,
  operator.key.public,
  { accounts: [ACCOUNT.public] },
  { iat: NOW },
);
const LOOKUP = `$SYS.REQ.ACCOUNT.${ACCOUNT.public}.CLAIMS.LOOKUP`;
const inSystem = { account: operator.system.public };
const authorization = { timeout: 50_000 };
/** A restore waits for the resolver's timeout. On a busy machine a lookup may miss this one, so the tests repeat it. */
const SHORT = 200;

async function admits(t: TestContext, server: Server): Promise<boolean> {
  const key = new Key("user");
  const peer = await present(t, server.inner.clientPort, userToken(ACCOUNT, key.public), key);
  return (await peer.until(/PONG|-ERR/)).includes("PONG");
}

/** A folder in which 0.9.0 has recorded the deletion. */
function recorded(): string {
  const dir = directory();
  const text = `{"version":1,"accounts":{"${ACCOUNT.public}":${NOW}}}\n`;
  writeFileSync(join(dir, "deletions.json"), text);
  return dir;
}

const remoteTo = (url: string) => ({
  url,
  ...inSystem,
  credentials: credsFile(operator.system).path,
});

async function startHub(t: TestContext, deleting: object) {
  const resolver = { type: "full", dir: directory(), ...deleting } as const;
  const { server } = await operator.start(t, { resolver, authorization, leafnodes: { port: -1 } });
  const admin = await user(t, server, operator.system);
  await push(admin, JWT);
  return { server, admin, remove: () => request(admin, "$SYS.REQ.CLAIMS.DELETE", DELETION) };
}

async function startSite(t: TestContext, hub: Server, resolver: { dir: string; timeout: number }) {
  const site = await operator.start(t, {
    resolver: { type: "cache", ...resolver },
    authorization,
    leafnodes: { remotes: [remoteTo(hub.leafUrl)] },
  });
  await site.server.ready({ links: true, ...PATIENT });
  return site;
}

/** Starts a leaf node of `server` that has the JWT, and waits until it answers lookups. */
async function startFull(t: TestContext, server: Server): Promise<void> {
  const { server: leaf } = await operator.start(t, {
    resolver: { type: "full", dir: directory() },
    resolverPreload: { ...Object.fromEntries(operator.preload), [ACCOUNT.public]: JWT },
    leafnodes: { remotes: [remoteTo(server.leafUrl)] },
  });
  await leaf.ready({ links: true, ...PATIENT });
  await request(await user(t, server, operator.system), LOOKUP);
}

test("a cache admits an account again whose deletion the hub has refused, also offline afterwards", async (t) => {
  const [hub, dir] = [await startHub(t, {}), directory()];
  const { server, log } = await startSite(t, hub.server, { dir, timeout: SHORT });
  await until("the first login", () => admits(t, server));
  const client = await user(t, server, ACCOUNT);
  await hub.remove();
  await client.end();
  await until("the restore", () => admits(t, server));
  await logged(log, new RegExp(`Account ${ACCOUNT.public} restored`));
  await server.stop();
  assert.ok(
    await admits(t, (await operator.start(t, { resolver: { type: "cache", dir } })).server),
  );
});

test("a cache follows a restoring push that it has missed, also with a record of 0.9.0", async (t) => {
  const hub = await startHub(t, { allowDelete: true, hardDelete: true });
  await hub.remove();
  assert.equal(await push(hub.admin, JWT), "jwt updated");
  const { server } = await startSite(t, hub.server, { dir: recorded(), timeout: SHORT });
  await until("the restore", () => admits(t, server));
});

for (const where of ["hub", "site"] as const)
  test(`a stale answer from the ${where} revives nothing at a cache`, async (t) => {
    const hub = await startHub(t, { allowDelete: true });
    await hub.remove();
    const site = await startSite(t, hub.server, { dir: recorded(), ...PATIENT });
    ({ hub, site })[where].server.subscribe(LOOKUP, (one) => one.respond(JWT), inSystem);
    for (let i = 0; i < 2; i++) assert.ok(!(await admits(t, site.server)));
  });

test("a cache's own program revives nothing while the hub does not answer", async (t) => {
  const { server: hub } = await operator.start(t, { leafnodes: { port: -1 } });
  const { server, log } = await startSite(t, hub, { dir: recorded(), timeout: SHORT });
  server.subscribe(LOOKUP, (one) => one.respond(JWT), inSystem);
  assert.ok(!(await admits(t, server)));
  await logged(log, /jwt was deleted: .* push it again/);
});

test("a stale leaf node revives nothing at a cache that is cut off from its hub", async (t) => {
  const { server: hub } = await operator.start(t, { leafnodes: { port: -1 } });
  const { server } = await operator.start(t, {
    resolver: { type: "cache", dir: recorded(), timeout: SHORT },
    authorization,
    leafnodes: {
      port: -1,
      remotes: [{ ...remoteTo(hub.leafUrl), credentials: credsFile(new Key("account")).path }],
    },
  });
  await startFull(t, server);
  assert.ok(!(await admits(t, server)));
});

test("a stale leaf node revives nothing at a cache whose hub does not answer in time", async (t) => {
  const { server: hub } = await operator.start(t, { leafnodes: { port: -1 } });
  const { server } = await operator.start(t, {
    resolver: { type: "cache", dir: recorded(), timeout: SHORT },
    authorization,
    leafnodes: { port: -1, remotes: [remoteTo(hub.leafUrl)] },
  });
  await server.ready({ links: true, ...PATIENT });
  await startFull(t, server);
  assert.ok(!(await admits(t, server)));
});

test("a cache without a hub restores an account from a full resolver below it", async (t) => {
  const { server } = await operator.start(t, {
    resolver: { type: "cache", dir: recorded(), timeout: SHORT },
    authorization,
    leafnodes: { port: -1 },
  });
  await startFull(t, server);
  await until("the restore", () => admits(t, server));
});

test("a deletion during the lookup keeps the account out", async (t) => {
  const hub = await startHub(t, {});
  const { server } = await startSite(t, hub.server, { dir: recorded(), timeout: SHORT });
  server.subscribe(
    LOOKUP,
    () => server.publish("$SYS.REQ.CLAIMS.DELETE", DELETION, inSystem),
    inSystem,
  );
  assert.ok(!(await admits(t, server)));
});

test("a restore takes two rounds and the newest JWT, and an empty answer in either prevents it", () => {
  const [older, refused] = [issue(7200), { ok: false, error: DELETED_JWT }];
  const outcomeOf = (...events: (string | null)[]) => {
    const answers = new LookupAnswers(3, (jwt) => jwt !== "reissued");
    const results = events.map((one) =>
      one === null ? answers.timedOut() : answers.take(one, true),
    );
    assert.ok(results.slice(0, -1).every((result) => result === null));
    return results.at(-1);
  };
  assert.deepEqual(outcomeOf(older, JWT, null, older), {
    ok: true,
    jwt: JWT,
    undoesDeletion: true,
  });
  assert.deepEqual(outcomeOf(JWT, "reissued"), { ok: true, jwt: "reissued" });
  for (const events of [
    [JWT, ""],
    ["", JWT],
    [JWT, null, ""],
    [JWT, null, null],
  ])
    assert.deepEqual(outcomeOf(...events), refused);
});

test("a member with hard_delete needs another push, and its log says so", async (t) => {
  const hub = await startHub(t, {});
  const { server, log } = await operator.start(t, {
    resolver: {
      type: "full",
      dir: recorded(),
      allowDelete: true,
      hardDelete: true,
      interval: 10,
      ...PATIENT,
    },
    authorization,
    leafnodes: { remotes: [remoteTo(hub.server.leafUrl)] },
  });
  const remedy = `to restore account ${ACCOUNT.public}, push it again`;
  await logged(log, new RegExp(`^warn Another server still has a deleted JWT: ${remedy}`));
  assert.ok(!(await admits(t, server)));
  await logged(log, new RegExp(`^warn Account fetch failed: jwt was deleted: ${remedy}`));
  assert.equal(log.filter((line) => line.includes("Another server")).length, 1);
  await push(hub.admin, JWT);
  await until("the push", () => admits(t, server));
});
