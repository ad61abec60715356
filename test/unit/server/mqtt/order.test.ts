/** The order of retained messages, and of one topic's messages when their QoS differs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, Client, field, packet, PUBACK, start, u16 } from "./client.ts";

const publish = (topic: string, payload: string, qos: number): string =>
  packet(0x30 | (qos << 1), field(topic) + (qos > 0 ? u16(1) : "") + payload);

async function receive(client: Client, count: number): Promise<string[]> {
  const payloads = [];
  while (payloads.length < count) {
    const { payload, qos, id } = await client.message();
    if (qos === 1) client.ack(PUBACK, id);
    payloads.push(payload);
  }
  return payloads;
}

test("QoS 0 and QoS 1 keep their order, also through a small window", async (t) => {
  const server = await start(t, { mqtt: true });
  const watcher = await Client.connect(server, { v5: true, properties: bytes(0x21) + u16(3) });
  await watcher.subscribe("state/#", 1);
  const payloads = Array.from({ length: 60 }, (_, i) => String(i));
  const device = await Client.connect(server);
  device.send(payloads.map((text, i) => publish("state/a", text, i % 5 < 2 ? 1 : 0)).join(""));
  assert.deepEqual(await receive(watcher, 60), payloads);
});

test("QoS 0 passes a stalled window, and on another topic it does not wait", async (t) => {
  const server = await start(t, { mqtt: { port: -1, maxAckPending: 1 } });
  const watcher = await Client.connect(server);
  await watcher.subscribe("+", 1);
  const device = await Client.connect(server);
  await device.publish("a", "unacknowledged", 1);
  await watcher.message();
  device.send(publish("a", "waiting", 1) + publish("a", "same", 0) + publish("b", "other", 0));
  assert.deepEqual(await receive(watcher, 2), ["other", "same"]);
});

test("QoS 0 stays behind the queue of a resumed session", async (t) => {
  const server = await start(t, { mqtt: { port: -1, maxAckPending: 1 } });
  const login = { id: "watcher", resume: true };
  const before = await Client.connect(server, login);
  await before.subscribe("state", 1);
  before.drop();
  const device = await Client.connect(server);
  for (const text of ["starting", "offline"]) await device.publish("state", text, 1);
  const watcher = await Client.connect(server, login);
  await device.publish("state", "online");
  assert.deepEqual(await receive(watcher, 3), ["starting", "offline", "online"]);
});

test("the retained message of a topic comes before those below it", async (t) => {
  const client = await Client.connect(await start(t, { mqtt: true }));
  const topics = ["1", "1/2/3", "1/2/3/4/5"];
  for (const topic of topics.toReversed()) await client.publish(topic, topic, 1, true);
  for (const filter of ["#", "1/#"]) {
    await client.subscribe(filter);
    assert.deepEqual(await receive(client, 3), topics);
  }
});
