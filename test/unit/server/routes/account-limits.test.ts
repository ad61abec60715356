/** What an account may have counts over all members of a cluster. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { dialPlain, type Peer, until } from "../peers.ts";
import { isMesh, type Member, member } from "./members.ts";

const MAX = 2;
const accounts = {
  SYS: {
    users: [{ user: "sys", password: "s" }],
    exports: [{ service: "$SYS.DEBUG.SUBSCRIBERS" }],
  },
  A: {
    users: [{ user: "a", password: "a" }],
    limits: { maxConnections: MAX, maxLeafnodes: 1 },
    imports: [{ service: { account: "SYS", subject: "$SYS.DEBUG.SUBSCRIBERS" } }],
  },
};
const options = { accounts, systemAccount: "SYS", leafnodes: { host: "127.0.0.1", port: -1 } };
const REFUSED = /-ERR 'maximum account active connections exceeded'/;

async function pair(t: TestContext): Promise<[Member, Member]> {
  const one = await member(t, "n1", [], options);
  const other = await member(t, "n2", [one], options);
  await isMesh(one, other);
  return [one, other];
}

async function login(t: TestContext, { server }: Member): Promise<Peer> {
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send('CONNECT {"user":"a","pass":"a","verbose":false}\r\nPING\r\n');
  await until("an answer", () => /PONG|-ERR/.test(peer.received));
  return peer;
}

const elsewhere = ({ server }: Member): number =>
  server.inner.engine.account("A").elsewhere.clients;

test("an account's connections count at all members, also after one has ended", async (t) => {
  const [one, other] = await pair(t);
  const first = await login(t, one);
  await login(t, one);
  await until("the other member to know", () => elsewhere(other) === MAX);
  assert.match((await login(t, other)).received, REFUSED);

  first.send("QUIT\r\n");
  await until("room", () => elsewhere(other) === 1);
  assert.match((await login(t, other)).received, /PONG/);

  await one.server.stop();
  await until("room", () => elsewhere(other) === 0);
  assert.match((await login(t, other)).received, /PONG/);
  assert.match((await login(t, other)).received, REFUSED);
});

test("when simultaneous connections to two members exceed the limit, the newest are closed", async (t) => {
  const [one, other] = await pair(t);
  const peers = await Promise.all([one, one, other, other].map(async (at) => login(t, at)));
  const open = (): number => peers.filter(({ closed }) => !closed).length;
  await until("no more than allowed", () => open() <= MAX);
});

test("leaf nodes of an account count at all members", async (t) => {
  const [one, other] = await pair(t);
  const leaf = async ({ server }: Member): Promise<Server> => {
    const url = server.leafUrl.replace("://", "://a:a@");
    const remotes = [{ url, ignoreDiscoveredServers: true }];
    return (
      await member(t, `leaf of ${server.inner.options.serverName ?? ""}`.replaceAll(" ", "-"), [], {
        cluster: { name: `L${server.serverId}` },
        leafnodes: { remotes },
      })
    ).server;
  };
  const first = await leaf(one);
  await first.ready({ links: true, timeout: 120_000 });
  await until(
    "the other member to know",
    () => other.server.inner.engine.account("A").elsewhere.leaves === 1,
  );
  const second = await leaf(other);
  await until(
    "a refusal",
    () => second.remotes.list()[0]?.lastError.includes("maximum account active") === true,
  );
});

test("a request for the number of subscribers is answered for all members", async (t) => {
  const [one, other] = await pair(t);
  const client = await login(t, other);
  client.send("SUB orders.* 1\r\nSUB orders.new workers 2\r\nPING\r\n");
  await until("interest", () => (client.received.match(/PONG/g) ?? []).length === 2);
  const count = async (body: string): Promise<string> =>
    (
      await one.server.request("$SYS.DEBUG.SUBSCRIBERS", body, { account: "A", timeout: 60_000 })
    ).string();
  await until("the servers to know of each other", () => elsewhere(one) === 1);
  const end = Date.now() + 120_000;
  for (const [body, wanted] of [
    ["orders.new", "2"],
    ["orders.new workers", "1"],
    ["orders.old", "1"],
  ] as const) {
    let counted = await count(body);
    // A member that takes over half a second is not counted.
    while (counted === "0" && Date.now() < end) counted = await count(body);
    assert.equal(counted, wanted);
  }
});

test("only the asked member answers that request, because the others take it for the system account's", async (t) => {
  const [one, other] = await pair(t);
  const peer = dialPlain(t, one.server.inner.clientPort);
  peer.send('CONNECT {"user":"sys","pass":"s","verbose":false}\r\nSUB box 1\r\n');
  const askOther = (): Promise<boolean> =>
    one.server
      .request(`$SYS.REQ.SERVER.${other.server.serverId}.IDZ`, "", { account: "SYS" })
      .then(Boolean, () => false);
  await until("the other member's services", askOther);
  peer.send("PUB $SYS.DEBUG.SUBSCRIBERS box 3\r\nbox\r\n");
  await peer.until(/MSG box/);
  // The other member would need two round trips for its answer.
  for (let i = 0; i < 3; i++) await until("the other member's answer", askOther);
  peer.send("PING\r\n");
  await peer.until(/PONG/);
  assert.equal(peer.received.split("MSG box").length - 1, 1);
});
