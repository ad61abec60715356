/** MQTT when its store is late, loses deliveries or changes behind the broker's back. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { dialPlain, logged, start, until } from "../peers.ts";
import { bytes, Client, field, hpub, natsClient, packet, PUBACK, u16, u32 } from "./client.ts";

const MQTT = { mqtt: { port: -1 } };
const HUB = { jetstream: { domain: "hub" }, leafnodes: { port: -1 } };
const SESSION = { id: "s", resume: true };

/** Runs the timers of the next `millis` at once. */
function skip({ inner: { engine } }: Server, millis: number): void {
  engine.advance(engine.now + millis);
}

async function storeAtHub(t: TestContext, remote = {}) {
  const { server: hub } = await start(t, HUB);
  const line = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
  t.after(() => line.close());
  const remotes = [{ url: `nats://127.0.0.1:${line.port}`, ...remote }];
  const mqtt = { port: -1, jsDomain: "hub", jsApiTimeout: 30_000 };
  const { server: leaf, log } = await start(t, { mqtt, leafnodes: { reconnect: 10, remotes } });
  return { hub, leaf, line, log };
}

test("messages of a NATS client that wait for the store to open are stored in order", async (t) => {
  const { server } = await start(t, MQTT);
  const send = natsClient(t, server);
  const messages = Array.from({ length: 200 }, (_, i) => hpub("t", "Nmqtt-Retain:1", `n${i}`));
  await send(`SUB $MQTT.rmsgs.t 1\r\n${messages.join("")}`);
  while (!(await send()).includes("n199"));
  assert.deepEqual(
    (await send()).match(/^n\d+/gm),
    messages.map((_, i) => `n${i}`),
  );
  const client = await Client.connect(server);
  await client.subscribe("t");
  assert.equal((await client.message()).payload, "n199");
});

test("an unacknowledged retained message is repeated after ack_wait and a reconnect", async (t) => {
  const { server } = await start(t, MQTT);
  const client = await Client.connect(server, SESSION);
  await client.publish("t", "x", 1, true);
  await client.process(packet(0x82, u16(1) + field("t") + bytes(1)));
  const repeat = { ...(await client.message()), dup: true };
  skip(server, 31_000);
  assert.deepEqual(await client.message(), repeat);
  client.drop();
  assert.deepEqual(await (await Client.connect(server, SESSION)).message(), repeat);
});

test("cleared and expired retained topics give their memory back", async (t) => {
  const { server } = await start(t, MQTT);
  const client = await Client.connect(server, { v5: true });
  const { features } = server.inner.engine.limits;
  await client.publish("kept", "x", 1, true);
  const before = features.used;
  await client.publish("expires", "x".repeat(100_000), 1, true, bytes(2) + u32(50));
  for (const topic of ["a".repeat(20_000), "a/".repeat(10_000)])
    for (const payload of ["x", ""]) await client.publish(topic, payload, 1, true);
  await client.drain();
  assert.ok(features.used > before + 200_000);
  skip(server, 61_000);
  skip(server, 61_000);
  // JetStream counts its subjects in large units, so a part of their charge may stay.
  await until("the release of memory", () => features.used < before + 50_000);
  await client.subscribe("#");
  assert.equal((await client.message()).topic, "kept");
});

test("a retained message that nats-server reports as deleted is no longer served", async (t) => {
  const { server } = await start(t, { ...MQTT, ...HUB });
  const client = await Client.connect(server);
  for (const topic of ["deleted", "newer"]) await client.publish(topic, topic, 1, true);
  await client.drain();
  const leaf = dialPlain(t, Number(new URL(server.leafUrl).port));
  leaf.send('CONNECT {"name":"leaf"}\r\n');
  for (const notice of ["{", '{"subject":"deleted","seq":1}', '{"subject":"newer","seq":1}'])
    leaf.send(`LMSG $MQTT.JSA.other.RD ${notice.length}\r\n${notice}\r\n`);
  leaf.send("PING\r\n");
  await leaf.until(/PONG/);
  await client.subscribe("+");
  assert.deepEqual(await client.payloads(), ["newer"]);
});

test("a delivery that is lost on the link is read again, and none comes twice", async (t) => {
  let isLost = false;
  const filter = ({ subject, data }: { subject: string; data: Uint8Array }): string => {
    if (isLost || !subject.startsWith("$MQTT.sub.") || data[0] !== "b".charCodeAt(0)) return "keep";
    isLost = true;
    return "drop";
  };
  const { leaf } = await storeAtHub(t, { filter });
  const client = await Client.connect(leaf);
  await client.subscribe("t", 1);
  for (const payload of "abc") await client.publish("t", payload, 1);
  for (const payload of "abc") assert.equal((await client.message()).payload, payload);
  assert.ok(isLost);
  await leaf.stop();
});

test("a publisher is paused while the store does not answer, and loses nothing", async (t) => {
  const { leaf, line } = await storeAtHub(t);
  const client = await Client.connect(leaf);
  const [link] = leaf.inner.engine.account("$G").clients;
  line.stall();
  for (let id = 1; id <= 2100; id++) client.send(packet(0x32, field("t") + u16(id)));
  await until("the pause", () => link?.inMsgs === 2048);
  await client.drain();
  assert.equal(link?.inMsgs, 2048);
  line.stall(false);
  for (let id = 1; id <= 2100; id++) assert.equal(await client.next(PUBACK), u16(id));
  await leaf.stop();
});

test("clients are closed when the hub's streams were deleted, and can then start anew", async (t) => {
  const { hub, leaf, log } = await storeAtHub(t);
  const client = await Client.connect(leaf, SESSION);
  await client.publish("t", "gone", 1, true);
  await client.subscribe("u", 1);
  const send = natsClient(t, hub);
  await send("SUB r 1\r\n");
  for (const name of ["msgs", "rmsgs"])
    await send(`PUB $JS.API.STREAM.DELETE.$MQTT_${name} r 0\r\n\r\n`);
  while ((await send()).split("MSG r").length < 3);
  leaf.inner.remotes.all[0]?.redial();
  await logged(log, /the MQTT streams were created again/);
  const back = await Client.connect(leaf, SESSION);
  await back.subscribe("t");
  await back.publish("u", "new", 1);
  assert.equal((await back.message()).payload, "new");
  await leaf.stop();
});
