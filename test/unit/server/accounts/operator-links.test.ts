import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { utf8ToLatin1 } from "../../../../src/core/index.ts";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator, credsFile, present, push, request, user } from "../operators.ts";
import { logged, until } from "../peers.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";

const leafnodes = { host: "127.0.0.1", port: -1 };

function remote(port: number, account: Key, credentials: string, more = {}): StartOptions {
  const url = `nats://127.0.0.1:${port}`;
  const one = { url, account: account.public, credentials, ...more };
  return { leafnodes: { reconnect: 100, remotes: [one] } };
}

for (const hub of [false, true]) {
  test(`a remote joins accounts of two operators (hub: ${hub})`, async (t) => {
    const [above, below] = [new Operator(), new Operator()];
    const [there, here] = [above.account(), below.account()];
    const upper = await above.start(t, { leafnodes });
    const creds = credsFile(there);
    const { leafPort } = upper.server.inner;
    const lower = await below.start(t, remote(leafPort, here, creds.path, { hub }));
    await lower.server.ready({ links: true, timeout: 120_000 });
    const listener = await user(t, upper.server, there);
    listener.send("SUB foo 1\r\nPING\r\n");
    await listener.until(/PONG/);
    const speaker = await user(t, lower.server, here);
    const account = lower.server.inner.engine.account(here.public);
    await until("interest", () => account.sublist.match(utf8ToLatin1("foo"), []).length > 0);
    speaker.send("PUB foo 2\r\nhi\r\n");
    await listener.until(/MSG foo 1 2\r\nhi/);
    for (const line of [...upper.log, ...lower.log]) assert.ok(!line.includes(creds.seed));
    assert.ok(!lower.log.some((line) => line.includes("can be read by")));
  });
}

test("a remote whose account cannot be resolved reports that and retries", async (t) => {
  const [above, below] = [new Operator(), new Operator()];
  const there = above.account();
  const upper = await above.start(t, { leafnodes });
  const creds = credsFile(there, 0o644);
  const nowhere = new Key("account");
  const options = remote(upper.server.inner.leafPort, nowhere, creds.path);
  const { log } = await below.start(t, options);
  const line = `error Unable to lookup account ${nowhere.public} for solicited leafnode connection: account missing`;
  await until("two attempts", () => log.filter((one) => one === line).length >= 2);
  await logged(log, /warn Credentials file ".*" can be read by every user of this machine/);
});

test("an account that allows no leaf nodes refuses them", async (t) => {
  const [above, below] = [new Operator(), new Operator()];
  const limits = { subs: -1, payload: -1, imports: -1, exports: -1, conn: -1, leaf: 0 };
  const there = above.account({ limits });
  const upper = await above.start(t, { leafnodes });
  const creds = credsFile(there);
  const options = remote(upper.server.inner.leafPort, below.account(), creds.path);
  const { log } = await below.start(t, options);
  await logged(log, /Leafnode Error 'maximum account active connections exceeded'/);
});

test("leaf nodes count towards their account's connection limit, and are closed when it allows none", async (t) => {
  const [above, below] = [new Operator(), new Operator()];
  const there = above.account();
  const upper = await above.startFull(t, directory(), { leafnodes });
  const admin = await user(t, upper.server, above.system);
  const allow = async (conn: number): Promise<void> => {
    const limits = { subs: -1, payload: -1, imports: -1, exports: -1, conn, leaf: 1 };
    assert.equal(await push(admin, above.token(there, { limits })), "jwt updated");
  };
  await allow(2);
  const creds = credsFile(there);
  const options = remote(upper.server.inner.leafPort, below.account(), creds.path);
  const { server, log } = await below.start(t, options);
  await server.ready({ links: true, timeout: 120_000 });
  const client = await user(t, upper.server, there);
  const key = new Key("user");
  const second = await present(t, upper.server.inner.clientPort, userToken(there, key.public), key);
  await second.until(/maximum account active connections exceeded/);
  await allow(0);
  await client.until(/maximum account active connections exceeded/);
  await logged(log, /Leafnode Error 'maximum account active connections exceeded'/);
});

test("connections from before an auth callout was enabled cannot read its requests", async (t) => {
  const [above, below] = [new Operator(), new Operator()];
  const there = above.account();
  const { server } = await above.start(t, { leafnodes });
  const lower = await below.start(
    t,
    remote(server.inner.leafPort, below.account(), credsFile(there).path),
  );
  await lower.server.ready({ links: true, timeout: 120_000 });
  const [admin, old] = [await user(t, server, above.system), await user(t, server, there)];
  old.send("SUB > 1\r\nPING\r\n");
  await old.until(/PONG/);
  const key = new Key("user");
  const token = above.token(there, { authorization: { auth_users: [key.public] } });
  await request(admin, `$SYS.REQ.ACCOUNT.${there.public}.CLAIMS.UPDATE`, token);
  await logged(lower.log, /Leafnode connection closed/);
  assert.doesNotMatch(lower.log.join("\n"), /Authorization Violation/);
  const service = await present(t, server.inner.clientPort, userToken(there, key.public), key);
  service.send("SUB $SYS.REQ.USER.AUTH 1\r\n");
  await service.until(/MSG \$SYS\.REQ\.USER\.AUTH/);
  service.send("PUB last 0\r\n\r\n");
  assert.doesNotMatch(await old.until(/MSG last/), /USER\.AUTH/);
  for (const one of [new Key("user"), key]) {
    const next = above.token(there, { authorization: { auth_users: [one.public] } });
    await request(admin, `$SYS.REQ.ACCOUNT.${there.public}.CLAIMS.UPDATE`, next);
    await service.until(/Permissions Violation/);
  }
  const { clients } = server.inner.engine.account(there.public);
  await until("the service must log in again to hear", () => clients.size === 1);
});

test("full resolvers share tokens over a leaf link of their system account", async (t) => {
  const operator = new Operator();
  const { system } = operator;
  const [one, two] = [directory(), directory()];
  const resolver = { type: "full", interval: 200 };
  const upper = await operator.start(t, { leafnodes, resolver: { ...resolver, dir: one } });
  const joined = remote(upper.server.inner.leafPort, system, credsFile(system).path);
  const lower = await operator.start(t, { ...joined, resolver: { ...resolver, dir: two } });
  await lower.server.ready({ links: true, timeout: 120_000 });
  const interest = (server: Server): boolean =>
    server.inner.engine.account(system.public).sublist.match(utf8ToLatin1(LOOKUP), []).length > 1;
  await until("interest", () => interest(upper.server) && interest(lower.server));

  const admin = await user(t, upper.server, system);
  const [asked, packed] = [new Key("account"), new Key("account")];
  // Asked for: a login there finds the token here.
  assert.equal(await push(admin, operator.token(asked)), "jwt updated");
  await user(t, lower.server, asked);
  // Packed: it comes by itself.
  assert.equal(await push(admin, operator.token(packed)), "jwt updated");
  await until("the pack", () => existsSync(join(two, `${packed.public}.jwt`)));
});

const LOOKUP = "$SYS.REQ.ACCOUNT.A.CLAIMS.LOOKUP";
