/** What holds whatever a program's `authenticate` does: nobody is let in by mistake, and nobody waits for long. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { connect as connectTcp } from "node:net";
import { test, type TestContext } from "node:test";
import { startServer, type ConnectRequest, type Identity } from "../../../../src/server/index.ts";
import { dialPlain, dialWebSocket, logged, start, until, type Peer } from "../peers.ts";

const LOGIN = (user: string): string =>
  `CONNECT ${JSON.stringify({ user, pass: "p", verbose: false })}\r\nPING\r\n`;

function login(t: TestContext, url: string, user: string): Peer {
  const peer = dialPlain(t, Number(new URL(url).port));
  peer.send(LOGIN(user));
  return peer;
}

test("authenticate runs for 64 logins at a time, and skips closed connections", async (t) => {
  const answers: ((isIn: boolean) => void)[] = [];
  const asked: string[] = [];
  const { server } = await start(t, {
    authorization: { timeout: 120_000 },
    authenticate: ({ user }) => {
      asked.push(user);
      return new Promise((resolve) => answers.push(resolve));
    },
  });
  const port = Number(new URL(server.clientUrl).port);
  for (let i = 0; i < 64; i++) login(t, server.clientUrl, "first");
  await until("the first questions", () => asked.length === 64);
  const impatient = connectTcp(port, "127.0.0.1");
  impatient.write(LOGIN("impatient"));
  await until("the 65th", () => server.inner.engine.links.size === 65);
  const patient = login(t, server.clientUrl, "patient");
  await until("the 66th", () => server.inner.engine.links.size === 66);
  impatient.destroy();
  await until("that one has left", () => server.inner.engine.links.size === 65);
  equal(asked.length, 64);
  answers.pop()?.(false);
  await until("the next question", () => asked.length === 65);
  equal(asked.at(-1), "patient");
  for (const answer of answers) answer(true);
  match(await patient.until(/PONG|-ERR /), /PONG/);
});

test("an authenticate call that times out refuses the connection and frees its slot", async (t) => {
  const authenticate = ({ user }: ConnectRequest): true | Promise<never> =>
    user === "known" || new Promise<never>(() => {});
  const { server, log } = await start(t, { authorization: { timeout: 50 }, authenticate });
  for (let i = 0; i < 65; i++) login(t, server.clientUrl, "slow");
  const slow = login(t, server.clientUrl, "slow");
  await slow.until(/-ERR 'Auth/);
  await slow.end();
  await logged(log, /authenticate: no answer within 50 ms|Authentication Timeout/);
  // Who is known has all the time that a busy machine needs.
  await server.reload({ authorization: { timeout: 120_000 }, authenticate });
  const known = login(t, server.clientUrl, "known");
  match(await known.until(/PONG|-ERR /), /PONG/);
});

test("only an identity or true lets somebody in; all else is refused, and said in the log", async (t) => {
  const answers: Record<string, unknown> = {
    text: "x",
    number: 1,
    account: { account: "NOBODYS" },
    permissions: { permissions: { publish: 5 } },
    expires: { expires: "tomorrow" },
    nothing: undefined,
    no: false,
    yes: true,
    somebody: {},
  };
  const { server, log } = await start(t, {
    authenticate: ({ user }) => answers[user] as Identity,
  });
  const isIn: Record<string, boolean> = {};
  for (const user of Object.keys(answers)) {
    isIn[user] = /PONG\r/.test(await login(t, server.clientUrl, user).until(/PONG|-ERR /));
  }
  const welcome = Object.keys(isIn).filter((user) => isIn[user]);
  deepEqual(welcome, ["yes", "somebody"]);
  const said = log.flatMap((line) => / - authenticate: (.*)/.exec(line)?.[1] ?? []);
  deepEqual(said, [
    "expected an identity object, got a string",
    "expected an identity object, got a number",
    'there is no account "NOBODYS"',
    "permissions.publish: expected a string or an array or an object, got a number",
    "expires: expected a date",
  ]);
});

test("authenticate can refuse a leaf node, or give it an account and permissions", async (t) => {
  const { server: hub } = await start(t, {
    accounts: ["EDGE"],
    leafnodes: { port: -1 },
    authenticate: ({ kind, user }) =>
      kind === "leaf" && user === "edge"
        ? { account: "EDGE", name: "edge", permissions: { publish: { deny: "secret" } } }
        : null,
  });
  const url = (user: string): string => hub.leafUrl.replace("//", `//${user}:p@`);
  const stranger = await startServer({ leafnodes: { remotes: [{ url: url("eve") }] } });
  t.after(() => stranger.stop());
  await until("a refusal", () => /Authorization/.test(stranger.remotes.list()[0]?.lastError ?? ""));
  const leaf = await startServer({ leafnodes: { remotes: [{ url: url("edge") }] } });
  t.after(() => leaf.stop());
  await leaf.ready({ links: true, timeout: 120_000 });
  const heard: string[] = [];
  hub.subscribe(">", ({ subject }) => heard.push(subject), { account: "EDGE" });
  hub.subscribe(">", ({ subject }) => heard.push(`$G ${subject}`));
  await hub.flush({ account: "EDGE" });
  await leaf.ready({ interest: "end", timeout: 120_000 });
  for (const subject of ["secret", "plain", "end"]) leaf.publish(subject);
  await until("the last one", () => heard.includes("end"));
  deepEqual(heard, ["plain", "end"]);
});

test("authenticate receives a WebSocket's upgrade headers, and null for other connections", async (t) => {
  const asked: ConnectRequest[] = [];
  const { server } = await start(t, {
    websocket: { port: -1, noTls: true },
    authenticate: (request) => asked.push(request) > 0,
  });
  const headers = { Cookie: "session=7", "X-Tenant": "acme" };
  const peer = dialWebSocket(t, server.websocketUrl, { headers });
  peer.send(LOGIN("web"));
  await peer.until(/PONG/);
  await login(t, server.clientUrl, "tcp").until(/PONG/);
  const [web, tcp] = asked;
  deepEqual([web?.headers?.["cookie"], web?.headers?.["x-tenant"]], ["session=7", "acme"]);
  deepEqual([web?.address, tcp?.address, tcp?.headers], ["127.0.0.1", "127.0.0.1", null]);
});

test("`expires` ends the connection at that date", async (t) => {
  const { server } = await start(t, {
    authenticate: () => ({ name: "guest", expires: new Date(Date.now() + 200) }),
  });
  const guest = login(t, server.clientUrl, "guest");
  await guest.until(/PONG/);
  await guest.until(/User Authentication Expired/);
  await guest.end();
});

test("a reload that is refused does not touch authenticate, whatever reloads it overlaps", async (t) => {
  const only = (name: string) => ({
    authorization: { timeout: 120_000 },
    authenticate: ({ user }: ConnectRequest) => user === name,
  });
  const { server } = await start(t, only("old"));
  const refused = (name: string) => ({ ...only(name), serverName: "other" });
  for (const [second, admitted] of [
    [refused("new"), "old"],
    [only("new"), "new"],
  ] as const) {
    await Promise.allSettled([server.reload(refused("bad")), server.reload(second)]);
    for (const user of ["old", "bad", "new"]) {
      const said = await login(t, server.clientUrl, user).until(/PONG|-ERR /);
      equal(said.includes("-ERR "), user !== admitted, `${user}: ${said}`);
    }
  }
});

test("a client that authenticate admitted survives a reload", async (t) => {
  const options = { port: -1, authenticate: ({ user }: ConnectRequest) => user === "a" };
  const { server } = await start(t, options);
  const peer = login(t, server.clientUrl, "a");
  await peer.until(/PONG/);
  await server.reload({ ...options, maxPayload: 5000 });
  await server.reload({ port: -1, authorization: { users: [{ user: "b", password: "b" }] } });
  peer.received = "";
  peer.send("PING\r\n");
  match(await peer.until(/PONG|-ERR /), /PONG/);
  ok(!peer.closed);
});

const ONLY_SYSTEM = {
  accounts: { SYS: { users: [{ user: "admin", password: "p" }] } },
  systemAccount: "SYS",
};

for (const [name, options, authorization, account] of [
  ["only a leaf timeout", {}, { timeout: 120_000 }, "$G"],
  ["only a leaf account", { accounts: { A: {} } }, { account: "A" }, "A"],
  ["only system users", ONLY_SYSTEM, null, "$G"],
] as const) {
  test(`authenticate decides on leaf nodes if the options have ${name}`, async (t) => {
    const { server: hub } = await start(t, {
      ...options,
      leafnodes: { port: -1, authorization },
      authenticate: ({ user }) => user === "known",
    });
    const { server: leaf } = await start(t, {
      leafnodes: { reconnect: 20, remotes: [{ url: hub.leafUrl }] },
    });
    const outcome = await until("a decision", () => {
      const { state, lastError = "" } = leaf.remotes.get(1) ?? {};
      return state === "up" ? "admitted" : /Authorization Violation/.test(lastError) && "refused";
    });
    equal(outcome, "refused");
    leaf.remotes.rotate(1, { user: "known", password: "p" });
    await leaf.ready({ links: true, timeout: 120_000 });
    leaf.subscribe("here", () => {});
    await hub.ready({ interest: "here", account, timeout: 120_000 });
  });
}

test("authenticate decides on anonymous clients if only system users are configured", async (t) => {
  const { server } = await start(t, { ...ONLY_SYSTEM, authenticate: () => false });
  const anonymous = dialPlain(t, Number(new URL(server.clientUrl).port));
  anonymous.send('CONNECT {"verbose":false}\r\nPING\r\n');
  match(await anonymous.until(/PONG|-ERR /), /-ERR /);
  match(await login(t, server.clientUrl, "admin").until(/PONG|-ERR /), /PONG/);
  await (await server.connect()).close();
});
