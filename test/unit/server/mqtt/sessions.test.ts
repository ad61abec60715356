/** MQTT sessions, subscriptions and MQTT 5 features, on a server with its state in memory. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { dialPlain, until } from "../peers.ts";
import {
  start,
  bytes,
  Client,
  DISCONNECT,
  field,
  packet,
  PUBACK,
  PUBCOMP,
  PUBREC,
  PUBREL,
  u16,
  u32,
  userProperty,
} from "./client.ts";

const MQTT = { mqtt: { port: -1 } };
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));
const sessionExpiry = (seconds: number): string => bytes(0x11) + u32(seconds);

async function nats(t: TestContext, server: Server, subject: string) {
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send(`CONNECT {"verbose":false,"headers":true}\r\nSUB ${subject} 1\r\nPING\r\n`);
  await peer.until(/PONG/);
  return peer;
}

function hpub(line: string, lines: string, payload: string): string {
  const header = `NATS/1.0\r\n${lines}\r\n`;
  return `HPUB ${line} ${header.length} ${header.length + payload.length}\r\n${header}${payload}\r\n`;
}

test("a resumed session gets its unacknowledged messages at once and in order", async (t) => {
  const server = await start(t, MQTT);
  const publisher = await Client.connect(server);
  const first = await Client.connect(server, { id: "s", resume: true });
  await first.subscribe("t", 1);
  for (const text of numbers(3)) await publisher.publish("t", text, 1);
  const sent = await first.drain(false);
  first.ack(PUBACK, sent[1]?.id ?? 0);
  first.drop();
  await publisher.publish("t", "3", 1);
  const second = await Client.connect(server, { id: "s", resume: true });
  const again = await second.drain();
  assert.deepEqual(
    again.map(({ payload, dup }) => [payload, dup]),
    [
      ["0", true],
      ["2", true],
      ["3", false],
    ],
  );
  assert.deepEqual(
    [second.isPresent, again[0]?.id, again[1]?.id],
    [true, sent[0]?.id, sent[2]?.id],
  );
});

test("a new filter gets no message that the stream keeps for another session", async (t) => {
  const server = await start(t, MQTT);
  const away = await Client.connect(server, { id: "away", resume: true });
  await away.subscribe("old", 1);
  away.drop();
  const client = await Client.connect(server);
  await client.subscribe("other", 1);
  await client.publish("old", "before", 1);
  await client.subscribe("old", 1);
  await client.publish("old", "after", 1);
  assert.deepEqual(await client.payloads(), ["after"]);
});

test("overlapping filters each deliver, and replacing or removing one takes effect", async (t) => {
  const server = await start(t, MQTT);
  const client = await Client.connect(server);
  for (const filter of ["a/#", "+", ...numbers(100).map((n) => `many/${n}/#`)])
    assert.equal(await client.subscribe(filter, 1), 1);
  await client.publish("a", "twice", 1);
  assert.deepEqual(await client.payloads(), ["twice", "twice"]);
  await client.unsubscribe("a/#");
  await client.subscribe("+", 2);
  await client.publish("a", "once", 2);
  client.ack(PUBREL, 2);
  assert.deepEqual(
    (await client.drain()).map(({ qos }) => qos),
    [2],
  );
});

test("by default, only QoS 2 of MQTT 3 is limited to the 20 messages that Mosquitto takes", async (t) => {
  for (const [qos, v5, maxAckPending, expected] of [
    [2, false, 0, 20],
    [1, false, 0, 50],
    [2, true, 0, 50],
    [2, false, 30, 30],
  ] as const) {
    const server = await start(t, { mqtt: { port: -1, maxAckPending } });
    const [client, sender] = [await Client.connect(server, { v5 }), await Client.connect(server)];
    await client.subscribe("t", qos);
    for (const text of numbers(50)) {
      sender.send(packet(0x34, field("t") + u16(1) + text));
      await sender.next(PUBREC);
      sender.ack(PUBREL, 1);
      await sender.next(PUBCOMP);
    }
    const sent = await client.drain(false);
    assert.equal(sent.length, expected);
    if (expected === 50) continue;
    const id = sent[0]?.id ?? 0;
    client.ack(PUBREC, id);
    await client.next(PUBREL);
    assert.equal((await client.drain(false)).length, 0);
    client.ack(PUBCOMP, id);
    assert.equal((await client.drain(false)).length, 1);
  }
});

test("the receive maximum limits the deliveries in flight", async (t) => {
  const server = await start(t, MQTT);
  const client = await Client.connect(server, { v5: true, properties: bytes(0x21) + u16(2) });
  await client.subscribe("t", 1);
  for (const text of numbers(5)) await client.publish("t", text, 1);
  const sent = await client.drain(false);
  assert.equal(sent.length, 2);
  client.ack(PUBACK, sent[1]?.id ?? 0);
  assert.deepEqual(await client.payloads(), ["2", "3", "4"]);
});

test("a shared subscription delivers each message once, and a leaving member returns its own", async (t) => {
  const server = await start(t, MQTT);
  const [a, b, publisher] = await Promise.all([1, 2, 3].map(() => Client.connect(server)));
  assert.ok(a && b && publisher);
  await publisher.publish("t", "retained", 1, true);
  for (const member of [a, b]) assert.equal(await member.subscribe("$share/g/t", 2), 1);
  for (const text of numbers(40)) await publisher.publish("t", text, 1);
  const ofA = await a.drain(false);
  const ofB = await b.payloads();
  assert.equal(ofA.length + ofB.length, 40);
  a.drop();
  assert.deepEqual([...ofB, ...(await b.payloads())].toSorted(), numbers(40).toSorted());
});

test("properties pass through the store unchanged, and become NATS headers", async (t) => {
  const server = await start(t, MQTT);
  const peer = await nats(t, server, "living/%20room");
  const client = await Client.connect(server, { v5: true });
  await client.subscribe("living room", 1, bytes(0x0b, 7));
  const pairs = [
    ["k", "1"],
    ["a:b", "x\r\ny"],
    ["Nats-Rollup", "all"],
    ["Nmqtt-Pub", "0"],
    ["k", "2"],
  ];
  const properties =
    pairs.map(([name = "", value = ""]) => userProperty(name, value)).join("") +
    bytes(3) +
    field("text/plain");
  await client.publish("living room", "x", 1, false, properties);
  assert.equal((await client.message()).properties, properties + bytes(0x0b, 7));
  await peer.until(/Nmqtt-Pub:1\r\nNmqtt-Content-Type:text\/plain\r\nk:1\r\n.*k:2\r\n\r\nx/s);
});

test("requests work both ways between MQTT 5 and NATS", async (t) => {
  const server = await start(t, MQTT);
  const peer = await nats(t, server, "service");
  const client = await Client.connect(server, { v5: true });
  await client.subscribe("answers");
  const correlation = bytes(9) + field("\x00\xff");
  await client.publish("service", "?", 0, false, bytes(8) + field("answers") + correlation);
  await peer.until(/HMSG service/);
  peer.send(`PUB ${/HMSG service 1 (\S+)/.exec(peer.received)?.[1]} 1\r\n!\r\n`);
  const answer = await client.message();
  assert.deepEqual(
    [answer.topic, answer.payload, answer.properties],
    ["answers", "!", correlation],
  );
  peer.send("PUB answers _INBOX.x 0\r\n\r\n");
  assert.equal((await client.message()).properties, bytes(8) + field("_INBOX/x"));
});

test("a NATS publisher asks for QoS 1 and retention with headers", async (t) => {
  const server = await start(t, MQTT);
  const away = await Client.connect(server, { id: "s", resume: true });
  await away.subscribe("t", 1);
  away.drop();
  const peer = await nats(t, server, "t");
  peer.send(hpub("t", "Nmqtt-QoS: 1\r\nNmqtt-Retain: 1\r\n", "on"));
  await peer.until(/HMSG/);
  const back = await Client.connect(server, { id: "s", resume: true });
  const queued = await back.message();
  await back.subscribe("t", 1);
  const retained = await back.message();
  assert.deepEqual(
    [queued.qos, queued.retain, retained.payload, retained.retain],
    [1, false, "on", true],
  );
});

test("subscription options and topic aliases", async (t) => {
  const server = await start(t, MQTT);
  const client = await Client.connect(server, { v5: true });
  const other = await Client.connect(server);
  await other.publish("t", "old", 1, true);
  // No Local, Retain As Published, and no retained messages.
  await client.subscribe("t", 1 | 4 | 8 | 32);
  await other.subscribe("t");
  await client.publish("t", "own", 0, false, bytes(0x23) + u16(1));
  await client.publish("", "alias", 1, false, bytes(0x23) + u16(1));
  for (const qos of [0, 1]) await other.publish("t", "new", qos, true);
  assert.deepEqual(
    (await client.drain()).map(({ payload, retain }) => [payload, retain]),
    [
      ["new", true],
      ["new", true],
    ],
  );
  assert.deepEqual(await other.payloads(), ["old", "own", "alias", "new", "new"]);
});

test("expiry ends messages and sessions, and releases a delayed will", async (t) => {
  const server = await start(t, MQTT);
  const watcher = await Client.connect(server, { v5: true });
  await watcher.subscribe("will");
  const login = (id: string, seconds: number) => ({
    id,
    v5: true,
    resume: true,
    properties: sessionExpiry(seconds),
    will: { topic: "will", payload: id, properties: bytes(0x18) + u32(3600) },
  });
  const stays = await Client.connect(server, login("stays", 3600));
  await stays.subscribe("t", 1);
  stays.drop();
  await watcher.publish("t", "short", 1, true, bytes(2) + u32(1));
  await watcher.publish("t", "long", 1, false, bytes(2) + u32(3600));
  (await Client.connect(server, login("expires", 1))).drop();
  assert.equal((await watcher.message()).payload, "expires");
  await new Promise((resolve) => setTimeout(resolve, 20));
  assert.equal((await Client.connect(server, login("expires", 1))).isPresent, false);
  const back = await Client.connect(server, login("stays", 3600));
  await back.subscribe("t", 1);
  const [left, ...others] = await back.drain();
  assert.deepEqual([left?.payload, others, await watcher.payloads()], ["long", [], []]);
  assert.ok(Buffer.from(left?.properties ?? "", "latin1").readUInt32BE(1) < 3600);
});

test("a takeover and a denied publish have their reason codes", async (t) => {
  const permissions = { publish: { deny: ["no"] }, subscribe: { deny: ["no"] } };
  const users = [{ user: "u", password: "pw", permissions }];
  const server = await start(t, { ...MQTT, authorization: { users } });
  const old = await Client.connect(server, { id: "a", v5: true, user: "u" });
  assert.deepEqual(
    [await old.publish("no", "", 1), await old.publish("no", "", 2), await old.subscribe("no")],
    [0x87, 0x87, 0x87],
  );
  await Client.connect(server, { id: "a", user: "u" });
  assert.equal((await old.next(DISCONNECT)).charCodeAt(0), 0x8e);
});

test("a message that was received at QoS 2 is not sent again after a reconnect", async (t) => {
  const server = await start(t, MQTT);
  const first = await Client.connect(server, { id: "s", resume: true });
  await first.subscribe("t", 2);
  await first.publish("t", "unacknowledged", 1);
  await first.publish("t", "received", 2);
  first.ack(PUBREL, 2);
  await first.next(PUBCOMP);
  const [, { id } = { id: 0 }] = await first.drain(false);
  first.ack(PUBREC, id);
  await first.next(PUBREL);
  first.send(packet(0xe0));
  const second = await Client.connect(server, { id: "s", resume: true });
  assert.deepEqual(
    [await second.next(PUBREL), await second.payloads()],
    [u16(id), ["unacknowledged"]],
  );
});

test("a stream import reaches a subscriber at QoS 1", async (t) => {
  const users = (user: string) => ({ jetstream: true, users: [{ user, password: "pw" }] });
  const accounts = {
    A: { ...users("a"), exports: [{ stream: "t" }] },
    B: { ...users("b"), imports: [{ stream: { account: "A", subject: "t" } }] },
  };
  const server = await start(t, { ...MQTT, accounts });
  const subscriber = await Client.connect(server, { user: "b" });
  await subscriber.subscribe("t", 1);
  await (await Client.connect(server, { user: "a" })).publish("t", "x", 1);
  assert.deepEqual(await subscriber.payloads(), ["x"]);
});

test("a reload clears only the retained messages of a removed user", async (t) => {
  const users = (...names: string[]) => ({
    users: names.map((user) => ({ user, password: "pw" })),
  });
  const server = await start(t, { ...MQTT, authorization: users("stay", "go") });
  for (const user of ["stay", "go"])
    await (await Client.connect(server, { user })).publish(user, user, 1, true);
  await server.update({ authorization: users("stay") });
  const client = await Client.connect(server, { user: "stay" });
  await client.subscribe("#");
  assert.deepEqual(await client.payloads(), ["stay"]);
});

test("a spool brings QoS 1 and retained messages to the hub's clients after an outage", async (t) => {
  const hub = await start(t, { ...MQTT, jetstream: { domain: "hub" }, leafnodes: { port: -1 } });
  const far = await Client.connect(hub);
  await far.subscribe("site/#", 1);
  const remote = { url: hub.leafUrl, spool: { subjects: ["site.>"], store: "memory" as const } };
  const leaf = await start(t, {
    ...MQTT,
    jetstream: { domain: "leaf" },
    leafnodes: { remotes: [remote] },
  });
  const [dialler] = leaf.inner.remotes.all;
  dialler?.stop("Client Closed", false);
  const device = await Client.connect(leaf);
  for (const text of numbers(5)) await device.publish("site/t", text, 1, true);
  dialler?.start();
  await until("the last message", () => far.received.endsWith("4"));
  assert.deepEqual(await far.payloads(), numbers(5));
  await far.subscribe("site/t");
  assert.equal((await far.message()).payload, "4");
});

test("a session whose store is at the hub catches up after an outage", async (t) => {
  const hub = await start(t, { ...MQTT, jetstream: { domain: "hub" }, leafnodes: { port: -1 } });
  const leaf = await start(t, {
    mqtt: { port: -1, jsDomain: "hub" },
    leafnodes: { remotes: [{ url: hub.leafUrl }] },
  });
  const device = await Client.connect(leaf);
  await device.subscribe("t", 1);
  const publisher = await Client.connect(hub);
  const [dialler] = leaf.inner.remotes.all;
  // The hub has not noticed yet, so these deliveries are lost on the way.
  dialler?.stop("Client Closed", false);
  for (const text of numbers(5)) await publisher.publish("t", text, 1);
  dialler?.start();
  await until("the last message", () => device.received.endsWith("4"));
  assert.deepEqual(await device.payloads(), numbers(5));
});

test("the account's consumer limit refuses a filter and keeps the connection", async (t) => {
  const account = { jetstream: { maxConsumers: 1 }, users: [{ user: "a", password: "pw" }] };
  const server = await start(t, { ...MQTT, accounts: { A: account } });
  const first = await Client.connect(server, { user: "a", v5: true });
  const second = await Client.connect(server, { user: "a", v5: true });
  assert.deepEqual(
    [await first.subscribe("t", 1), await second.subscribe("t", 1), await second.subscribe("t")],
    [1, 0x97, 0],
  );
});

const subscribePacket = (id: number, filter: string, qos = 1): string =>
  packet(0x82, u16(id) + bytes(2, 0x0b, id) + field(filter) + bytes(qos));

test("buffered SUBSCRIBE and UNSUBSCRIBE packets change the consumer together, and each gets its answer", async (t) => {
  const server = await start(t, MQTT);
  const client = await Client.connect(server, { id: "s", v5: true, properties: sessionExpiry(60) });
  const watcher = await nats(t, server, "$JS.API.CONSUMER.>");
  const ids = Array.from({ length: 100 }, (_, i) => i + 1);
  const alarm = packet(0x32, field("t/100") + u16(1) + bytes(0));
  await client.process(ids.map((id) => subscribePacket(id, `t/${id}`, id % 3)).join("") + alarm);
  for (const id of ids) assert.equal(await client.next(9), u16(id) + bytes(0, id % 3));
  assert.equal((await client.acknowledged()).properties, bytes(0x0b, 100));
  await client.process(
    ids.map((id) => packet(0xa2, u16(id) + bytes(0) + field(`t/${2 * id}`))).join(""),
  );
  for (const id of ids) assert.equal(await client.next(11), u16(id) + bytes(0, id > 50 ? 0x11 : 0));
  watcher.send("SUB end 2\r\nPUB end 0\r\n\r\n");
  const changes = (await watcher.until(/MSG end/)).match(/MSG \S+CREATE/g)?.length ?? 0;
  assert.ok(changes >= 2 && changes <= 10, `${changes} changes`);
});

test("buffered SUBSCRIBE packets keep their own options, and are answered before a malformed one", async (t) => {
  const client = await Client.connect(await start(t, MQTT), { v5: true });
  await client.publish("t", "kept", 1, true);
  await client.process([0, 1, 3].map((qos, i) => subscribePacket(i + 1, "t", qos)).join(""));
  const got = (await client.drain(false)).map(({ qos, properties }) => [qos, properties]);
  assert.deepEqual(got, [
    [0, bytes(0x0b, 1)],
    [1, bytes(0x0b, 2)],
  ]);
  assert.ok(client.isClosed);
});

for (const retain of [false, true])
  for (const qos of [1, 2])
    test(`a reconnect repeats a ${retain ? "retained " : ""}message at QoS ${qos} that was open at an UNSUBSCRIBE`, async (t) => {
      const server = await start(t, { mqtt: { port: -1 } });
      const login = { id: "valve", resume: true };
      const [publisher, client] = [
        await Client.connect(server),
        await Client.connect(server, login),
      ];
      const publish = async (payload: string, id: number): Promise<void> => {
        await publisher.publish("t", payload, 2, retain);
        publisher.ack(PUBREL, id);
        await publisher.next(PUBCOMP);
      };
      if (retain) await publish("open", 1);
      await client.subscribe("t", qos);
      if (!retain) await publish("open", 1);
      const first = await client.message();
      await client.unsubscribe("t");
      client.drop();
      if (!retain) await publish("later", 2);
      const back = await Client.connect(server, login);
      assert.deepEqual(await back.message(), { ...first, dup: true });
      assert.deepEqual(await back.payloads(), []);
    });

test("messages that are published while a filter is lowered to QoS 0 arrive once", async (t) => {
  const server = await start(t, { mqtt: { port: -1 } });
  const [publisher, client] = [await Client.connect(server), await Client.connect(server)];
  await client.subscribe("t", 1);
  const sent = Array.from({ length: 60 }, (_, i) => String(i));
  const published = [];
  for (const payload of sent) {
    published.push(publisher.publish("t", payload, 1));
    if (payload === "30") published.push(client.subscribe("t", 0));
    await new Promise(setImmediate);
  }
  await Promise.all(published);
  const got = [];
  while (got.length < sent.length) got.push((await client.acknowledged()).payload);
  assert.deepEqual([...got, ...(await client.payloads())], sent);
});
