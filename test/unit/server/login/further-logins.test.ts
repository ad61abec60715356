/** Whom a further MQTT port admits, at the start and after a reload. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test } from "node:test";
import type { StartOptions } from "../../../../src/server/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { issue } from "../../transports/x509.ts";
import type { Login } from "../mqtt/client.ts";
import { Operator } from "../operators.ts";
import { start, until } from "../peers.ts";
import {
  at,
  dial,
  FIRST,
  isAdmitted,
  isServed,
  pinOf,
  PLAIN,
  PROBE,
  SECURE,
  TLS,
} from "./further-ports.ts";

const METER = { user: "meter", password: "pw" };
const USERS = { authorization: { users: [{ user: "local" }, METER, { user: "probe" }] } };
const GUEST = { ...USERS, noAuthUser: "local" };
const named = (user: string): Login => ({ user, password: "" });

const plain = (more = {}) => ({
  mqtt: { port: FIRST, listeners: [{ listen: at(PLAIN), ...more }] },
});
const secure = (tls: object, more = {}) => ({
  mqtt: { port: FIRST, listeners: [{ listen: at(SECURE), tls: { ...TLS, ...tls }, ...more }] },
});

test("only a right password opens a further port, unless it has allow_anonymous", async (t) => {
  const logins = [{}, named("local"), named("probe"), { user: "local" }, named("meter"), METER];
  for (const allowAnonymous of [false, true]) {
    const { server } = await start(t, { ...GUEST, ...plain({ allowAnonymous }) });
    const results = (port: number) =>
      Promise.all(logins.map((one) => isAdmitted(dial(t, port), one)));
    const first = await results(FIRST);
    deepEqual(first, [true, true, true, false, false, true]);
    deepEqual(await results(PLAIN), allowAnonymous ? first : logins.map((one) => one === METER));
    await server.stop();
  }
});

test("the mqtt block's own login and no_auth_user count as on the first port", async (t) => {
  for (const [options, own] of [
    [USERS, { noAuthUser: "local" }],
    [{}, { authorization: METER }],
    [{}, { authorization: { token: "pw" } }],
  ] as const) {
    const { server } = await start(t, { ...options, mqtt: { ...plain().mqtt, ...own } });
    equal(await isAdmitted(dial(t, PLAIN)), false);
    equal(await isAdmitted(dial(t, PLAIN), METER), true);
    await server.stop();
  }
});

test("the generated user's name, which monitoring shows, is no login", async (t) => {
  const { server } = await start(t, { accounts: { $SYS: { users: [METER] } }, ...plain() });
  await dial(t, FIRST).logIn({});
  const links = [...server.inner.engine.links.values()];
  const user = links.find((link) => link.connectionType === "MQTT")?.user?.authorizedUser ?? "";
  const login = { user, password: user.slice(-8) };
  equal(await isAdmitted(dial(t, FIRST), login), true);
  equal(await isAdmitted(dial(t, PLAIN), login), false);
});

test("an operator's sentinel does not stand in for a password, and a JWT is one", async (t) => {
  const operator = new Operator();
  const limits = { subs: -1, data: -1, payload: -1, conn: -1, streams: -1, consumer: -1 };
  const account = operator.account({ limits: { ...limits, disk_storage: -1 } });
  const jwt = userToken(account, new Key("user").public, { bearer_token: true });
  await start(t, {
    ...operator.options({ defaultSentinel: jwt, jetstream: true }),
    ...secure({ verifyAndMap: true }),
  });
  equal(await isAdmitted(dial(t, FIRST)), true);
  equal(await isAdmitted(dial(t, SECURE, PROBE)), false);
  equal(await isAdmitted(dial(t, SECURE, PROBE), { user: "any", password: jwt }), true);
  for (const password of ["guess", "eyJ.guess"]) {
    equal(await isAdmitted(dial(t, FIRST), { user: "any", password }), true);
    equal(await isAdmitted(dial(t, SECURE, PROBE), { user: "any", password }), false);
  }
});

test("verify_and_map admits the certificate's user, whose name alone opens no port", async (t) => {
  const { server } = await start(t, { ...GUEST, ...secure({ verifyAndMap: true }) });
  const probe = await dial(t, SECURE, PROBE).logIn({ id: "probe" });
  const links = [...server.inner.engine.links.values()];
  equal(links.find((link) => link.codec?.id === "probe")?.user?.identity, "user:probe");
  equal(await isAdmitted(dial(t, SECURE), METER), false);
  equal(await isAdmitted(dial(t, FIRST), named("probe")), false);
  equal(await isAdmitted(dial(t, FIRST), METER), true);
  await server.update({});
  equal(await isServed(probe), true);
});

test("a certificate that names no user does not get an nkey that is the no_auth_user", async (t) => {
  const nkey = new Key("user").public;
  const guest = { authorization: { users: [{ nkey }, METER] }, noAuthUser: nkey };
  await start(t, { ...guest, ...secure({ verifyAndMap: true }) });
  equal(await isAdmitted(dial(t, FIRST)), true);
  equal(await isAdmitted(dial(t, SECURE, PROBE)), false);
});

test("verify replaces the password only while the server has no logins", async (t) => {
  const { server } = await start(t, secure({ verify: true }));
  equal(await isAdmitted(dial(t, SECURE)), false);
  const probe = await dial(t, SECURE, PROBE).logIn({});
  await server.update({});
  equal(await isServed(probe), true);
  await server.update(USERS);
  equal(await isServed(probe), false);
  equal(await isAdmitted(dial(t, SECURE, PROBE), named("probe")), false);
  equal(await isAdmitted(dial(t, SECURE, PROBE), METER), true);
});

test("a reload that trades the logins for verify admits nobody without a certificate", async (t) => {
  const { server } = await start(t, { ...USERS, ...secure({}) });
  const meter = await dial(t, SECURE).logIn(METER);
  const waiting = dial(t, SECURE);
  const links = () => [...server.inner.engine.links.values()];
  await until("the handshake", () => links().filter(({ tls }) => tls !== null).length === 2);
  await server.update({ authorization: null, ...secure({ verify: true }) });
  deepEqual([await isServed(meter), await isAdmitted(waiting)], [false, false]);
  equal(await isAdmitted(dial(t, SECURE, PROBE)), true);
});

test("an entry inherits no TLS setting, and its pins apply to it alone", async (t) => {
  const pinning = (pin: string) => ({ ...TLS, verify: true, pinnedCerts: [pin] });
  const options = (pin: string): StartOptions => ({
    mqtt: {
      port: FIRST,
      tls: { ...pinning(pinOf(PROBE)), verifyAndMap: true },
      listeners: [{ listen: at(PLAIN) }, { listen: at(SECURE), tls: pinning(pin) }],
    },
  });
  const { server } = await start(t, { ...USERS, ...options(pinOf(PROBE)) });
  const clients = [
    await dial(t, FIRST, PROBE).logIn({}),
    await dial(t, PLAIN).logIn(METER),
    await dial(t, SECURE, PROBE).logIn(METER),
  ];
  await server.update(options(pinOf(issue({ subject: "/CN=other" }))));
  deepEqual(await Promise.all(clients.map(isServed)), [true, true, false]);
  equal(await isAdmitted(dial(t, SECURE, PROBE), METER), false);
});

test("a program with only a hook sets allowAnonymous, and the hook decides", async (t) => {
  const authenticate: StartOptions["authenticate"] = ({ user }) => user === "probe";
  await rejects(start(t, { authenticate, ...plain() }), /needs a login.*allow_anonymous/);
  await start(t, { authenticate, ...plain({ allowAnonymous: true }) });
  const logins = [{}, METER, named("probe"), { user: "probe" }];
  const results = await Promise.all(logins.map((one) => isAdmitted(dial(t, PLAIN), one)));
  deepEqual(results, [false, false, true, true]);
});

test("beside users, a hook that admits everybody is asked only about a password", async (t) => {
  let calls = 0;
  await start(t, { ...USERS, ...plain(), authenticate: () => ++calls > 0 });
  deepEqual([await isAdmitted(dial(t, PLAIN), named("guest")), calls], [false, 0]);
  deepEqual([await isAdmitted(dial(t, PLAIN), { user: "guest" }), calls], [true, 1]);
});

test("a reload closes the clients whose login is gone, and cannot open the port", async (t) => {
  const second = { user: "second", password: "pw" };
  const { server } = await start(t, { authorization: { users: [METER, second] }, ...plain() });
  const clients = [await dial(t, PLAIN).logIn(METER), await dial(t, PLAIN).logIn(second)];
  await server.update({ authorization: { users: [METER] } });
  await rejects(server.update({ authorization: null }), /needs a login/);
  deepEqual(await Promise.all(clients.map(isServed)), [true, false]);
  await server.update({ authorization: { users: [] } });
  deepEqual(await Promise.all(clients.map(isServed)), [false, false]);
  equal(await isAdmitted(dial(t, PLAIN)), false);
});

test("a program's reload cannot open an anonymous port by leaving out verify", async (t) => {
  const anonymous = { allowAnonymous: true };
  const { server } = await start(t, secure({ verify: true }, anonymous));
  await rejects(
    server.reload(secure({}, anonymous)),
    /MQTT clients at port \d+.*mqtt: \{ listeners: \[\{ tls: \{ verify: false \} \}\] \}/,
  );
  equal(await isAdmitted(dial(t, SECURE)), false);
  await server.reload(secure({ verify: false }, anonymous));
  equal(await isAdmitted(dial(t, SECURE)), true);
});
