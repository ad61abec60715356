import assert from "node:assert/strict";
import {
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Key } from "../../auth/fixtures.ts";
import {
  activationToken,
  accountToken,
  operatorToken,
  scopedToken,
  token,
  userToken,
} from "../../auth/tokens.ts";
import { Operator, outcome, present, push, request, seconds, user } from "../operators.ts";
import { logged, until } from "../peers.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { slowTest } from "../../../support/slow.ts";

const LIMITS = {
  subs: -1,
  data: -1,
  payload: -1,
  imports: -1,
  exports: -1,
  wildcards: true,
  conn: -1,
  leaf: -1,
};

test("tokens decide who gets in, and accounts are apart", async (t) => {
  const operator = new Operator();
  const [a, b] = [operator.account(), operator.account()];
  const { server } = await operator.start(t);
  const [one, other] = [await user(t, server, a), await user(t, server, b)];
  other.send("SUB > 1\r\nPING\r\n");
  await other.until(/PONG/);
  one.send("PUB foo 1\r\nx\r\nPING\r\n");
  await one.until(/PONG/);
  other.received = "";
  other.send("PING\r\n");
  await other.until(/PONG/);
  assert.doesNotMatch(other.received, /MSG /);

  const key = new Key("user");
  const stranger = userToken(new Key("account"), key.public);
  for (const jwt of [stranger, "garbage", "", userToken(a, new Key("user").public)]) {
    const peer = await present(t, server.inner.clientPort, jwt, key);
    await peer.end();
    assert.match(peer.received, /^-ERR 'Authorization Violation'\r\n$/);
  }
});

test("max_template_size refuses a user, names the account, and follows a reload", async (t) => {
  const operator = new Operator();
  const [signer, key] = [new Key("account"), new Key("user")];
  const template = { subs: -1, payload: -1, pub: { allow: ["{{name()}}.>"] } };
  const scope = { kind: "user_scope", key: signer.public, role: "r", template };
  const account = operator.account({ signing_keys: [scope] });
  const { server, log } = await operator.start(t, { maxTemplateSize: 100 });
  const jwt = scopedToken(signer, account, key.public, {}, { name: "n".repeat(200) });
  const refused = await present(t, server.inner.clientPort, jwt, key);
  await refused.end();
  assert.match(refused.received, /^-ERR 'Authorization Violation'/);
  await logged(log, new RegExp(`Account "${account.public}" reached max_template_size`));
  await server.reload(operator.options({ maxTemplateSize: 300 }));
  const admitted = await present(t, server.inner.clientPort, jwt, key);
  admitted.send("PING\r\n");
  await admitted.until(/PONG/);
});

test("logins of accounts that are not pinned are counted, also over a reload", async (t) => {
  const operator = new Operator();
  const [pinned, other] = [operator.account(), operator.account()];
  const options = { resolverPinnedAccounts: [pinned.public] };
  const { server } = await operator.start(t, options);
  await user(t, server, pinned);
  const fails = async (): Promise<unknown> => {
    const system = await user(t, server, operator.system);
    const answer = await request(system, "$SYS.REQ.SERVER.PING.VARZ", "");
    return JSON.parse(answer).data.pinned_account_fails;
  };
  assert.equal(await fails(), undefined);
  const key = new Key("user");
  const refused = await present(t, server.inner.clientPort, userToken(other, key.public), key);
  await refused.end();
  assert.match(refused.received, /^-ERR 'Authorization Violation'/);
  await server.reload(operator.options({ ...options, debug: true }));
  assert.equal(await fails(), 1);
});

test("monitoring names connections by their account's token, and shows what accounts import from the server's", async (t) => {
  const operator = new Operator();
  const account = new Key("account");
  const mappings = { "m.a": [{ subject: "m.b", weight: 50 }] };
  const service_latency = { sampling: 50, results: "lat" };
  const service = { type: "service", service_latency };
  const exports = [
    { ...service, name: "one", subject: "one" },
    { ...service, name: "many", subject: "many", response_type: "Stream" },
  ];
  const claims = { mappings, exports };
  operator.preload.set(account.public, operator.token(account, claims, { name: "Acme" }));
  const { server } = await operator.start(t);
  await user(t, server, account);
  const system = await user(t, server, operator.system);
  const about = `$SYS.REQ.ACCOUNT.${account.public}`;
  const { data } = JSON.parse(await request(system, `${about}.CONNZ`, '{"auth":true}'));
  assert.equal(data.connections[0].name_tag, "Acme");
  const detail = JSON.parse(await request(system, `${about}.INFO`)).data;
  assert.deepEqual(detail.mappings["m.a"].at(-1), { subject: "m.a", weight: 100 });
  // Several answers to a request are not measured.
  const measured = detail.exports.map((one: { service_latency?: unknown }) => one.service_latency);
  assert.deepEqual(measured, [service_latency, undefined]);
  const taken = detail.imports.map((one: { to: string }) => one.to);
  assert.ok(taken.includes("$SYS.REQ.USER.INFO"), taken.join());
});

test("a pushed account is usable at once, stays over a restart, and is gone when deleted", async (t) => {
  const operator = new Operator();
  const account = new Key("account");
  const dir = directory();
  const { server } = await operator.startFull(t, dir);
  const system = await user(t, server, operator.system);
  const key = new Key("user");
  const early = await present(t, server.inner.clientPort, userToken(account, key.public), key);
  await early.end();
  assert.equal(await push(system, operator.token(account)), "jwt updated");
  await user(t, server, account);
  assert.equal(statSync(join(dir, `${account.public}.jwt`)).mode & 0o777, 0o600);
  await server.stop();

  const again = (await operator.startFull(t, dir)).server;
  const client = await user(t, again, account);
  const admin = await user(t, again, operator.system);
  const generic = { type: "generic", version: 2, accounts: [account.public] };
  const order = token(operator.key, operator.key.public, generic, { iat: seconds() + 60 });
  assert.equal(
    outcome(await request(admin, "$SYS.REQ.CLAIMS.DELETE", order)),
    "deleted 1 accounts",
  );
  await client.end();
  assert.match(client.received, /-ERR 'Account Authentication Expired'/);
  const late = await present(t, again.inner.clientPort, userToken(account, key.public), key);
  await late.end();
  assert.deepEqual(
    readdirSync(dir).toSorted(),
    [`${account.public}.jwt.deleted`, `${operator.system.public}.jwt`].toSorted(),
  );
});

test("new claims reach live connections: revocations, signing keys, limits, permissions", async (t) => {
  const operator = new Operator();
  const [account, signer] = [new Key("account"), new Key("account")];
  const { server } = await operator.startFull(t);
  const system = await user(t, server, operator.system);
  await push(system, operator.token(account, { signing_keys: [signer.public] }));
  const login = async (issuer: Key, nats = {}, top = {}): ReturnType<typeof present> => {
    const key = new Key("user");
    const jwt = userToken(issuer, key.public, nats, { iat: seconds(), ...top });
    const peer = await present(t, server.inner.clientPort, jwt, key);
    await peer.until(/PONG/);
    peer.received = "";
    return peer;
  };
  const plain = await login(account);
  const old = await login(account, {}, { iat: seconds() - 100 });
  const signed = await login(signer, { issuer_account: account.public });
  const bearer = await login(account, { bearer_token: true });
  plain.send("SUB foo 1\r\nSUB bar 2\r\nPING\r\n");
  await plain.until(/PONG/);

  const claims = {
    limits: { ...LIMITS, disallow_bearer: true },
    revocations: { "*": seconds() - 50 },
    default_permissions: { sub: { allow: ["foo", "box.>"] }, pub: {} },
  };
  assert.equal(await push(system, operator.token(account, claims)), "jwt updated");
  await old.end();
  assert.match(old.received, /-ERR 'User Authentication Revoked'/);
  await signed.end();
  assert.doesNotMatch(signed.received, /-ERR/);
  await bearer.end();
  assert.match(bearer.received, /-ERR 'Authorization Violation'/);
  await plain.until(/Permissions Violation for Subscription to "bar" \(sid "2"\)/);
  assert.ok(!plain.closed);

  assert.equal(
    await push(system, operator.token(account, { limits: { ...LIMITS, subs: 1 } })),
    "jwt updated",
  );
  await plain.end();
  assert.match(plain.received, /-ERR 'maximum subscriptions exceeded'/);
});

test("lowering the connection limit closes the newest connections", async (t) => {
  const operator = new Operator();
  const account = new Key("account");
  const { server } = await operator.startFull(t);
  const system = await user(t, server, operator.system);
  await push(system, operator.token(account));
  const first = await user(t, server, account);
  const second = await user(t, server, account);
  await push(system, operator.token(account, { limits: { ...LIMITS, conn: 1 } }));
  await second.end();
  assert.match(second.received, /-ERR 'maximum account active connections exceeded'/);
  first.send("PING\r\n");
  await first.until(/PONG/);
});

slowTest(
  "an account that expires takes its connections with it, and comes back when renewed",
  async (t) => {
    const operator = new Operator();
    const account = new Key("account");
    const { server } = await operator.startFull(t);
    const system = await user(t, server, operator.system);
    await push(system, operator.token(account));
    const client = await user(t, server, account);
    const expiring = (validity: number): Promise<string> =>
      push(system, operator.token(account, {}, { exp: seconds() + validity }));
    // A machine that takes longer than that gets more time.
    for (let validity = 1; !/updated/.test(await expiring(validity)); validity *= 2);
    await client.end();
    assert.match(client.received, /-ERR 'Account Authentication Expired'/);
    const key = new Key("user");
    const late = await present(t, server.inner.clientPort, userToken(account, key.public), key);
    await late.end();
    await push(system, operator.token(account));
    await user(t, server, account);
  },
);

slowTest("an import by activation token holds while the token does", async (t) => {
  const operator = new Operator();
  const [a, b] = [new Key("account"), new Key("account")];
  const { server } = await operator.startFull(t);
  const system = await user(t, server, operator.system);
  const exports = [{ name: "e", subject: "private.*", type: "stream", token_req: true }];
  let expires = 0;
  /** The importer first: it waits for its exporter. */
  const share = async (validity: number): Promise<void> => {
    expires = seconds() + validity;
    const subject = "private.*";
    const grant = activationToken(a, b.public, { subject }, { exp: expires });
    const imported = { name: "e", subject, account: a.public, type: "stream", token: grant };
    await push(system, operator.token(b, { imports: [imported] }));
    await push(system, operator.token(a, { exports }));
  };
  await share(1);
  const listener = await user(t, server, b);
  listener.send("SUB private.x 1\r\nPING\r\n");
  await listener.until(/PONG/);
  const speaker = await user(t, server, a);
  const hears = async (): Promise<boolean> => {
    speaker.received = listener.received = "";
    speaker.send("PUB private.x 2\r\nhi\r\nPING\r\n");
    await speaker.until(/PONG/);
    listener.send("PING\r\n");
    await listener.until(/PONG/);
    return listener.received.includes("MSG private.x 1 2\r\nhi");
  };
  // A busy machine may not get there before the token ends: then one that lasts longer.
  for (let validity = 2; !(await hears()); validity *= 2) {
    assert.ok(validity < 100, "the import never holds");
    if (seconds() >= expires) await share(validity);
    else await sleep(20);
  }
  while (seconds() <= expires) await sleep(100);
  while (await hears()) assert.ok(seconds() < expires + 100, "the import holds without its token");
});

slowTest(
  "a server without its system account's JWT admits that account's users so that they can push it",
  async (t) => {
    const operator = new Operator();
    const { server, log } = await operator.start(t, {
      resolver: { type: "full", dir: directory() },
      resolverPreload: {},
    });
    await logged(log, /Using bootstrapping system account/);
    const system = await user(t, server, operator.system);
    assert.equal(await push(system, operator.token(operator.system)), "jwt updated");
    await logged(log, /System account fetched and updated/);
  },
);

slowTest("a reload reads the directory of a resolver anew", async (t) => {
  const operator = new Operator();
  const [account, dir] = [new Key("account"), directory()];
  const { server } = await operator.startFull(t, dir);
  const put = async (more = {}): Promise<void> => {
    writeFileSync(join(dir, `${account.public}.jwt`), operator.token(account, more));
    const resolver = { type: "full", dir, allowDelete: true } as const;
    await server.reload({ ...operator.options(), resolver, resolverPreload: {} });
  };
  await put();
  // More than one turn can close, while their logins could be checked again.
  const clients = await Promise.all(Array.from({ length: 100 }, () => user(t, server, account)));
  await put({ revocations: { "*": Math.floor(Date.now() / 1000) + 3600 } });
  assert.equal(server.inner.engine.account(account.public).clients.size, 0);
  for (const client of clients) {
    await client.end();
    assert.match(client.received, /Authentication Revoked/);
  }
});

slowTest(
  "the log and the counters say when a resolver's limit takes effect, and a reload changes it",
  async (t) => {
    const operator = new Operator();
    const resolver = { type: "full", dir: directory(), limit: 1 } as const;
    const { server, log } = await operator.start(t, { resolver });
    const system = await user(t, server, operator.system);
    const refused = new Key("account");
    assert.match(await push(system, operator.token(refused)), /store is full/);
    await logged(log, /reached limit of the resolver: /);
    const [reached] = server.inner.engine.limits.reached;
    assert.deepEqual([reached?.account, reached?.times], [refused.public, 1]);
    for (let i = 0; i < 260; i++) await push(system, operator.token(new Key("account")));
    const last = [...server.inner.engine.limits.reached].at(-1);
    assert.deepEqual([last?.account, last?.times], [operator.system.public, 5]);
    await server.reload({ ...operator.options(), resolver: { ...resolver, limit: 2 } });
    assert.equal(await push(system, operator.token(new Key("account"))), "jwt updated");
    assert.ok(!log.some((line) => line.includes("need a restart")));
    await server.reload({ ...operator.options(), resolver: { ...resolver, type: "cache" } });
    await logged(log, /The resolver stays as it is: /);
    assert.equal(log.filter((line) => line.includes("resolver limit")).length, 1);
  },
);

test("an older token replaces no newer one that a cache has dropped", async (t) => {
  const operator = new Operator();
  const account = new Key("account");
  const resolver = { type: "cache", dir: directory(), limit: 5 } as const;
  const issued = (iat: number): string => operator.token(account, {}, { iat });
  writeFileSync(join(resolver.dir, `${account.public}.jwt`), issued(seconds()));
  const { server } = await operator.start(t, { resolver });
  await user(t, server, account);
  const system = await user(t, server, operator.system);
  await push(system, operator.token(operator.system));
  await server.reload({ ...operator.options(), resolver: { ...resolver, limit: 1 } });
  assert.deepEqual(readdirSync(resolver.dir), [`${operator.system.public}.jwt`]);
  assert.match(await push(system, issued(seconds() - 100)), /older than the stored jwt/);
});

test("deleting the file of a token that is dated ahead makes way for the right one", async (t) => {
  const operator = new Operator();
  const [account, dir] = [new Key("account"), directory()];
  const { server } = await operator.startFull(t, dir);
  const system = await user(t, server, operator.system);
  await push(system, operator.token(account, {}, { iat: seconds() + 86_400 }));
  await user(t, server, account);
  assert.match(await push(system, operator.token(account)), /older than the stored jwt/);
  rmSync(join(dir, `${account.public}.jwt`));
  assert.equal(await push(system, operator.token(account)), "jwt updated");
});

for (const state of ["unknown", "stored", "loaded"])
  test(`no push replaces a file that cannot be read; the account is ${state}`, async (t) => {
    const operator = new Operator();
    const [account, dir] = [new Key("account"), directory()];
    const { server } = await operator.startFull(t, dir);
    const system = await user(t, server, operator.system);
    const [jwt, file] = [operator.token(account), join(dir, `${account.public}.jwt`)];
    if (state !== "unknown") await push(system, jwt);
    if (state === "loaded") await user(t, server, account);
    rmSync(file, { force: true });
    // Nobody can read a link to a directory, but a new file could take its place.
    symlinkSync(dir, file);
    assert.match(await push(system, operator.token(account)), /EISDIR/);
    unlinkSync(file);
    assert.equal(await push(system, jwt), "jwt updated");
    assert.equal(readFileSync(file, "utf8"), jwt);
  });

test("a reload that waits for the resolver ends before the next one begins", async (t) => {
  const operator = new Operator();
  const resolver = { type: "full", dir: directory() } as const;
  const { server } = await operator.start(t, { resolver });
  const steps: string[] = [];
  const { inner } = server;
  const [use, done] = [inner.useOptions.bind(inner), (): number => steps.push("done")];
  t.mock.method(inner, "useOptions", (...given: Parameters<typeof use>) => {
    steps.push(`use ${given[0].maxConnections}`);
    use(...given);
  });
  t.mock.method(inner.events, "reloaded", done);
  const options = { ...operator.options(), resolver };
  await Promise.all(
    [3, 100].map((maxConnections) => server.reload({ ...options, maxConnections })),
  );
  assert.deepEqual(steps, ["use 3", "done", "use 100", "done"]);
});

test("a reload reads the preload of a resolver in memory anew", async (t) => {
  const operator = new Operator();
  const [kept, gone] = [operator.account(), operator.account()];
  const { server, log } = await operator.start(t);
  const [stays, goes] = [await user(t, server, kept), await user(t, server, gone)];
  operator.preload.delete(gone.public);
  operator.preload.set(kept.public, operator.token(kept, { limits: { ...LIMITS, payload: 4 } }));
  await server.reload(operator.options());
  await goes.end();
  assert.ok(log.some((line) => line.includes(`deleting account [removed]: "${gone.public}"`)));
  await until("the new limit", () => {
    if (!stays.closed) stays.send("PUB foo 5\r\nhello\r\n");
    return stays.closed;
  });
  assert.match(stays.received, /Maximum Payload Violation/);
});

test("a server that could not trust anybody does not start, and says why", async (t) => {
  const operator = new Operator();
  const { system, key } = operator;
  const other = new Key("operator");
  const foreign = { [system.public]: accountToken(other, system.public) };
  const newer = operatorToken(key, {
    system_account: system.public,
    assert_server_version: "99.0.0",
  });
  const rows = [
    [{ resolverPreload: {} }, "error resolving system account: account missing"],
    [{ resolverPreload: foreign }, "error resolving system account: account validation failed"],
    [
      { systemAccount: new Key("account").public },
      "system_account in config and operator JWT must be identical",
    ],
    [
      { operator: [newer] },
      `operator ${key.public} expected major version 99 > server major version 2`,
    ],
    [{ defaultSentinel: "x" }, "default sentinel JWT not valid"],
    [
      { resolver: "URL(http://127.0.0.1:1/)", resolverPreload: {} },
      'could not fetch <"http://127.0.0.1:1/">: Get "http://127.0.0.1:1/": ' +
        "dial tcp 127.0.0.1:1: connect: connection refused",
    ],
  ] as const;
  for (const [options, message] of rows) {
    await assert.rejects(operator.start(t, options), { message });
  }
});
