/** Crosses configurations, listeners, the hook and reloads, and compares the admission table with real logins. */
import { deepEqual, equal, match } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import { hashSync } from "bcryptjs";
import { examine } from "../../../../src/cli/frond/commands/doctor/run-checks.ts";
import type { PermissionsInput } from "../../../../src/config/index.ts";
import type { Identity, StartOptions } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator } from "../operators.ts";
import { makeCertificate, until } from "../peers.ts";
import {
  ALL_WAYS,
  isConnected,
  type Site,
  startSite,
  type Way,
  WAYS,
  withListeners,
} from "./admission-site.ts";

const ANN = { user: "ann", password: "pw" };
const AS_ANN = { user: "ann", pass: "pw" };
const TOKEN = { authorization: { token: "t" } };
const ONLY_SYSTEM = { accounts: { $SYS: { users: [ANN] } } };
const inA = (user: object = ANN) => ({ accounts: { A: { jetstream: true, users: [user] } } });
const NO = "refused";
const leaves = (gets: string) => ({ leaf: gets, wsLeaf: gets, attachedLeaf: gets });
const AT_WEBSOCKET = { ws: NO, wsLeaf: NO, wsMqtt: NO, attached: NO, attachedLeaf: NO };
const NKEY = new Key("user").public;

/** What a stranger gets without a hook: at most listeners, and at the others. */
const CONFIGURATIONS: Record<string, [StartOptions, string, Partial<Record<Way, string>>?]> = {
  "no login": [{}, "$G"],
  "a token": [TOKEN, NO],
  "users in an account": [inA(), NO],
  "only system users": [ONLY_SYSTEM, "$G"],
  "system users and an authorization block": [
    { ...ONLY_SYSTEM, authorization: { timeout: 50_000 } },
    NO,
  ],
  "a no_auth_user": [{ ...inA(), noAuthUser: "ann" }, "A"],
  "an nkey as no_auth_user": [{ ...inA({ nkey: NKEY }), noAuthUser: NKEY }, "A"],
  "a no_auth_user for one type": [
    { ...inA({ ...ANN, allowedConnectionTypes: ["LEAFNODE"] }), noAuthUser: "ann" },
    NO,
    { leaf: "A" },
  ],
  "a no_auth_user for MQTT": [
    { ...inA(), mqtt: { noAuthUser: "ann" } },
    NO,
    { mqtt: "A", wsMqtt: "A" },
  ],
  "a no_auth_user for WebSocket": [
    { ...inA(), websocket: { noAuthUser: "ann" } },
    NO,
    { ws: "A", wsLeaf: "A", attached: "A", attachedLeaf: "A" },
  ],
  "only leaf users": [{ leafnodes: { authorization: ANN } }, "$G", leaves(NO)],
  "an empty list of users": [{ authorization: { users: [] } }, NO],
  "an account with an empty list": [{ accounts: { A: { jetstream: true, users: [] } } }, NO],
  "only a leaf account": [
    { accounts: { A: {} }, leafnodes: { authorization: { account: "A" } } },
    "$G",
    leaves("A"),
  ],
  "only an MQTT login": [{ mqtt: { authorization: ANN } }, "$G", { mqtt: NO, wsMqtt: NO }],
  "only a WebSocket token": [{ websocket: TOKEN }, "$G", AT_WEBSOCKET],
  "only a WebSocket user": [{ websocket: { authorization: ANN } }, "$G", AT_WEBSOCKET],
};

function predicted({ server }: Site, way: Way): string {
  const [type, isAttached] = WAYS[way];
  const { stranger } = server.inner.authentication.admissions.of(type, isAttached);
  return stranger.gets === "account"
    ? stranger.account
    : stranger.gets === "nothing"
      ? NO
      : stranger.by;
}

/** The ports that the doctor calls open, in a file with the same options. */
function openPorts(options: StartOptions): number[] {
  const file = join(directory(), "server.conf");
  const text = JSON.stringify({
    ...options,
    jetstream: true,
    port: 5001,
    leafnodes: { ...options.leafnodes, port: 5002 },
    mqtt: { ...options.mqtt, port: 5003 },
    websocket: { ...options.websocket, port: 5004, noTls: true },
  });
  writeFileSync(
    file,
    text.replaceAll(/(?<=[a-z])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
  );
  const ports = examine([file]).flatMap(
    ({ problem }) => /^anyone .*:(500\d)/.exec(problem)?.[1] ?? [],
  );
  return [...new Set(ports.map(Number))].toSorted((a, b) => a - b);
}

const PORTS: Partial<Record<Way, number>> = {
  client: 5001,
  leaf: 5002,
  mqtt: 5003,
  ws: 5004,
  wsLeaf: 5004,
  wsMqtt: 5004,
};

for (const [name, [options, usual, others]] of Object.entries(CONFIGURATIONS)) {
  const expected = (way: Way): string => others?.[way] ?? usual;

  test(`with ${name}, a stranger gets what the table predicts`, async (t) => {
    const site = await startSite(t, options);
    for (const way of ALL_WAYS) {
      const { account } = await site.logIn(way);
      deepEqual([way, account, predicted(site, way)], [way, expected(way), expected(way)]);
    }
  });

  test(`with ${name}, a new hook decides on old and new strangers as predicted`, async (t) => {
    const site = await startSite(t, options);
    const peers = [];
    for (const way of ALL_WAYS.filter((one) => !/mqtt/i.test(one)))
      peers.push({ way, ...(await site.logIn(way)) });
    await site.server.reload(withListeners(options));
    for (const { way, peer, account } of peers) equal(await isConnected(peer), account !== NO, way);
    let calls = 0;
    await site.server.update({ authenticate: () => void calls++ });
    for (const { way, peer } of peers)
      equal(await isConnected(peer), predicted(site, way) !== "hook", way);
    for (const way of ALL_WAYS) {
      calls = 0;
      const { account } = await site.logIn(way);
      const gets = predicted(site, way);
      deepEqual([way, account, calls], gets === "hook" ? [way, NO, 1] : [way, gets, 0]);
    }
  });

  test(`with ${name}, the doctor names exactly the open ports`, () => {
    const open = ALL_WAYS.filter((way) => expected(way) !== NO).flatMap((way) => PORTS[way] ?? []);
    deepEqual(openPorts(options), [...new Set(open)]);
  });
}

test("the table predicts certificates, operators, sentinels and callouts", async (t) => {
  const tls = { ...makeCertificate(), verify: true };
  const operator = new Operator();
  const account = operator.account();
  const defaultSentinel = userToken(account, NKEY, { bearer_token: true });
  const authCallout = { issuer: account.public, authUsers: ["ann"] };
  for (const [options, prediction, gets] of [
    [{ tls }, NO, NO],
    [{ tls, allowNonTls: true }, "$G", "$G"],
    [operator.options(), NO, NO],
    [operator.options({ defaultSentinel }), "sentinel", account.public],
    [{ authorization: { users: [ANN], authCallout, timeout: 50 } }, "callout", NO],
    [{ authorization: { users: [ANN], authCallout }, noAuthUser: "ann" }, "$G", "$G"],
  ] satisfies [StartOptions, string, string][]) {
    const site = await startSite(t, { ...options, mqtt: null });
    deepEqual(
      [predicted(site, "client"), (await site.logIn("client")).account],
      [prediction, gets],
    );
  }
});

for (const [name, options, login, account] of [
  ["nothing else", {}, { auth_token: "t" }, "$G"],
  ["only system users", ONLY_SYSTEM, { auth_token: "t" }, "$G"],
  [
    "a leaf account",
    { accounts: { A: {} }, leafnodes: { authorization: { account: "A" } } },
    { auth_token: "t" },
    "A",
  ],
  ["leaf users", { leafnodes: { authorization: ANN } }, AS_ANN, "$G"],
  ["a top-level user", { authorization: ANN }, AS_ANN, "$G"],
  ["a hook", { authenticate: ({ user }) => user === "ann" }, AS_ANN, "$G"],
] satisfies [string, StartOptions, object, string][])
  test(`an attached leaf node needs one login with a WebSocket token and ${name}`, async (t) => {
    const site = await startSite(t, { ...options, websocket: { ...TOKEN, port: 0 } });
    for (const wrong of [{}, { auth_token: login === AS_ANN ? "t" : "x" }])
      equal((await site.logIn("attachedLeaf", wrong)).account, NO);
    const leaf = await site.logIn("attachedLeaf", login);
    await site.server.update({});
    deepEqual([leaf.account, await isConnected(leaf.peer)], [account, true]);
  });

class Author {
  readonly name = "ann";
  publish(): string {
    return this.name;
  }
}

const REFUSALS = [
  [],
  [[], []],
  [null],
  [{ name: "ann", permissions: { publish: "a" } }],
  { rows: [] },
  new Map(),
  new Error("no"),
  new DOMException("no"),
  new Response("", { status: 401 }),
  { ok: false },
  { ok: false, name: "ann" },
  { success: false },
  { error: "no" },
  { status: 403 },
  { name: "ann", permission: { publish: "a" } },
  { Permissions: { sub: "a" } },
  { permission: "a.>" },
  { publish: "a" },
  { subscribe: ["a"] },
  { pub: { deny: "a" } },
];
const IDENTITIES = [
  {},
  { ok: true },
  new Response(""),
  new Author(),
  /a/.exec("a"),
  [{ id: 7 }],
  { sub: "ann", iss: "x" },
  {
    id: 7,
    name: "ann",
    permission: "admin",
    subscribe: true,
    publish: null,
    active: false,
    status: 404,
    error: "old",
  },
  { permissions: { publish: "a" }, subscribe: "weekly" },
];

for (const way of ["client", "leaf", "attached"] as const)
  test(`a hook's result that is no identity is refused and logged: ${way}`, async (t) => {
    let result: unknown;
    const hook = { authenticate: () => result as Identity };
    const site = await (way === "attached" ? startSite(t, {}, hook) : startSite(t, hook));
    for (result of REFUSALS) {
      site.log.length = 0;
      deepEqual([result, (await site.logIn(way)).account], [result, NO]);
      match(site.log.join("\n"), /^error .*authenticate: /m);
    }
    for (result of IDENTITIES) deepEqual([result, (await site.logIn(way)).account], [result, "$G"]);
  });

for (const [name, options, status] of [
  ["the generated user", ONLY_SYSTEM, 401],
  ["a no_auth_user without a password", { ...inA({ user: "ann" }), noAuthUser: "ann" }, 401],
  ["a no_auth_user with its password", { ...inA(), noAuthUser: "ann" }, 200],
] as const)
  test(`the dashboard answers ${status} to ${name}`, async (t) => {
    const site = await startSite(t, { ...options, httpPort: -1, ui: { messages: true } });
    await site.logIn("client");
    const url = site.server.monitoringUrl;
    const user =
      /"authorized_user": ?"(.*?)"/.exec(await (await fetch(`${url}/connz?auth=1`)).text())?.[1] ??
      "";
    match(user, /^(?:ann|nats-)/);
    const post = (path: string, fields = {}) =>
      fetch(`${url}/ui/api/messages/${path}`, {
        method: "POST",
        body: new URLSearchParams(fields),
      });
    const statuses = [];
    for (const secret of [{ pass: user.slice(-8) }, { auth_token: "x" }, { pass: "pw" }]) {
      const { session } = (await (await post("open")).json()) as { session: string };
      statuses.push((await post("login", { session, user, ...secret })).status);
    }
    deepEqual(statuses, [401, 401, status]);
  });

const CHANGES: [before: PermissionsInput | null, after: PermissionsInput | null, stays: boolean][] =
  [
    [null, { publish: "a" }, false],
    [null, { subscribe: { deny: "a" } }, false],
    [{ subscribe: "a.>" }, { subscribe: "a.*" }, false],
    [{ publish: ["a", "b"] }, { publish: ["a", "c"] }, false],
    [{ publish: "a.*" }, { publish: { deny: "*.b" } }, false],
    [{ subscribe: "a" }, { subscribe: { deny: "a q" } }, false],
    [{ publish: "a", allowResponses: true }, { publish: "a" }, false],
    [{ publish: "a", allowResponses: { max: 2 } }, { publish: "a", allowResponses: true }, false],
    [null, { publish: ">" }, true],
    [{ publish: "a", allowResponses: true }, null, true],
    [{ publish: ["a", "b.c"] }, { publish: ["b.*", "a"] }, true],
    [{ publish: "a" }, { publish: { allow: "a", deny: "b" } }, true],
    [{ subscribe: { deny: "a.>" } }, { subscribe: { deny: "a.b" } }, true],
    [{ publish: { allow: ["a", "b"], deny: "b" } }, { publish: "a" }, true],
  ];
const HASH = hashSync("pw", 4);

for (const [source, optionsWith] of Object.entries({
  "a password": (permissions) => inA({ ...ANN, permissions }),
  "a hashed password": (permissions) => inA({ ...ANN, password: HASH, permissions }),
  "the hook": (permissions) => ({ authenticate: () => ({ permissions }) }),
} satisfies Record<string, (permissions: PermissionsInput | null) => StartOptions>))
  test(`a leaf node admitted by ${source} reconnects only if it loses a right`, async (t) => {
    const site = await startSite(t, optionsWith(null));
    for (const [before, after, stays] of CHANGES) {
      await site.server.update(optionsWith(before));
      const { peer } = await site.logIn("leaf", AS_ANN);
      await site.server.update(optionsWith(after));
      deepEqual([before, after, await isConnected(peer)], [before, after, stays]);
    }
  });

test("a leaf node with a JWT reconnects if its account's default permissions narrow", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const site = await startSite(t, operator.options({ mqtt: null }));
  const { peer } = await site.logIn("leaf", {
    jwt: userToken(account, NKEY, { bearer_token: true }),
  });
  for (const allow of [">", "a"]) {
    const token = operator.token(account, { default_permissions: { pub: { allow: [allow] } } });
    await site.server.update({ resolverPreload: { [account.public]: token } });
    equal(await isConnected(peer), allow === ">");
  }
});

test("a reload does not hash the unchanged password of a leaf node again", async (t) => {
  const site = await startSite(t, inA({ ...ANN, password: HASH }));
  const { peer } = await site.logIn("leaf", AS_ANN);
  const compare = t.mock.method(site.server.inner.crypto, "bcryptCompare");
  await site.server.update({});
  deepEqual([compare.mock.callCount(), await isConnected(peer)], [0, true]);
  await site.server.update(inA({ ...ANN, password: hashSync("new", 4) }));
  await peer.until(/Authorization Violation/);
});

test("a new login closes only the leaf nodes that did not send it", async (t) => {
  const site = await startSite(t, {});
  const [stranger, ann] = [await site.logIn("leaf"), await site.logIn("leaf", AS_ANN)];
  await site.server.update({ authorization: ANN });
  deepEqual([await isConnected(stranger.peer), await isConnected(ann.peer)], [false, true]);
});

for (const [call, changes, asks] of [
  ["update", { debug: true }, false],
  ["update", { maxPayload: 4096, authenticate: undefined }, false],
  ["update", { log: () => {} }, false],
  ["update", { authorization: { timeout: 50_000 } }, false],
  ["update", { authorization: { users: [ANN] } }, true],
  ["update", {}, true],
  ["reload", withListeners({}), true],
] as const)
  test(`${call}(${inspect(changes, { breakLength: Infinity, depth: 1 })}) ${asks ? "asks" : "does not ask"} the hook again`, async (t) => {
    const tokens = new Set(["client", "leaf"]);
    const site = await startSite(t, { authenticate: ({ token }) => tokens.delete(token) });
    const client = await site.logIn("client", { auth_token: "client" });
    const leaf = await site.logIn("leaf", { auth_token: "leaf" });
    await site.server[call](changes);
    deepEqual(
      [await isConnected(client.peer), await isConnected(leaf.peer)],
      [!asks, Object.keys(changes).length > 0],
    );
  });

test("a reload with the same hook closes only the leaf nodes that lose a right", async (t) => {
  const users: Record<string, Identity | Error | null> = {
    used: {},
    failing: {},
    narrowed: {},
    moved: {},
    removed: { account: "B" },
  };
  const authenticate = ({ token }: { token: string }) => {
    const user = users[token];
    if (user instanceof Error) throw user;
    return user;
  };
  const site = await startSite(t, { authenticate, accounts: { A: {}, B: {} } });
  const peers = [];
  for (const token of Object.keys(users))
    peers.push((await site.logIn("leaf", { auth_token: token })).peer);
  Object.assign(users, {
    used: null,
    failing: new Error("the database is down"),
    narrowed: { permissions: { publish: "a" } },
    moved: { account: "A" },
  });
  await site.server.reload(withListeners({ authenticate, accounts: { A: {} } }));
  deepEqual(await Promise.all(peers.map(isConnected)), [true, true, false, false, false]);
  equal(site.log.filter((line) => /^warn.*stays connected/.test(line)).length, 1);
  await site.server.reload(withListeners({ authenticate: () => false }));
  equal((await Promise.all(peers.map(isConnected))).includes(true), false);
});

test("a reload does not cancel a revocation that waits for the hook", async (t) => {
  let answer = Promise.resolve(true);
  const options = { authorization: { timeout: 120_000 }, authenticate: () => answer };
  const site = await startSite(t, options);
  // The hook has at most 64 calls at a time, so the last ones are queued.
  const logins = await Promise.all(Array.from({ length: 66 }, () => site.logIn("leaf")));
  await Promise.all(logins.map(({ peer }) => isConnected(peer)));
  const resolvers: ((isIn: boolean) => void)[] = [];
  answer = new Promise((resolve) => {
    resolvers.push(resolve);
  });
  await site.server.update({});
  await site.server.reload(withListeners(options));
  resolvers[0]?.(false);
  for (const { peer } of logins) await peer.until(/Authorization Violation/);
});

test("an update of other options does not repeat a pending call of the hook", async (t) => {
  const answers: ((isIn: boolean) => void)[] = [];
  const site = await startSite(t, {
    authorization: { timeout: 120_000 },
    authenticate: () =>
      answers.length === 0 &&
      new Promise((resolve) => {
        answers.push(resolve);
      }),
  });
  const login = site.logIn("client");
  await until("the call", () => answers.length > 0);
  await site.server.update({ debug: false });
  answers[0]?.(true);
  equal((await login).account, "$G");
});

test("a hook's empty allow list allows nothing", async (t) => {
  const permissions = { publish: [], subscribe: { allow: [] } };
  const site = await startSite(t, { authenticate: () => ({ permissions }) });
  const { peer } = await site.logIn("client");
  peer.send("SUB secret 1\r\nPUB orders 0\r\n\r\n");
  await peer.until(/Violation for Subscription to "secret"[^]*Violation for Publish to "orders"/);
});

test("a hook's user with allowResponses may only answer", async (t) => {
  let permissions: PermissionsInput = { allowResponses: true };
  const site = await startSite(t, { authenticate: () => ({ permissions }) });
  const { peer: service } = await site.logIn("client");
  service.send("SUB ask 1\r\nPUB other 0\r\n\r\n");
  await service.until(/Permissions Violation/);
  permissions = {};
  const { peer: asker } = await site.logIn("client");
  asker.send("SUB answer 1\r\nPUB ask answer 0\r\n\r\n");
  await service.until(/MSG ask/);
  service.send("PUB answer 0\r\n\r\n");
  await asker.until(/MSG answer/);
});

test("leaf nodes and MQTT clients get in with the login of the WebSocket port", async (t) => {
  const site = await startSite(t, { websocket: { authorization: ANN } });
  for (const way of ["wsLeaf", "wsMqtt"] as const)
    equal((await site.logIn(way, AS_ANN)).account, "$G", way);
});

for (const [name, withUsers] of Object.entries({
  authorization: (users: object[]) => ({ authorization: { users } }),
  "an account": (users: object[]) => ({ accounts: { A: { jetstream: true, users } } }),
}))
  test(`a reload that removes the last user of ${name} admits nobody`, async (t) => {
    const site = await startSite(t, withUsers([ANN]));
    const { peer } = await site.logIn("client", AS_ANN);
    await site.server.update(withUsers([]));
    equal(await isConnected(peer), false);
    for (const way of ALL_WAYS) equal((await site.logIn(way)).account, NO, way);
    match(site.log.join("\n"), /users is unset or empty, so the server refuses every client/);
    await site.server.update(withUsers([ANN]));
    equal(await isConnected((await site.logIn("client", AS_ANN)).peer), true);
  });
