/** MQTT logins with JWTs in operator mode, and answers under `allow_responses`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { Key } from "../../auth/fixtures.ts";
import { userToken } from "../../auth/tokens.ts";
import { Operator, push, seconds, user as natsUser } from "../operators.ts";
import { dialPlain } from "../peers.ts";
import * as mqtt from "./client.ts";
import { bytes, Client, CONNACK, connectPacket, DISCONNECT, field, start } from "./client.ts";

const MQTT = { mqtt: { port: -1, jsApiTimeout: 50 } };
const LIMITS = { subs: -1, data: -1, payload: -1, conn: -1 };
const WITH_JETSTREAM = { limits: { ...LIMITS, disk_storage: -1, streams: -1, consumer: -1 } };
const BEARER = { bearer_token: true };

const loginOf = (account: Key, nats = {}, top = {}) => ({
  user: "any",
  password: userToken(account, new Key("user").public, nats, top),
  v5: true,
});

async function connackCode(server: Server, login: mqtt.Login): Promise<number> {
  const client = Client.open(server, login.v5);
  client.send(connectPacket(login));
  return (await client.next(CONNACK)).charCodeAt(1);
}

test("only a valid bearer JWT that allows MQTT logs in", async (t) => {
  const operator = new Operator();
  const account = operator.account(WITH_JETSTREAM);
  const { server } = await operator.start(t, { mqtt: { port: -1 }, jetstream: true });
  const types = (...allowed: string[]) => ({ ...BEARER, allowed_connection_types: allowed });
  for (const login of [
    loginOf(account),
    loginOf(account, BEARER, { exp: seconds() - 10 }),
    loginOf(account, types("STANDARD", "MQTT_WS")),
    loginOf(new Key("account"), BEARER),
    { user: "any", password: "eyJ.not.valid", v5: true },
    { v5: true },
  ]) {
    assert.equal(await connackCode(server, login), 0x86);
    assert.equal(await connackCode(server, { ...login, v5: false }), 5);
  }
  const only = { allow: ["t"] };
  const client = await Client.connect(
    server,
    loginOf(account, { ...types("MQTT"), pub: only, sub: only }),
  );
  assert.equal(await client.subscribe("t", 1), 1);
  assert.equal(await client.publish("other", "x", 1), 0x87);
  assert.equal(await client.publish("t", "x", 1), 0);
  assert.deepEqual(await client.payloads(), ["x"]);
});

test("the delayed will of a revoked user is dropped", async (t) => {
  const operator = new Operator();
  const account = new Key("account");
  const { server } = await operator.startFull(t, undefined, {
    mqtt: { port: -1 },
    jetstream: true,
  });
  const system = await natsUser(t, server, operator.system);
  await push(system, operator.token(account, WITH_JETSTREAM));
  const valid = loginOf(account, BEARER, { iat: seconds() });
  const logins = { revoked: loginOf(account, BEARER, { iat: seconds() - 1000 }), valid };
  const revocations = { "*": seconds() - 500 };
  for (const [id, login] of Object.entries(logins))
    (await Client.connect(server, { ...login, ...mqtt.withDelayedWill(id) })).drop();
  await push(system, operator.token(account, { ...WITH_JETSTREAM, revocations }));
  const watcher = await Client.connect(server, valid);
  await watcher.subscribe("will");
  for (const id of Object.keys(logins)) await Client.connect(server, { ...valid, id });
  assert.equal((await watcher.message()).payload, "valid");
});

test("a connection ends when its JWT expires", async (t) => {
  const operator = new Operator();
  const account = operator.account(WITH_JETSTREAM);
  const { server } = await operator.start(t, { mqtt: { port: -1 }, jetstream: true });
  const client = Client.open(server, true);
  client.send(connectPacket(loginOf(account, BEARER, { exp: seconds() + 2 })));
  // On a slow machine the JWT may expire before CONNACK.
  if ((await client.next(CONNACK)).charCodeAt(1) === 0)
    assert.equal((await client.next(DISCONNECT)).charCodeAt(0), 0xa0);
});

test("an account without JetStream limits is refused, and the log says why", async (t) => {
  const operator = new Operator();
  const account = operator.account();
  const { server, log } = await operator.start(t, { ...MQTT, jetstream: true });
  assert.equal(await connackCode(server, loginOf(account, BEARER)), 0x88);
  assert.match(log.join("\n"), /MQTT store: .*not enabled for account/i);
});

for (const qos of [0, 1, 2]) {
  test(`allow_responses lets an MQTT client answer a request at QoS ${qos} once`, async (t) => {
    const users = [
      { user: "asker", password: "pw" },
      { user: "device", password: "pw", permissions: { allowResponses: true } },
    ];
    const server = await start(t, { mqtt: { port: -1 }, authorization: { users } });
    const asker = await Client.connect(server, { user: "asker", v5: true });
    const device = await Client.connect(server, { user: "device", v5: true });
    await asker.subscribe("answer/1");
    await device.subscribe("ask", qos);
    assert.equal(await device.publish("answer/1", "early", 1), 0x87);
    for (const topic of ["answer/1", "$SYS/x"])
      await asker.publish("ask", "", Math.min(qos, 1), false, bytes(8) + field(topic));
    assert.equal((await device.drain()).length, 2);
    assert.equal(await device.publish("answer/1", "first", qos), 0);
    if (qos === 2) device.ack(mqtt.PUBREL, 2);
    assert.equal(await device.publish("answer/1", "second", 1), 0x87);
    assert.equal(await device.publish("$SYS/x", "", 1), 0x87);
    assert.deepEqual(await asker.payloads(), ["first"]);
  });
}

test("allow_responses lets an MQTT client answer a NATS request", async (t) => {
  const users = [
    { user: "asker", password: "pw" },
    { user: "device", password: "pw", permissions: { allowResponses: true } },
  ];
  const server = await start(t, { mqtt: { port: -1 }, authorization: { users } });
  const device = await Client.connect(server, { user: "device", v5: true });
  await device.subscribe("ask", 1);
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send('CONNECT {"user":"asker","pass":"pw"}\r\nSUB box.1 1\r\nPUB ask box.1 0\r\n\r\n');
  assert.equal((await device.message()).properties, bytes(8) + field("box/1"));
  assert.equal(await device.publish("box/1", "answer", 1), 0);
  await peer.until(/answer/);
});

test("a service that may publish only to inboxes answers where the requester may publish", async (t) => {
  const users = [
    { user: "asker", password: "pw", permissions: { publish: ["ask", "answer.>"] } },
    { user: "service", password: "pw", permissions: { publish: ["_INBOX.>"] } },
  ];
  const server = await start(t, { mqtt: { port: -1 }, authorization: { users } });
  const peer = dialPlain(t, server.inner.clientPort);
  peer.send('CONNECT {"user":"service","pass":"pw"}\r\nSUB ask 1\r\nPING\r\n');
  await peer.until(/PONG/);
  const asker = await Client.connect(server, { user: "asker", v5: true });
  await asker.subscribe("answer/1");
  await asker.publish("ask", "", 0, false, bytes(8) + field("answer/1"));
  await peer.until(/_INBOX\S+ 0/);
  peer.send(`PUB ${/_INBOX\S+/.exec(peer.received)?.[0]} 2\r\nok\r\n`);
  assert.equal((await asker.message()).payload, "ok");
});
