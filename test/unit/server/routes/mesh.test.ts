/** Servers that find each other: from one seed, again after a loss, and what clients and leaf nodes hear of it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { dialPlain, logged, until } from "../peers.ts";
import { isMesh, member, neighbours } from "./members.ts";
import { reservePorts } from "../../../support/ports.ts";
import { slowTest } from "../../../support/slow.ts";

for (const poolSize of [-1, 1, 3]) {
  test(`three servers that know one seed form a mesh (pool_size ${poolSize})`, async (t) => {
    const cluster = { poolSize };
    const a = await member(t, "a", [], { cluster });
    const b = await member(t, "b", [a], { cluster });
    const c = await member(t, "c", [a], { cluster });
    await isMesh(a, b, c);
  });
}

test("a chain of seeds becomes a mesh, and stays one when its middle is lost", async (t) => {
  const a = await member(t, "a", []);
  const b = await member(t, "b", [a]);
  const c = await member(t, "c", [b]);
  await isMesh(a, b, c);
  await b.server.stop();
  await isMesh(a, c);
});

slowTest("a member that comes back at its old address is dialled again", async (t) => {
  const [port = 0] = await reservePorts(1);
  const a = await member(t, "a", [], { cluster: { port } });
  const b = await member(t, "b", [a]);
  await isMesh(a, b);
  await a.server.stop();
  const again = await member(t, "a", [], { cluster: { port } });
  await isMesh(again, b);
});

test("a server that is told to dial itself does so once", async (t) => {
  const [port = 0] = await reservePorts(1);
  const routes = [`nats-route://127.0.0.1:${port}`];
  const a = await member(t, "a", [], { cluster: { port, routes } });
  await logged(a.log, /Detected route to self/);
  assert.deepEqual(neighbours(a), []);
});

test("clients hear of members that come and go", async (t) => {
  const a = await member(t, "a", []);
  const client = dialPlain(t, a.server.inner.clientPort);
  client.send('CONNECT {"protocol":1,"verbose":false}\r\nPING\r\n');
  await client.until(/PONG/);
  assert.equal(client.info["connect_urls"], undefined);
  const b = await member(t, "b", [a]);
  const [own, other] = [a, b].map(({ server }) => `127.0.0.1:${server.inner.clientPort}`);
  await client.until(new RegExp(`"connect_urls":\\["${own}","${other}"\\]`));
  await b.server.stop();
  await client.until(new RegExp(`"connect_urls":\\["${own}"\\]`));
});

slowTest("a dynamic name gives way to a configured one", async (t) => {
  const a = await member(t, "a", [], { cluster: { name: null } });
  const b = await member(t, "b", [a], { cluster: { name: "real" } });
  await isMesh(a, b);
  assert.equal(a.server.inner.engine.options.clusterName, "real");
});

test("a route with a wrong password is refused, and tried again after a pause", async (t) => {
  const authorization = { user: "u", password: "p" };
  const a = await member(t, "a", [], { cluster: { authorization } });
  const b = await member(t, "b", [{ ...a, route: a.route.replace("//", "//u:wrong@") }]);
  await logged(b.log, /Authorization Violation/);
  assert.deepEqual(neighbours(a), []);
  const c = await member(t, "c", [{ ...a, route: a.route.replace("//", "//u:p@") }]);
  await isMesh(a, c);
  const refusals = b.log.filter((line) => /Router connection closed/.test(line)).length;
  assert.ok(refusals < 50, `${refusals} attempts`);
});

test("leaf nodes of a server that stops know the members that stay", async (t) => {
  const leafnodes = { host: "127.0.0.1", port: -1 };
  // Their leaf nodes are told of the others even where clients are not.
  const quiet = { leafnodes, cluster: { noAdvertise: true } };
  const a = await member(t, "a", [], quiet);
  const leaf = dialPlain(t, a.server.inner.listeners.port("leaves"));
  leaf.send('CONNECT {"name":"l","cluster":"L","protocol":1}\r\n');
  await leaf.until(/"connect_info":true/);
  const b = await member(t, "b", [a], quiet);
  const [own, other] = [a, b].map(
    ({ server }) => `127.0.0.1:${server.inner.listeners.port("leaves")}`,
  );
  await leaf.until(new RegExp(`"leafnode_urls":\\["${own}","${other}"\\]`));
  await a.server.stop();
  await until("the end of the leaf's connection", () => leaf.closed);
  const last = leaf.received.slice(leaf.received.lastIndexOf("INFO "));
  assert.match(last, new RegExp(`"${other}"`));
});
