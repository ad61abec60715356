/** An exception in the handling of an asynchronous result refuses its own login and no other. */
import { doesNotMatch } from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { hashSync } from "bcryptjs";
import {
  type Crypto,
  JwtStore,
  OperatorAccounts,
  OperatorAuthenticator,
  ConfigAuthenticator,
} from "../../../../src/auth/index.ts";
import type { Server } from "../../../../src/server/index.ts";
import { Callout } from "../../../../src/server/login/callout.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator, present, user } from "../operators.ts";
import { dialPlain, logged, type Peer, start, until } from "../peers.ts";

/** A login that waited for this timeout would fail the test. */
const timeout = 600_000;
const ONCE = { times: 1 };
const hashed = () => ({ user: "u", password: hashSync("secret", 4), timeout });
const LOGIN = { user: "u", pass: "secret" };

function boom(): never {
  throw new Error("boom");
}

function logIn(t: TestContext, url: string, fields: object): Peer {
  const peer = dialPlain(t, Number(new URL(url).port));
  peer.send(`CONNECT ${JSON.stringify({ verbose: false, ...fields })}\r\nPING\r\n`);
  return peer;
}

function tenant(t: TestContext, server: Server, account: Key): Promise<Peer> {
  const key = new Key("user");
  return present(t, server.inner.clientPort, userToken(account, key.public), key);
}

async function assertRefused(peer: Peer, log: string[], place: string): Promise<void> {
  await peer.until(/-ERR 'Authorization Violation'/);
  await peer.end();
  doesNotMatch(peer.received, /^PONG/m);
  await logged(log, new RegExp(`^error .*Internal error in ${place}: Error: boom`));
}

async function assertWorks(peer: Peer): Promise<void> {
  peer.send("SUB echo 1\r\nPUB echo 2\r\nhi\r\n");
  await peer.until(/MSG echo 1 2\r\nhi/);
}

function throwAfterNextHash(t: TestContext, { inner: { crypto } }: Server): void {
  const real = crypto.bcryptCompare.bind(crypto);
  const compare: Crypto["bcryptCompare"] = (plain, hash, from) => real(plain, hash, from, boom);
  t.mock.method(crypto, "bcryptCompare", compare, ONCE);
}

test("an exception after a signature check refuses that login", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const { server, log } = await operator.start(t, { authorization: { timeout } });
  const other = await user(t, server, account);
  t.mock.method(OperatorAccounts.prototype, "hasLapsed", boom, ONCE);
  await assertRefused(await tenant(t, server, account), log, "a signature check");
  await assertWorks(other);
  await assertWorks(await user(t, server, account));
});

test("an exception after a password hash refuses a client, leaf node, route or gateway", async (t) => {
  const listener = () => ({ host: "127.0.0.1", port: -1, authorization: hashed() });
  const { server, log } = await start(t, {
    ...listener(),
    accounts: { SYS: {} },
    systemAccount: "SYS",
    leafnodes: { ...listener(), compression: "off" },
    cluster: { ...listener(), name: "A" },
    gateway: { ...listener(), name: "A" },
  });
  for (const url of [server.clientUrl, server.leafUrl, server.routeUrl, server.gatewayUrl]) {
    log.length = 0;
    throwAfterNextHash(t, server);
    await assertRefused(logIn(t, url, LOGIN), log, "a password check");
    await assertWorks(logIn(t, server.clientUrl, LOGIN));
  }
});

test("an exception after a reload's password hash closes one of the clients that share it", async (t) => {
  const { server } = await start(t, { authorization: hashed() });
  const first = logIn(t, server.clientUrl, LOGIN);
  await first.until(/PONG/);
  const second = logIn(t, server.clientUrl, LOGIN);
  await second.until(/PONG/);
  throwAfterNextHash(t, server);
  await server.update({ authorization: hashed() });
  await first.end();
  await assertWorks(second);
});

test("a reload still closes a removed user after an exception in another user's check", async (t) => {
  const users = ["a", "removed", "c"].map((name) => ({ user: name, password: "p" }));
  const { server } = await start(t, { authorization: { users, timeout } });
  const peers: Peer[] = [];
  for (const { user: name } of users) {
    peers.push(logIn(t, server.clientUrl, { user: name, pass: "p" }));
    await peers.at(-1)?.until(/PONG/);
  }
  t.mock.method(ConfigAuthenticator.prototype, "authenticate", boom, ONCE);
  await server.update({ authorization: { users: users.toSpliced(1, 1), timeout } });
  await Promise.all(peers.slice(0, 2).map((peer) => peer.end()));
  await assertWorks(peers[2] as Peer);
});

/** Two logins that wait for one lookup at a program of the system account. */
async function pendingLookup(t: TestContext) {
  const [operator, account] = [new Operator(), new Key("account")];
  const { server, log } = await operator.startFull(t, directory(), {
    resolver: { type: "full", dir: directory(), timeout },
    authorization: { timeout },
  });
  let answer = (): void => {};
  const jwt = new Promise<string>((resolve) => {
    answer = () => resolve(operator.token(account));
  });
  server.subscribe(
    "$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP",
    (message) => void jwt.then((text) => message.respond(text)),
    { account: operator.system.public },
  );
  const decide = t.mock.method(OperatorAuthenticator.prototype, "decide");
  const first = await tenant(t, server, account);
  await until("the first login", () => decide.mock.callCount() === 1);
  const second = await tenant(t, server, account);
  await until("the second login", () => decide.mock.callCount() === 2);
  return { server, log, account, first, second, answer };
}

test("an exception in one login does not affect another that waits for the same lookup", async (t) => {
  const { server, log, first, second, answer } = await pendingLookup(t);
  t.mock.method(server.inner.crypto, "verifyEd25519Later", boom, ONCE);
  answer();
  await assertRefused(first, log, "an account lookup");
  await assertWorks(second);
});

test("an exception in storing a looked-up account refuses its logins, and the next lookup works", async (t) => {
  const { server, log, account, first, second, answer } = await pendingLookup(t);
  t.mock.method(JwtStore.prototype, "saveIfNewer", boom, ONCE);
  answer();
  for (const peer of [first, second]) await assertRefused(peer, log, "an account lookup");
  await assertWorks(await user(t, server, account));
});

test("an account from a URL resolver admits nobody without its limits after an exception", async (t) => {
  const operator = new Operator();
  const account = operator.account({ limits: { conn: 0 } });
  const http = createServer(({ url = "" }, response) => {
    response.end(operator.preload.get(url.slice(1)));
  }).listen(0, "127.0.0.1");
  t.after(() => http.close());
  await once(http, "listening");
  const { server, log } = await operator.start(t, {
    resolver: `URL(http://127.0.0.1:${(http.address() as AddressInfo).port})`,
    resolverPreload: {},
    authorization: { timeout },
  });
  const other = await user(t, server, operator.system);
  const { accounts } = server.inner.engine;
  const real = accounts.get.bind(accounts);
  const { mock } = t.mock.method(accounts, "get", (name: string) =>
    name === account.public ? boom() : real(name),
  );
  await assertRefused(await tenant(t, server, account), log, "an account lookup");
  mock.restore();
  await (await tenant(t, server, account)).until(/maximum account active connections/);
  await assertWorks(other);
});

test("an exception in the answer of an auth callout refuses that login", async (t) => {
  const authCallout = { issuer: new Key("account").public, account: "AUTH", authUsers: ["auth"] };
  const { server, log } = await start(t, {
    accounts: { AUTH: { users: [{ user: "auth", password: "p" }] } },
    authorization: { timeout, authCallout },
  });
  const service = logIn(t, server.clientUrl, { user: "auth", pass: "p" });
  service.send("SUB $SYS.REQ.USER.AUTH 9\r\nPING\r\n");
  await service.until(/PONG[^]*PONG/);
  const peer = logIn(t, server.clientUrl, LOGIN);
  const request = /AUTH 9 (\S+) /;
  const [, reply] = request.exec(await service.until(request)) ?? [];
  t.mock.method(Callout.prototype, "server", boom, ONCE);
  service.send(`PUB ${reply} 1\r\nx\r\n`);
  await assertRefused(peer, log, "an auth callout");
  await assertWorks(service);
});

test("an exception after the program's hook has answered refuses that login", async (t) => {
  const { server, log } = await start(t, { authenticate: () => true, authorization: { timeout } });
  t.mock.method(server.inner.engine, "authenticated", boom, ONCE);
  await assertRefused(logIn(t, server.clientUrl, LOGIN), log, "a login");
  await assertWorks(logIn(t, server.clientUrl, LOGIN));
});
