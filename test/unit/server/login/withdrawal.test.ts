/**
 * Crosses every way of withdrawing a login with every kind of link. An unchanged reload keeps the link,
 * the withdrawal closes it, and the same credentials do not get in again. `pinned-certs.test.ts` does the
 * same for certificates.
 */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { Server, StartOptions } from "../../../../src/server/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator, seconds } from "../operators.ts";
import { logged, type Peer, start, until } from "../peers.ts";
import { ALL_WAYS, isConnected, startSite, type Way, withListeners } from "./admission-site.ts";

const ANN = { user: "ann", password: "pw" };
const BOB = { user: "bob", password: "pw" };
const AS_ANN = { user: "ann", pass: "pw" };
const inA = (...users: object[]) => ({
  accounts: { A: { jetstream: true, users }, B: { users: [BOB] } },
});

const patient = (options: StartOptions): StartOptions =>
  withListeners({ ...options, authorization: { timeout: 50_000, ...options.authorization } });

type Withdrawal = [before: StartOptions, after: StartOptions, credentials: object];

/** An operator's account whose claims change from `granted` to `withdrawn`; null removes it. */
function ofOperator(
  withdrawn: ((user: string) => Record<string, unknown>) | null,
  more: (operator: Operator) => StartOptions = () => ({}),
): Withdrawal {
  const [operator, signer, { public: user }] = [
    new Operator(),
    new Key("account"),
    new Key("user"),
  ];
  const limits = {
    conn: -1,
    leaf: -1,
    subs: -1,
    data: -1,
    payload: -1,
    mem_storage: -1,
    disk_storage: -1,
    streams: -1,
    consumer: -1,
  };
  const granted = { signing_keys: [signer.public], limits };
  const account = operator.account(granted);
  const before = operator.options({ jetstream: true });
  if (withdrawn === null) operator.preload.delete(account.public);
  else {
    const claims = withdrawn(user);
    const changed = {
      ...granted,
      ...claims,
      limits: { ...limits, ...(claims["limits"] as object) },
    };
    operator.preload.set(account.public, operator.token(account, changed));
  }
  const jwt = userToken(signer, user, { bearer_token: true, issuer_account: account.public });
  return [
    before,
    { ...operator.options({ jetstream: true }), operator: before.operator, ...more(operator) },
    { jwt },
  ];
}

const WITHDRAWALS: Record<string, () => Withdrawal> = {
  "a first login": () => [{}, { authorization: ANN }, {}],
  "a new token": () => [
    { authorization: { token: "a" } },
    { authorization: { token: "b" } },
    { auth_token: "a" },
  ],
  "a new single password": () => [
    { authorization: ANN },
    { authorization: { ...ANN, password: "new" } },
    AS_ANN,
  ],
  "a new password of a listed user": () => [inA(ANN), inA({ ...ANN, password: "new" }), AS_ANN],
  "a removed user": () => [inA(ANN), inA(), AS_ANN],
  "a removed account": () => [inA(ANN), { accounts: { B: { users: [BOB] } } }, AS_ANN],
  "a removed no_auth_user": () => [{ ...inA(ANN), noAuthUser: "ann" }, inA(), {}],
  "a removed connection type": () => [
    inA(ANN),
    inA({ ...ANN, allowedConnectionTypes: ["IN_PROCESS"] }),
    AS_ANN,
  ],
  "a required proxy": () => [inA(ANN), inA({ ...ANN, proxyRequired: true }), AS_ANN],
  "a refusal by the hook": () => [{ authenticate: () => true }, { authenticate: () => false }, {}],
  "a revoked JWT": () => ofOperator((user) => ({ revocations: { [user]: seconds() + 60 } })),
  "a removed signing key": () => ofOperator(() => ({ signing_keys: [] })),
  "disallowed bearer tokens": () => ofOperator(() => ({ limits: { disallow_bearer: true } })),
  "a removed account JWT": () => ofOperator(null),
  "an account that is no longer pinned": () =>
    ofOperator(
      () => ({}),
      () => ({ resolverPinnedAccounts: [new Key("account").public] }),
    ),
};

/** The ways whose connections are open. An MQTT client proves that with a PINGREQ. */
async function openWays(peers: ReadonlyMap<Way, Peer>): Promise<Way[]> {
  const open: Way[] = [];
  for (const [way, peer] of peers) {
    if (/mqtt/i.test(way)) {
      await until("a CONNACK or the end", () => peer.closed || peer.received !== "");
      peer.received = "";
      if (!peer.closed) peer.send("\u00C0\0");
      await until("a PINGRESP or the end", () => peer.closed || peer.received !== "");
    } else await isConnected(peer);
    if (!peer.closed) open.push(way);
  }
  return open;
}

for (const [name, make] of Object.entries(WITHDRAWALS))
  test(`${name} closes every kind of client and accepted leaf link`, async (t) => {
    const [before, after, credentials] = make();
    const site = await startSite(t, patient(before));
    const peers = new Map<Way, Peer>();
    for (const way of ALL_WAYS) peers.set(way, (await site.logIn(way, credentials)).peer);

    const own = await site.server.connect({
      reconnect: false,
      authenticator: () => credentials as { jwt: string },
    });
    t.after(() => own.close());
    await site.server.reload(patient(before));
    deepEqual(await openWays(peers), ALL_WAYS);
    await own.flush();

    await site.server.reload(patient(after));
    await until("every link to close", () => [...peers.values()].every((peer) => peer.closed));
    if (name === "a removed connection type") await own.flush();
    else await own.closed();
    for (const way of ALL_WAYS)
      deepEqual([way, (await site.logIn(way, credentials)).account], [way, "refused"]);
  });

const [USER_KEY, PROXY_KEY] = [new Key("user"), new Key("user")];
const trusting = (key: Key) => ({ ...inA(ANN), proxies: { trusted: [{ key: key.public }] } });
const signed = (nonce: string) => ({ nkey: USER_KEY.public, sig: USER_KEY.sign(nonce) });

/** MQTT has no nonce to sign. */
for (const [name, before, after, credentials] of [
  ["a removed nkey", inA({ nkey: USER_KEY.public }), inA(), signed],
  [
    "a disallowed algorithm",
    inA({ nkey: USER_KEY.public }),
    { ...inA({ nkey: USER_KEY.public }), allowedAlgorithms: ["ML-DSA-65"] },
    signed,
  ],
  [
    "a removed proxy key",
    trusting(PROXY_KEY),
    trusting(USER_KEY),
    (nonce) => ({ ...AS_ANN, proxy_sig: PROXY_KEY.sign(nonce) }),
  ],
] satisfies [string, StartOptions, StartOptions, (nonce: string) => object][])
  test(`${name} closes every kind of link that signs`, async (t) => {
    const site = await startSite(t, patient(before));
    const ways = ALL_WAYS.filter((way) => !/mqtt/i.test(way));
    const peers = new Map<Way, Peer>();
    for (const way of ways) peers.set(way, (await site.logIn(way, credentials)).peer);
    await site.server.reload(patient(before));
    deepEqual(await openWays(peers), ways);
    await site.server.reload(patient(after));
    deepEqual(await openWays(peers), []);
  });

const count = ({ inner }: Server, kind: string): number =>
  [...inner.engine.links.values()].filter((link) => link.kind.name === kind && link.isRegistered)
    .length;

for (const [name, change] of [
  ["removing", () => []],
  ["disabling", (url: string) => [{ url, disabled: true }]],
] as const)
  test(`${name} a remote closes the dialled leaf link`, async (t) => {
    const { server: hub } = await start(t, { leafnodes: { port: -1 } });
    const url = hub.leafUrl;
    const { server } = await start(t, { leafnodes: { remotes: [{ url }] } });
    await until("the link", () => count(hub, "leaf") === 1);
    await server.reload({ leafnodes: { remotes: change(url) } });
    equal(count(server, "leaf"), 0);
  });

const CLUSTER = { name: "C", host: "127.0.0.1", port: -1, poolSize: -1 };

for (const [name, before] of [
  ["a new route password", { authorization: ANN }],
  ["a first route login", {}],
] as const)
  test(`${name} closes the accepted routes`, async (t) => {
    const { server, log } = await start(t, { cluster: { ...CLUSTER, ...before } });
    const routes = [`nats://ann:pw@${new URL(server.routeUrl).host}`];
    const { server: member } = await start(t, { cluster: { ...CLUSTER, routes } });
    await until("the route", () => count(server, "route") === 1 && count(member, "route") === 1);
    await server.reload({ cluster: { ...CLUSTER, ...before } });
    equal(count(server, "route"), 1);
    await server.reload({ cluster: { ...CLUSTER, authorization: { ...ANN, password: "new" } } });
    equal(count(server, "route"), 0);
    await logged(log, /authentication error/);
    equal(count(server, "route"), 0);
  });

test("removing a route's URL closes the dialled route", async (t) => {
  const { server: seed } = await start(t, { cluster: CLUSTER });
  const { server } = await start(t, { cluster: { ...CLUSTER, routes: [seed.routeUrl] } });
  await until("the route", () => count(server, "route") === 1);
  await server.reload({ cluster: CLUSTER });
  equal(count(server, "route"), 0);
});

const GATEWAY = { name: "G", host: "127.0.0.1", port: -1 };

/** These withdrawals cannot be applied. The reload must fail, and not seem to have closed the links. */
for (const [name, optionsWith] of Object.entries({
  "the leafnodes password": (authorization) => ({ leafnodes: { port: -1, authorization } }),
  "a listed leaf user's password": (user) => ({
    leafnodes: { port: -1, authorization: { users: [user] } },
  }),
  "the WebSocket password": (authorization) => ({
    websocket: { port: -1, noTls: true, authorization },
  }),
  "the MQTT password": (authorization) => ({ mqtt: { port: -1, authorization } }),
  "the gateway password": (authorization) => ({ gateway: { ...GATEWAY, authorization } }),
  "the list of gateways": ({ password }) => ({
    gateway: {
      ...GATEWAY,
      rejectUnknownCluster: true,
      gateways: [{ name: "G", url: `nats://ann:${password}@127.0.0.1:1` }],
    },
  }),
} satisfies Record<string, (login: typeof ANN) => StartOptions>))
  test(`a reload that changes ${name} is refused`, async (t) => {
    const { server } = await start(t, optionsWith(ANN));
    await rejects(server.reload(optionsWith({ ...ANN, password: "new" })), {
      code: "NEEDS_RESTART",
    });
  });
