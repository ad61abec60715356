/** The dashboard's views of payloads: the login, permissions, sampling and stored messages. */
import { deepEqual, equal, rejects } from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import type { MessageRow, MessageViews } from "../../../src/monitoring/dashboard/message-views.ts";
import { type Server, type StartOptions, startServer } from "../../../src/server/index.ts";
import { Key } from "../auth/fixtures.ts";
import { userToken } from "../auth/tokens.ts";
import { Operator } from "../server/operators.ts";
import { until } from "../server/peers.ts";
import { makeCertificates } from "../transports/certificates.ts";

type Fields = Record<string, string>;

const user = (name: string, permissions?: object) => ({ user: name, password: "pw", permissions });
const ACCOUNTS = {
  A: {
    jetstream: true,
    users: [
      user("admin"),
      user("clerk", { publish: { deny: ">" }, subscribe: { allow: "a.>", deny: "a.secret" } }),
      user("reader", { publish: "$JS.API.STREAM.>", subscribe: "_INBOX_reader.>" }),
    ],
  },
  B: { jetstream: true, users: [user("other")] },
};
const IN_A = { account: "A" };

async function start(t: TestContext, options: StartOptions = {}): Promise<Server> {
  const server = await startServer({
    streamsInMemory: true,
    httpPort: -1,
    ui: { messages: true },
    accounts: ACCOUNTS,
    ...options,
  });
  t.after(() => server.stop());
  return server;
}

async function post<Name extends keyof MessageViews>(
  server: Server,
  name: Name,
  fields: Fields = {},
  headers: Fields = {},
) {
  const url = `${server.monitoringUrl}/ui/api/messages/${name}`;
  const response = await fetch(url, { method: "POST", body: new URLSearchParams(fields), headers });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return (await response.json()) as MessageViews[Name];
}

async function logIn(server: Server, login: string | Fields) {
  const { session } = await post(server, "open");
  const ask = <Name extends keyof MessageViews>(name: Name, fields: Fields = {}) =>
    post(server, name, { session, ...fields });
  await ask("login", typeof login === "string" ? { user: login, pass: "pw" } : login);
  return ask;
}

const texts = ({ rows }: { rows: readonly MessageRow[] }) =>
  rows.map(({ subject, body }) => `${subject}=${body}`);

async function clients(server: Server) {
  const response = await fetch(`${server.monitoringUrl}/connz`);
  const { connections } = (await response.json()) as {
    connections: { name?: string; subscriptions: number; out_msgs: number }[];
  };
  return connections.filter(({ name }) => name === "dashboard");
}

test("messages are off by default, and turning them off ends the sessions", async (t) => {
  const server = await start(t, { ui: {} });
  await rejects(logIn(server, "admin"), /403 .*ui \{ messages \} is off/);
  await server.update({ ui: { messages: true } });
  await logIn(server, "admin");
  equal((await clients(server)).length, 1);
  await server.update({ ui: { messages: false } });
  deepEqual(await clients(server), []);
});

test("only the login of a user opens a session", async (t) => {
  const server = await start(t, { noAuthUser: "admin" });
  for (const login of [
    {},
    { user: "clerk", pass: "no" },
    { nkey: "U" },
    { jwt: "x" },
    { pass: "x" },
    { auth_token: "x" },
  ])
    await rejects(logIn(server, login), /401 the login was refused/);
  const { session } = await post(server, "open");
  await rejects(post(server, "watch", { session, subject: ">" }), /401/);
  await rejects(post(server, "open", {}, { Origin: "http://other.example" }), /403 cross-origin/);
  await rejects(post(server, "open", { long: "x".repeat(40_000) }), /413/);
  await rejects(logIn(await start(t, { accounts: {} }), "anyone"), /does not identify a user/);
  await logIn(await start(t, { accounts: {}, authorization: { token: "t" } }), { auth_token: "t" });
});

test("an invalid JWT does not log in as the default sentinel", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const bearer = () => userToken(account, new Key("user").public, { bearer_token: true });
  const options = { httpPort: -1, ui: { messages: true }, defaultSentinel: bearer() };
  const { server } = await operator.start(t, options);
  for (const jwt of ["", "x"]) await rejects(logIn(server, { jwt }), /does not identify a user/);
  const ask = await logIn(server, { jwt: bearer() });
  await rejects(ask("login", { jwt: bearer() }), /409/);
});

test("a password is not enough on a server that requires client certificates", async (t) => {
  const { serverCert: certFile, serverKey: keyFile, ca: caFile } = makeCertificates();
  const server = await start(t, { tls: { certFile, keyFile, caFile } });
  const ask = await logIn(server, "admin");
  await server.update({ tls: { certFile, keyFile, caFile, verify: true } });
  await rejects(ask("spools"), /403 .*requires a client certificate/);
  await rejects(logIn(server, "admin"), /403 .*requires a client certificate/);
});

test("the live view takes another server's spooled messages only on request", async (t) => {
  const hub = await start(t, { leafnodes: { port: -1 } });
  const spool = { subjects: "a.>", store: "memory", noInterest: "keep" } as const;
  const remotes = [{ url: hub.leafUrl, user: "admin", password: "pw", spool }];
  const leaf = await startServer({ leafnodes: { remotes } });
  t.after(() => leaf.stop());
  const ask = await logIn(hub, "admin");
  await ask("watch", { subject: "a.>" });
  const arrived = new Promise((resolve) => hub.subscribe("a.wanted", resolve, IN_A));
  for (const subject of ["a.kept", "a.wanted"]) leaf.publish(subject, "x");
  await arrived;
  const announced = { subject: "a.>", announce: "true" };
  deepEqual(texts(await ask("watch", announced)), ["a.wanted=x"]);
  await until("an empty spool", () => leaf.spools[0]?.msgs === 0);
  deepEqual(texts(await ask("watch", announced)), ["a.kept=x"]);
});

test("a session ends with a logout or its user, but not through strangers", async (t) => {
  const server = await start(t, { ui: { messages: true, maxPages: 2 } });
  const [oldest, admin, other] = [
    await logIn(server, "clerk"),
    await logIn(server, "admin"),
    await logIn(server, "other"),
  ];
  for (let i = 0; i < 5; i++) await post(server, "open");
  deepEqual([await admin("spools"), await other("spools")], [[], []]);
  await admin("logout");
  await server.update({ accounts: { ...ACCOUNTS, B: { users: [user("new")] } } });
  for (const ask of [oldest, admin, other])
    await rejects(ask("spools"), /401 the session has ended/);
});

test("the live view obeys the user's account and permissions", async (t) => {
  const server = await start(t);
  const [clerk, other] = [await logIn(server, "clerk"), await logIn(server, "other")];
  await rejects(clerk("watch", { subject: "b" }), /403 Permissions Violation for Subscription/);
  await rejects(clerk("watch", { subject: "a.b 1\r\nPUB a.b" }), /400/);
  const subject = { subject: "a.>" };
  for (const ask of [clerk, other]) await ask("watch", subject);
  server.publish("a.secret", "no", IN_A);
  server.publish("a.text", "é\n\u202e", IN_A);
  server.publish("a.bytes", Uint8Array.of(0, 255), IN_A);
  deepEqual(texts(await clerk("watch", subject)), ["a.text=é\n\\u202e", "a.bytes=00ff"]);
  deepEqual(texts(await other("watch", subject)), []);
  server.publish("a.long", "€".repeat(100_000), IN_A);
  const [{ size, body } = {}] = (await clerk("watch", subject)).rows;
  deepEqual([size, body], [300_000, "€".repeat(5461)]);
});

test("a busy subject costs one page of deliveries until the page asks again", async (t) => {
  const server = await start(t);
  const ask = await logIn(server, "admin");
  await ask("watch", { subject: "a" });
  for (let i = 0; i < 50_000; i++) server.publish("a", "x", IN_A);
  await server.flush(IN_A);
  const [{ out_msgs: delivered, subscriptions } = {}] = await clients(server);
  deepEqual([delivered, subscriptions], [25, 0]);
  const { rows, isSampled } = await ask("watch", { subject: "a" });
  deepEqual([rows.length, isSampled], [25, true]);
  server.publish("a", "later", IN_A);
  deepEqual(texts(await ask("watch", { subject: "a" })), ["a=later"]);
});

test("a spool shows its oldest messages to the users who may subscribe to them", async (t) => {
  const spool = { subjects: "a.>", store: "memory" } as const;
  const remotes = [{ url: "nats://127.0.0.1:1", disabled: true, account: "A", spool }];
  const server = await start(t, { leafnodes: { remotes } });
  for (const subject of ["a.first", "a.secret", "a.last"]) server.publish(subject, "x", IN_A);
  const page = await (await logIn(server, "clerk"))("spool", { key: "1" });
  deepEqual([texts(page), page.hidden, server.spools[0]?.msgs], [["a.first=x", "a.last=x"], 1, 3]);
  const other = await logIn(server, "other");
  deepEqual(await other("spools"), []);
  await rejects(other("spool", { key: "1" }), /404/);
});

test("streams and buckets are read page by page with the user's rights", async (t) => {
  const server = await start(t, { jetstream: { enabled: true } });
  const manager = await jetstreamManager(await server.connect({ user: "admin", pass: "pw" }));
  await manager.streams.add({ name: "S", subjects: ["s.*"], storage: "memory" });
  for (let i = 1; i <= 30; i++) await manager.jetstream().publish(`s.${i % 10}`, `${i}`);
  await manager.streams.deleteMessage("S", 2);
  const bucket = await new Kvm(manager.jetstream()).create("K", { history: 5, storage: "memory" });
  for (const [i, key] of ["x.a", "gone", "b", "x.a"].entries()) await bucket.put(key, `${i}`);
  await bucket.delete("gone");

  const ask = await logIn(server, "reader");
  deepEqual(await ask("streams"), ["KV_K", "S"]);
  equal((await ask("stream", { name: "S" })).next, 27);
  const end = await ask("stream", { name: "S", from: "29" });
  deepEqual([texts(end), end.next], [["s.9=29", "s.0=30"], null]);
  deepEqual(texts(await ask("stream", { name: "S", filter: "s.2" })), ["s.2=12", "s.2=22"]);
  deepEqual(texts(await ask("bucket", { name: "K" })), ["b=2", "x.a=3"]);
  deepEqual(texts(await ask("bucket", { name: "K", filter: "x.*" })), ["x.a=3"]);
  await rejects(ask("stream", { name: "S.x" }), /400 .*not a valid stream name/);
  await rejects((await logIn(server, "clerk"))("stream", { name: "S" }), /403 .*may not publish/);
  await rejects((await logIn(server, "other"))("stream", { name: "S" }), /stream not found/);
});

test("the newest and older pages have the matching messages, however far apart they are", async (t) => {
  const server = await start(t, { jetstream: { enabled: true } });
  const manager = await jetstreamManager(await server.connect({ user: "admin", pass: "pw" }));
  await manager.streams.add({ name: "S", subjects: ["s.>"], storage: "memory" });
  const alarms = Array.from({ length: 30 }, (_, i) => `s.alarm.${i % 3}=${i}`);
  for (let i = 0; i < 30; i++) {
    server.publish(`s.alarm.${i % 3}`, `${i}`, IN_A);
    for (let other = 0; other < i * 3; other++) server.publish("s.other", "", IN_A);
  }
  await server.flush(IN_A);
  await manager.jetstream().publish("s.other", "");
  const ask = await logIn(server, "reader");
  const page = (place: Fields) => ask("stream", { name: "S", filter: "s.alarm.*", ...place });
  const before = String(Number.MAX_SAFE_INTEGER);
  const newest = await page({ before });
  deepEqual([texts(newest), newest.next], [alarms.slice(5), null]);
  const older = await page({ before: String(newest.previous) });
  deepEqual([texts(older), older.previous], [alarms.slice(0, 5), null]);
  deepEqual(await page({ from: String(older.next) }), newest);
  const none = await page({ filter: "s.none", before });
  deepEqual([none.rows, none.previous, none.next], [[], null, null]);

  const bucket = await new Kvm(manager.jetstream()).create("K", { history: 64, storage: "memory" });
  await bucket.put("early", "1");
  for (let i = 1; i <= 40; i++) await bucket.put("busy", `${i}`);
  deepEqual(texts(await ask("bucket", { name: "K", before })), ["early=1", "busy=40"]);
});
