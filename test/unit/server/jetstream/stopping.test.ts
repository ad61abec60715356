/** A server that stops, or stops its streams, confirms nothing that it does not store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { KIND_LEAF } from "../../../../src/core/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { dialPlain, start } from "../peers.ts";
import { Client, pair } from "./client.ts";

test("every message before a PONG is stored, however late in the shutdown it comes", async (t) => {
  const jetstream = { storeDir: directory() };
  const { server } = await start(t, { jetstream });
  await (await Client.of(t, server)).stream("S");
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send('CONNECT {"verbose":false,"name":"late"}\r\nPUB S 1\r\nx\r\nPING\r\n');
  await peer.until(/PONG/);
  const { engine, hub } = server.inner;
  const link = [...engine.links.values()].find(({ name }) => name === "late");
  assert.ok(link);
  const stopped = server.stop();
  while (link.state === "active") {
    hub.received(link.id, Buffer.from("PUB S 1\r\nx\r\nPING\r\n"));
    await new Promise(setImmediate);
  }
  await Promise.all([stopped, peer.end()]);
  const again = await Client.of(t, (await start(t, { jetstream })).server);
  assert.equal((await again.state("S")).messages, peer.received.split("PONG").length - 1);
});

test("a shutdown stores the input that was waiting for its turn", async (t) => {
  const options = { jetstream: { storeDir: directory() }, mappings: { in: "S" } };
  const { server } = await start(t, options);
  await (await Client.of(t, server)).stream("S");
  server.publish("in", "x");
  await server.flush();
  Object.assign(server.inner.engine.world, { isTurnOver: () => true });
  for (let i = 1; i < 2000; i++) server.publish("in", "x");
  await server.stop();
  const again = await Client.of(t, (await start(t, options)).server);
  assert.equal((await again.state("S")).messages, 2000);
});

test("a shutdown logs the messages that it drops because their publisher is paused", async (t) => {
  const { server, log } = await start(t, {});
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send('CONNECT {"verbose":false,"name":"paused"}\r\nPING\r\n');
  await peer.until(/PONG/);
  const { engine, hub } = server.inner;
  const link = [...engine.links.values()].find(({ name }) => name === "paused");
  assert.ok(link);
  engine.scheduler.deferredInput.hold(link, {});
  const input = "PUB a 9\r\nPUB b 0\r\n\r\nPING\r\nhpub a 12 13\r\nNATS/1.0\r\n\r\nx\r\n";
  hub.received(link.id, Buffer.from(input));
  await server.stop();
  const expected = `Shutdown drops ${input.length} bytes of unprocessed input, with 2 messages`;
  assert.equal(log.filter((line) => line.includes(expected)).length, 1);
});

for (const isFed of [true, false]) {
  const which = isFed ? "closes a leaf link that feeds a stream" : "keeps other leaf links";
  test(`a reload that disables JetStream ${which}`, async (t) => {
    const { hub, atHub, atLeaf } = await pair(t);
    await atLeaf.via("$JS.hub.API").stream("S");
    if (isFed) atLeaf.nc.publish("S", "x");
    else await atLeaf.put("S", "x");
    await atHub.holds("S", 1);
    const link = [...hub.inner.engine.links.values()].find(({ kind }) => kind === KIND_LEAF);
    await hub.update({ jetstream: { enabled: false } });
    assert.equal(link?.state, isFed ? "closed" : "active");
  });
}

test("lame duck mode closes the link to the hub after the clients", async (t) => {
  const { server: hub } = await start(t, { leafnodes: { port: -1 } });
  const { server, log } = await start(t, { leafnodes: { remotes: [{ url: hub }] } });
  await server.ready({ links: true, timeout: 120_000 });
  for (let i = 0; i < 12; i++) await Client.of(t, server);
  const { inner } = server;
  inner.options = { ...inner.options, lameDuckGracePeriod: 1, lameDuckDuration: 2 };
  await inner.lameDuck();
  const closed = log.filter((line) => /connection closed/i.test(line));
  assert.equal(closed.length, 13);
  assert.match(closed.at(-1) ?? "", /Leafnode/);
});
