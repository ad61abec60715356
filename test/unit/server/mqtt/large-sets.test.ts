/** Many filters, deep topics and many retained messages arrive whole, or are refused by name. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { logged, start, until } from "../peers.ts";
import {
  bytes,
  Client,
  CONNACK,
  connectPacket,
  DISCONNECT,
  field,
  hpub,
  natsClient,
  overlapping,
  packet,
  sized,
  u16,
  u32,
  userProperty,
} from "./client.ts";

const MQTT = { mqtt: { port: -1 } };
const V5 = { v5: true };
const QUOTA_EXCEEDED = 0x97;

test("each overlapping filter gets a large message, which is kept once", async (t) => {
  const { server } = await start(t, { ...MQTT, maxPayload: 50_000, maxPending: 200_000 });
  const client = await Client.connect(server, V5);
  const filters = overlapping(6);
  for (const [i, filter] of filters.entries()) await client.subscribe(filter, 1, bytes(11, i + 1));
  const { features } = server.inner.engine.limits;
  const before = features.used;
  await client.publish("a/a/a/a/a/a", "x".repeat(40_000), 1);
  for (const i of filters.keys()) {
    const { payload, properties } = await client.acknowledged();
    assert.deepEqual([payload.length, properties], [40_000, bytes(11, i + 1)]);
    assert.ok(features.used - before < 100_000);
  }
});

test("the shared subscriptions of a client have one memory limit, and lose nothing", async (t) => {
  const { server } = await start(t, { ...MQTT, maxPayload: 50_000, maxPending: 200_000 });
  const client = await Client.connect(server);
  for (let i = 0; i < 20; i++) await client.subscribe(`$share/g${i}/t`, 1);
  const { features } = server.inner.engine.limits;
  const before = features.used;
  await client.publish("t", "x".repeat(40_000), 1);
  for (let i = 0; i < 20; i++) {
    await client.acknowledged();
    assert.ok(features.used - before < 200_000);
  }
});

test("filters beyond a session's stored size are refused, until others are removed", async (t) => {
  const { server, log } = await start(t, MQTT);
  const client = await Client.connect(server, { id: "s", resume: true });
  const filterOf = (i: number): string => String(i).padEnd(16_000, "x");
  const first = Array.from({ length: 65 }, (_, i) => field(filterOf(i)) + bytes(0));
  client.send(packet(0x82, u16(1) + first.join("")));
  assert.equal(await client.next(9), u16(1) + bytes(0).repeat(65));
  assert.equal(await client.subscribe(filterOf(65)), 0x80);
  await logged(log, /stored filters of an MQTT session are limited/);
  await client.unsubscribe(filterOf(0));
  assert.equal(await client.subscribe(filterOf(65)), 0);
});

for (const qos of [0, 1]) {
  test(`retained messages above max_pending all arrive at QoS ${qos}`, async (t) => {
    const limits = { maxPayload: 10_000, maxPending: 50_000, maxFeatureMemory: 500_000 };
    const client = await Client.connect((await start(t, { ...MQTT, ...limits })).server);
    for (let i = 0; i < 100; i++) await client.publish(`t/${i}`, String(i).padEnd(5000), 1, true);
    await client.subscribe("t/+", qos);
    for (let i = 0; i < 100; i++) assert.equal(Number((await client.acknowledged()).payload), i);
  });
}

test("retained messages beyond the cache need no request each, and show the stream's state", async (t) => {
  const { server } = await start(t, { ...MQTT, maxFeatureMemory: 500_000 });
  const client = await Client.connect(server);
  const payloadOf = (i: number): string => String(i).padEnd(5000, "x");
  for (let i = 0; i < 200; i++) await client.publish(`t/${i}`, payloadOf(i), 1, true);
  await client.publish("t/150", payloadOf(-150), 1, true);
  const send = natsClient(t, server);
  await send("SUB $JS.API.STREAM.MSG.GET.> 1\r\nSUB purged 2\r\n");
  const purge = JSON.stringify({ filter: "$MQTT.rmsgs.t.180" });
  let seen = await send(
    `PUB $JS.API.STREAM.PURGE.$MQTT_rmsgs purged ${purge.length}\r\n${purge}\r\n`,
  );
  while (!seen.includes('"purged":1')) seen = await send("");
  await client.subscribe("t/+");
  for (let i = 0; i < 200; i++)
    if (i !== 180) assert.ok((await client.message()).payload === payloadOf(i === 150 ? -i : i));
  const requests = (await send("")).match(/"last_by_subj":"[^"]*"/g);
  assert.deepEqual(requests, ['"last_by_subj":"$MQTT.rmsgs.t.180"']);
});

test("retained topics of 30,000 levels are served after a restart, also from the stream", async (t) => {
  const storeDir = mkdtempSync(join(tmpdir(), "frond-mqtt-"));
  const options = { ...MQTT, jetstream: { storeDir } };
  const { server: before } = await start(t, options);
  const publisher = await Client.connect(before);
  const topics = [0, 1, 2, 3].map((i) => `${i}${"/a".repeat(30_000)}`);
  for (const topic of topics) await publisher.publish(topic, "x", 1, true);
  await before.stop();
  // This leaves room for the index, but not for the messages.
  const { server } = await start(t, { ...options, maxFeatureMemory: 1_000_000 });
  t.after(() => rmSync(storeDir, { recursive: true, force: true }));
  const client = await Client.connect(server);
  await client.subscribe("#");
  for (const topic of topics) assert.ok((await client.message()).topic === topic);
});

test("a full budget refuses new retained topics, and known ones can still change", async (t) => {
  const { server, log } = await start(t, { ...MQTT, maxFeatureMemory: 200_000 });
  const [flood, other] = [await Client.connect(server, V5), await Client.connect(server)];
  await other.publish("known", "old", 1, true);
  await assert.rejects(async () => {
    for (let i = 0; i < 100; i++) await flood.publish(String(i).padEnd(2000, "x"), "x", 1, true);
  });
  assert.equal((await flood.next(DISCONNECT)).charCodeAt(0), QUOTA_EXCEEDED);
  await logged(log, /reached max_feature_memory/);
  await other.publish("known", "new", 1, true);
  await other.subscribe("known");
  assert.equal((await other.message()).payload, "new");
});

test("wills, topic aliases and unreleased messages count against the budget", async (t) => {
  const { server } = await start(t, { ...MQTT, maxFeatureMemory: 60_000 });
  const large = "x".repeat(60_000);
  const refused = Client.open(server, true);
  refused.send(connectPacket({ ...V5, will: { topic: "t", payload: large } }));
  assert.equal((await refused.next(CONNACK)).charCodeAt(1), QUOTA_EXCEEDED);
  const alias = packet(0x30, field(large) + sized(bytes(0x23) + u16(1)));
  for (const request of [alias, packet(0x34, field("t") + u16(1) + sized("") + large)]) {
    const client = await Client.connect(server, V5);
    client.send(request);
    assert.equal((await client.next(DISCONNECT)).charCodeAt(0), QUOTA_EXCEEDED);
  }
});

test("messages that wait for an unreachable store are limited, and their loss is counted", async (t) => {
  const mqtt = { port: -1, jsDomain: "nowhere", jsApiTimeout: 600_000 };
  const limits = { maxPayload: 10_000, maxPending: 50_000 };
  const { server, log } = await start(t, { mqtt, leafnodes: { port: -1 }, ...limits });
  await natsClient(t, server)(hpub("t", "Nmqtt-QoS:1", "x".repeat(5000)).repeat(100));
  const { used } = server.inner.engine.limits.features;
  assert.ok(used > 40_000 && used < 60_000, String(used));
  await server.stop();
  await logged(log, /100 messages of NATS clients were not stored/);
});

test("a packet with more than 16,384 user properties is refused", async (t) => {
  const { server, log } = await start(t, MQTT);
  const client = await Client.connect(server, V5);
  const publish = (count: number) =>
    client.publish("t", "", 2, false, userProperty("a", "b").repeat(count));
  assert.equal(await publish(16_384), 0);
  await assert.rejects(publish(16_385));
  await logged(log, /more than 16384 user properties/);
});

test("consecutive messages to hundreds of filters each keep their own topic", async (t) => {
  const client = await Client.connect((await start(t, MQTT)).server);
  const filters = overlapping(9).map((filter) => field(`${filter}/+`) + bytes(0));
  await client.process(packet(0x82, u16(1) + filters.join("")));
  for (const last of "xy") await client.publish("a/".repeat(9) + last, last);
  const seen = (await client.drain()).map(({ topic, payload }) => topic.slice(-1) + payload);
  assert.equal(seen.join(""), "xx".repeat(512) + "yy".repeat(512));
});

test("a session's expiry timer counts against the budget until the client returns", async (t) => {
  const { server } = await start(t, MQTT);
  const { features } = server.inner.engine.limits;
  const login = { ...V5, id: "device", resume: true, properties: bytes(0x11) + u32(3600) };
  const device = await Client.connect(server, login);
  const connected = features.used;
  device.drop();
  await until("the timer's charge", () => features.used === connected + 512);
  assert.ok((await Client.connect(server, login)).isPresent);
  assert.equal(features.used, connected);
});
