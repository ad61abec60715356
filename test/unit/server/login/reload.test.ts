/** Whom a reload disconnects: who lost the right to be here, or has another account now, and nobody else. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import type { StartOptions } from "../../../../src/server/index.ts";
import { connect } from "@nats-io/transport-node";
import { hashSync } from "bcryptjs";
import { dialPlain, start, until } from "../peers.ts";

const ALICE = { user: "alice", password: "pw" };
const BOB = { user: "bob", password: "pw" };

interface Case {
  readonly before: StartOptions;
  readonly after: StartOptions;
  readonly login: { readonly user?: string; readonly pass?: string; readonly token?: string };
  readonly stays: boolean;
}

const named = { user: "alice", pass: "pw" };
const inAccounts = (a: (typeof ALICE)[], b: (typeof ALICE)[]): StartOptions => ({
  port: -1,
  accounts: { A: { users: a }, B: { users: b } },
});

const CASES: Record<string, Case> = {
  "a user where none is asked for": {
    before: { port: -1 },
    after: { port: -1, maxPayload: 4096 },
    login: named,
    stays: true,
  },
  "the one user of a server": {
    before: { port: -1, authorization: ALICE },
    after: { port: -1, authorization: ALICE, maxPayload: 4096 },
    login: named,
    stays: true,
  },
  "a user of whom nothing is asked any more": {
    before: { port: -1, authorization: { users: [ALICE] } },
    after: { port: -1, authorization: null },
    login: named,
    stays: true,
  },
  "a user that is listed now": {
    before: { port: -1 },
    after: { port: -1, authorization: { users: [ALICE] } },
    login: named,
    stays: true,
  },
  "a user that is listed no more": {
    before: inAccounts([ALICE, BOB], []),
    after: inAccounts([BOB], []),
    login: named,
    stays: false,
  },
  "a user with another password": {
    before: { port: -1, authorization: ALICE },
    after: { port: -1, authorization: { ...ALICE, password: "new" } },
    login: named,
    stays: false,
  },
  "a user in another account": {
    before: inAccounts([ALICE], [BOB]),
    after: inAccounts([BOB], [ALICE]),
    login: named,
    stays: false,
  },
  "somebody without a name where the default user has another account": {
    before: { ...inAccounts([ALICE], [BOB]), noAuthUser: "alice" },
    after: { ...inAccounts([BOB], [ALICE]), noAuthUser: "alice" },
    login: {},
    stays: false,
  },
};

for (const [who, { before, after, login, stays }] of Object.entries(CASES)) {
  test(`a reload ${stays ? "keeps" : "disconnects"} ${who}`, async (t) => {
    const { server } = await start(t, before);
    const options = { ...login, servers: server.clientUrl, reconnect: false };
    const client: NatsConnection = await connect(options);
    await server.reload(after);
    if (stays) await client.flush();
    else await client.closed();
    assert.equal(client.isClosed(), !stays);
    await client.close();
  });
}

for (const kind of ["a client", "a client of this process"]) {
  test(`after a reload ${kind} receives messages only from its user's new account`, async (t) => {
    const { server } = await start(t, inAccounts([ALICE], [BOB]));
    const alice =
      kind === "a client"
        ? await connect({ ...named, servers: server.clientUrl, reconnectTimeWait: 1 })
        : await server.connect(named);
    const heard = new Set<string>();
    alice.subscribe("x", { callback: (_, message) => void heard.add(message.string()) });
    await alice.flush();
    await server.reload(inAccounts([], [ALICE, BOB]));
    await until("alice hears B", () => {
      server.publish("x", "old", { account: "A" });
      server.publish("x", "new", { account: "B" });
      return heard.has("new");
    });
    assert.deepEqual([...heard], ["new"]);
    await alice.close();
  });
}

const LEAVES: Record<string, readonly [before: StartOptions, after: StartOptions, stays: boolean]> =
  {
    "whose user is as it was": [inAccounts([ALICE], []), inAccounts([ALICE, BOB], []), true],
    "of whom nothing is asked any more": [
      { port: -1, authorization: { users: [ALICE] } },
      { port: -1, authorization: null },
      true,
    ],
    "whose user is gone": [inAccounts([ALICE, BOB], []), inAccounts([BOB], []), false],
    "whose user has another account": [
      inAccounts([ALICE], [BOB]),
      inAccounts([BOB], [ALICE]),
      false,
    ],
    "whose password has changed": [
      { port: -1, authorization: ALICE },
      { port: -1, authorization: { ...ALICE, password: "new" } },
      false,
    ],
  };

const LEAF_LOGINS = [
  ["", {}, ""],
  [", behind a block without users", { authorization: { timeout: 600_000 } }, ""],
  [", which names a key that nobody checks", {}, '"nkey":"x",'],
] as const;

for (const [which, [before, after, stays]] of Object.entries(LEAVES))
  for (const [how, block, claim] of LEAF_LOGINS) {
    test(`a reload ${stays ? "keeps" : "disconnects"} a leaf node ${which}${how}`, async (t) => {
      const leafnodes = { listen: "127.0.0.1:-1", ...block };
      const { server } = await start(t, { ...before, leafnodes });
      const peer = dialPlain(t, server.inner.leafPort);
      peer.send(`CONNECT {"user":"alice","pass":"pw",${claim}"name":"low","version":"2.15.3"}\r\n`);
      await peer.until(/LS\+ \$LDS/);
      await server.reload({ ...after, leafnodes });
      peer.send("PING\r\n");
      if (stays) return void (await peer.until(/PONG/));
      await peer.end();
      // A login that is still valid gets no error.
      const isValid = which === "whose user has another account";
      assert.equal(peer.received.includes("-ERR 'Authorization Violation'"), !isValid);
    });
  }

const HASHED = { user: "alice", password: hashSync("pw", 4) };

for (const kind of ["client", "leaf", "route"] as const)
  for (const stays of [true, false])
    test(`the login of a ${kind} that waits during a reload is judged anew: ${stays ? "let in" : "refused"}`, async (t) => {
      const options = (user: typeof BOB): StartOptions => ({
        port: -1,
        authorization: { ...user, timeout: 600_000 },
        leafnodes: { listen: "127.0.0.1:-1" },
        cluster: {
          name: "C",
          listen: "127.0.0.1:-1",
          authorization: { ...user, timeout: 600_000 },
        },
      });
      const { server } = await start(t, options(HASHED));
      const compare = t.mock.method(server.inner.crypto.passwords, "compare", () => {});
      const url = { client: server.clientUrl, leaf: server.leafUrl, route: server.routeUrl }[kind];
      const peer = dialPlain(t, Number(new URL(url).port));
      const cluster = kind === "route" ? "C" : "";
      peer.send(`CONNECT ${JSON.stringify({ ...named, name: "low", cluster })}\r\nPING\r\n`);
      await until("the hash is asked for", () => compare.mock.callCount() > 0);
      await server.reload(options(stays ? ALICE : BOB));
      compare.mock.calls[0]?.arguments[3]?.(true);
      await peer.until(stays ? /PONG/ : /-ERR 'Authorization Violation'/);
    });

for (const [outcome, changes, expected] of [
  [
    "is refused once a token is required",
    { authorization: { token: "t" } },
    /Authorization Violation/,
  ],
  ["is refused by a new hook", { authenticate: () => false }, /Authorization Violation/],
  [
    "gets the permissions from a new hook",
    { authenticate: () => ({ permissions: { subscribe: { deny: "a" } } }) },
    /Permissions Violation/,
  ],
  ["stays while no login is required", { maxPayload: 4096 }, /MSG a 1/],
] satisfies [string, StartOptions, RegExp][]) {
  test(`after a reload, a client that never sent CONNECT ${outcome}`, async (t) => {
    const { server } = await start(t, { port: -1 });
    const client = dialPlain(t, Number(new URL(server.clientUrl).port));
    client.send("PING\r\n");
    await client.until(/PONG/);
    await server.update(changes);
    client.send("SUB a 1\r\nPUB a 0\r\n\r\n");
    assert.match(await client.until(/MSG a 1|-ERR '.*'/), expected);
  });
}
