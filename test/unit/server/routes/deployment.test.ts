/** Clusters in operation: reloads, lame duck mode, mixed versions, names and TLS. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { routeLinks } from "../../../../src/monitoring/index.ts";
import { slowTest } from "../../../support/slow.ts";
import { dialPlain, dialWebSocket, logged, makeCertificate, until } from "../peers.ts";
import { isMesh, type Member, member } from "./members.ts";

const links = ({ server }: Member) => routeLinks(server.inner.engine);
const dedicated = (one: Member) => links(one).filter(({ route }) => route?.isDedicated);
const pool = (one: Member) => links(one).filter(({ route }) => route?.isDedicated === false);

async function crosses(from: Member, to: Member, subject: string): Promise<void> {
  let isReceived = false;
  to.server.subscribe(subject, () => void (isReceived = true), { account: "A" });
  await until(subject, () => from.server.publish(subject, "", { account: "A" }) && isReceived);
}

slowTest("an account returns to the pool without closing any other route", async (t) => {
  const options = { accounts: ["A"], cluster: { accounts: ["A"], poolSize: 1 } };
  const one = await member(t, "one", [], options);
  const two = await member(t, "two", [one], options);
  await until("all routes", () => [one, two].every((each) => dedicated(each).length === 2));
  await isMesh(one, two);
  await crosses(one, two, "before");
  const kept = [...pool(two), ...dedicated(two).filter(({ account }) => account.name !== "A")];
  await two.server.update({ cluster: { accounts: [] } });
  await crosses(one, two, "before");
  await crosses(two, one, "while.one.sided");
  await one.server.update({ cluster: { accounts: [] } });
  await crosses(two, one, "after");
  assert.deepEqual(new Set(links(two)), new Set(kept));
});

test("a member without pools is not dialled again for the system account", async (t) => {
  const old = await member(t, "old", [], { cluster: { poolSize: -1 } });
  const one = await member(t, "one", [old]);
  await logged(one.log, /Not possible to have a dedicated route/);
  await until("the end of all dials", () => one.server.inner.routes.dials.length === 0);
  assert.equal(links(one).length, 1);
});

test("a lame duck sends its clients only to the other members", async (t) => {
  const options = { websocket: { port: -1, noTls: true } };
  const one = await member(t, "one", [], options);
  const two = await member(t, "two", [one], options);
  await isMesh(one, two);
  const [duck, other] = [one.server.inner, two.server.inner];
  const clients = [
    [dialPlain(t, duck.clientPort), other.clientPort],
    [dialWebSocket(t, one.server.websocketUrl), other.websocketPort],
  ] as const;
  for (const [client] of clients) {
    client.send('CONNECT {"protocol":1,"verbose":false}\r\nPING\r\n');
    await client.until(/PONG/);
  }
  void duck.lameDuck();
  for (const [client, port] of clients) {
    const line = /INFO .*"ldm":true.*/.exec(await client.until(/"ldm":true.*\r\n/))?.[0] ?? "";
    assert.ok(line.includes(`"connect_urls":["127.0.0.1:${port}"]`), line);
  }
});

test("plain text on a TLS route port is logged as an error", async (t) => {
  const one = await member(t, "one", [], { cluster: { tls: makeCertificate() } });
  dialPlain(t, one.server.inner.listeners.port("routes")).send("CONNECT {}\r\n");
  await logged(one.log, /^error .*TLS route handshake error/);
});

test("monitoring does not count routes as leaf links", async (t) => {
  const one = await member(t, "one", [], { http: "127.0.0.1:-1" });
  await isMesh(one, await member(t, "two", [one]));
  for (const path of ["leafz", "varz"]) {
    const answer = await fetch(`${one.server.monitoringUrl}/${path}`);
    assert.equal(((await answer.json()) as { leafnodes: number }).leafnodes, 0);
  }
});
