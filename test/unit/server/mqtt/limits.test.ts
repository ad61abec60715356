/** MQTT at its limits: large backlogs, a full store, oversized messages and permissions. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { dialPlain, until } from "../peers.ts";
import {
  bytes,
  Client,
  CONNACK,
  connectPacket,
  DISCONNECT,
  field,
  PUBACK,
  PUBCOMP,
  PUBREC,
  PUBREL,
  start,
  u32,
  userProperty,
} from "./client.ts";

const MQTT = { mqtt: { port: -1 } };
const HUB = { ...MQTT, jetstream: { domain: "hub" }, leafnodes: { port: -1 } };
const SESSION = { id: "s", resume: true };
const user = (name: string, permissions = {}) => ({ user: name, password: "pw", permissions });

async function publishAt(client: Client, qos: number, id: number, payload: string) {
  await client.publish("t", payload, qos);
  if (qos === 1) return;
  client.ack(PUBREL, id);
  await client.next(PUBCOMP);
}

async function receiveAll(client: Client, count: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    const { payload, id, qos } = await client.message();
    assert.equal(Number(payload), n);
    client.ack(qos === 1 ? PUBACK : PUBREC, id);
    if (qos === 1) continue;
    await client.next(PUBREL);
    client.ack(PUBCOMP, id);
  }
  assert.deepEqual(await client.drain(), []);
}

for (const qos of [1, 2]) {
  test(`a QoS ${qos} backlog above max_pending arrives in parts, once and in order`, async (t) => {
    const maxPending = 100_000;
    const server = await start(t, { ...MQTT, maxPayload: 10_000, maxPending });
    const away = await Client.connect(server, SESSION);
    await away.subscribe("t", qos);
    away.drop();
    const publisher = await Client.connect(server);
    for (let n = 0; n < 60; n++) await publishAt(publisher, qos, n + 1, String(n).padEnd(5000));
    const silent = await Client.connect(server, SESSION);
    await silent.drain(false);
    assert.ok(silent.received.length < maxPending / 3);
    silent.drop();
    await receiveAll(await Client.connect(server, SESSION), 60);
  });

  test(`a session whose QoS ${qos} queue has filled the store can empty it`, async (t) => {
    const account = { jetstream: { maxStore: 20_000 }, users: [user("a")] };
    const server = await start(t, { ...MQTT, accounts: { A: account } });
    const away = await Client.connect(server, { ...SESSION, user: "a" });
    await away.subscribe("t", qos);
    away.drop();
    const publisher = await Client.connect(server, { user: "a" });
    let count = 0;
    await assert.rejects(async () => {
      for (; count < 1000; count++) await publishAt(publisher, qos, count + 1, String(count));
    });
    const back = await Client.connect(server, { ...SESSION, user: "a" });
    assert.equal(await back.subscribe("t", qos), qos);
    await receiveAll(back, count);
    await (await Client.connect(server, { user: "a" })).publish("t", "again", 1);
  });
}

test("a session survives a change of the JetStream domain", async (t) => {
  const storeDir = mkdtempSync(join(tmpdir(), "frond-mqtt-"));
  t.after(() => rmSync(storeDir, { recursive: true, force: true }));
  const before = await start(t, { ...MQTT, jetstream: { storeDir } });
  await (await Client.connect(before, SESSION)).subscribe("t", 1);
  await (await Client.connect(before)).publish("t", "kept", 1);
  await before.stop();
  const after = await start(t, { ...MQTT, jetstream: { storeDir, domain: "site" } });
  assert.equal((await (await Client.connect(after, SESSION)).message()).payload, "kept");
  await after.stop();
});

test("no will or retained copy above max_payload reaches a leaf link", async (t) => {
  const hub = await start(t, { ...HUB, maxPayload: 1000 });
  const far = await Client.connect(hub);
  await far.subscribe("t", 1);
  const leafnodes = { remotes: [{ url: hub.leafUrl }] };
  const jetstream = { domain: "leaf" };
  const leaf = await start(t, { ...MQTT, maxPayload: 1000, jetstream, leafnodes });
  const probe = await Client.connect(leaf);
  await until("the link", () => (void probe.publish("t", "probe"), far.received.includes("probe")));
  await far.drain();
  const link = leaf.inner.remotes.all[0]?.link;
  const refused = Client.open(leaf, true);
  refused.send(connectPacket({ v5: true, will: { topic: "t", payload: "x".repeat(1000) } }));
  assert.equal((await refused.next(CONNACK)).charCodeAt(1), 0x95);
  for (let size = 950; ; size--) {
    const client = await Client.connect(leaf, { v5: true });
    const reason = await client.publish("t", "x".repeat(size), 1, true).catch(() => null);
    if (reason === 0) break;
    assert.equal((await client.next(DISCONNECT)).charCodeAt(0), 0x95);
  }
  await until("the largest message", () => far.received.includes("xxx"));
  assert.equal(link?.state, "active");
});

test("the headers of copies count against max_payload once leaf nodes can attach", async (t) => {
  const server = await start(t, { ...MQTT, maxPayload: 1000 });
  const client = await Client.connect(server, { v5: true });
  assert.equal(await client.publish("t", "x".repeat(950), 1, true), 0);
  server.attach(createServer());
  await assert.rejects(client.publish("t", "x".repeat(950), 1, true));
  assert.equal((await client.next(DISCONNECT)).charCodeAt(0), 0x95);
});

test("a remote's deny lists also stop stored and retained copies from other publishers", async (t) => {
  const hub = await start(t, HUB);
  const remote = { url: hub.leafUrl, denyImports: ["secret"], denyExports: ["secret"] };
  const jetstream = { domain: "leaf" };
  const leaf = await start(t, { ...MQTT, jetstream, leafnodes: { remotes: [remote] } });
  for (const [from, to] of [[hub, leaf] as const, [leaf, hub] as const]) {
    const subscriber = await Client.connect(to);
    await subscriber.subscribe("#", 1);
    const peer = dialPlain(t, from.inner.clientPort);
    peer.send('CONNECT {"verbose":false}\r\n');
    await until("an open message", () => {
      peer.send("PUB $MQTT.msgs.secret 1\r\ns\r\nPUB $MQTT.msgs.open 1\r\no\r\n");
      return subscriber.received.split("open").length > 2;
    });
    assert.doesNotMatch(subscriber.received, /secret/);
  }
});

test("a response topic lets nobody publish without permission", async (t) => {
  const users = [
    user("admin"),
    user("device", { publish: ["ask"], subscribe: ["cmd"] }),
    user("inboxes", { publish: ["_INBOX.>"] }),
    user("service", { allowResponses: true }),
  ];
  const server = await start(t, { ...MQTT, authorization: { users } });
  const watcher = await Client.connect(server, { user: "admin" });
  await watcher.subscribe("cmd");
  const device = await Client.connect(server, { user: "device", v5: true });
  for (const name of ["inboxes", "service"]) {
    const peer = dialPlain(t, server.inner.clientPort);
    peer.send(`CONNECT {"user":"${name}","pass":"pw"}\r\nSUB ask 1\r\nPING\r\n`);
    await peer.until(/PONG/);
    for (const topic of ["unreadable", "cmd"])
      await device.publish("ask", "", 0, false, bytes(8) + field(topic));
    await peer.until(/MSG ask 1 0\r\n\r\nMSG ask 1 _INBOX\S+ 0/);
    peer.send(`PUB ${/_INBOX\S+/.exec(peer.received)?.[0]} ${name.length}\r\n${name}\r\nPING\r\n`);
    await peer.until(/PONG[^]*PONG/);
  }
  assert.deepEqual(await watcher.payloads(), ["service"]);
});

test("user properties that servers obey are encoded, and reach MQTT clients once", async (t) => {
  const server = await start(t, MQTT);
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send('CONNECT {"headers":true}\r\nSUB t 1\r\nPING\r\n');
  await peer.until(/PONG/);
  const client = await Client.connect(server, { v5: true });
  await client.subscribe("t", 1);
  const names = ["Nats-Trace-Dest", "Nats-Request-Info", "Nats-Last-Sequence"];
  const properties = names.map((name) => userProperty(name, "x")).join("");
  await client.publish("t", "end", 1, false, properties);
  await peer.until(/end/);
  assert.doesNotMatch(peer.received, /\nNats-/);
  assert.deepEqual(
    (await client.drain()).map((message) => message.properties),
    [properties],
  );
});

test("a member of a shared subscription discards no message that only others may see", async (t) => {
  const users = [user("all"), user("some", { subscribe: { deny: ["t.secret"] } })];
  const server = await start(t, { ...MQTT, authorization: { users } });
  const all = await Client.connect(server, { user: "all" });
  const some = await Client.connect(server, { user: "some" });
  for (const member of [all, some]) await member.subscribe("$share/g/t/+", 1);
  for (let n = 0; n < 30; n++) await all.publish("t/secret", String(n), 1);
  await receiveAll(all, 30);
  assert.deepEqual(await some.drain(), []);
});

test("a filter with too many levels for a consumer is refused, and the session stays usable", async (t) => {
  const client = await Client.connect(await start(t, MQTT), SESSION);
  assert.equal(await client.subscribe("a/".repeat(2047) + "a", 1), 0x80);
  assert.equal(await client.subscribe("a", 1), 1);
});

test("a shared subscription's backlog above max_pending arrives completely", async (t) => {
  const server = await start(t, { ...MQTT, maxPayload: 10_000, maxPending: 100_000 });
  const member = await Client.connect(server);
  await member.subscribe("$share/g/t", 1);
  const publisher = await Client.connect(server);
  for (let n = 0; n < 60; n++) await publisher.publish("t", String(n).padEnd(5000), 1);
  await receiveAll(member, 60);
});

test("a packet of the announced maximum size is accepted, and a larger one is not", async (t) => {
  const client = Client.open(await start(t, { ...MQTT, maxPayload: 100 }), true);
  client.send(connectPacket({ id: "c", v5: true }));
  const connack = await client.next(CONNACK);
  const limit = connack.charCodeAt(connack.indexOf(bytes(0x27)) + 4);
  // The fixed header, the topic, the packet identifier and the empty properties take 8 bytes.
  assert.equal(await client.publish("t", "x".repeat(limit - 8), 1), 0);
  await client.publish("t", "x".repeat(limit - 5));
  assert.equal((await client.next(DISCONNECT)).charCodeAt(0), 0x95);
});

test("the oldest delayed will is published early when the wills exceed their memory", async (t) => {
  const server = await start(t, MQTT);
  const watcher = await Client.connect(server);
  await watcher.subscribe("will/+");
  const payload = "x".repeat(65_000);
  for (let n = 0; n < 520; n++) {
    const will = { topic: `will/${n}`, payload, properties: bytes(0x18) + u32(3600) };
    (await Client.connect(server, { v5: true, properties: bytes(0x11) + u32(3600), will })).drop();
  }
  const early = await watcher.drain();
  watcher.drop();
  assert.equal(early[0]?.topic, "will/0");
  assert.ok(early.length < 20);
});
