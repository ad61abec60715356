/** Devices and bridges that Mosquitto accepts, and the ways to start a broker for them. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { startServer } from "../../../../src/server/index.ts";
import { until } from "../peers.ts";
import {
  bytes,
  Client,
  CONNACK,
  connectPacket,
  DISCONNECT,
  field,
  packet,
  PINGRESP,
  PUBACK,
  PUBCOMP,
  PUBREC,
  PUBREL,
  sized,
  start,
  u16,
} from "./client.ts";

const MQTT = { mqtt: true };

test("any valid client ID has its own persistent session", async (t) => {
  const server = await start(t, MQTT);
  const publisher = await Client.connect(server);
  for (const id of ["host.uplink", "living room", "*", ">", "a\r\nb"]) {
    const first = await Client.connect(server, { id, resume: true });
    await first.subscribe("t", 1);
    first.drop();
    await publisher.publish("t", id, 1);
    const second = await Client.connect(server, { id, resume: true });
    assert.deepEqual([first.isPresent, await second.payloads()], [false, [id]]);
  }
});

test("a bridge gets the retain flag as published, and none of its own messages", async (t) => {
  const server = await start(t, MQTT);
  const device = await Client.connect(server);
  for (const level of [0x83, 0x84]) {
    for (const qos of [0, 1]) {
      const topic = `t/${level}/${qos}`;
      const bridge = await Client.connect(server, { id: "site.uplink", level });
      await bridge.subscribe(topic, qos);
      await bridge.publish(topic, "own", qos);
      await device.publish(topic, "kept", qos, true);
      await device.publish(topic, "plain", qos);
      const seen = (await bridge.drain()).map(({ payload, retain }) => `${payload} ${retain}`);
      assert.deepEqual(seen, ["kept true", "plain false"]);
    }
  }
});

test("each of several quick takeovers publishes the will before the next birth", async (t) => {
  const server = await start(t, MQTT);
  const host = await Client.connect(server);
  await host.subscribe("node/+", 1);
  for (let i = 0; i < 3; i++) {
    const will = { topic: "node/death", payload: `death ${i}`, qos: 1 };
    const node = await Client.connect(server, { id: "node", resume: i > 0, will });
    await node.publish("node/birth", `birth ${i}`);
    node.send(packet(0xc0));
    await node.next(PINGRESP);
  }
  assert.deepEqual(await host.payloads(), ["birth 0", "death 0", "birth 1", "death 1", "birth 2"]);
});

test("an empty user name is refused only where a login is required", async (t) => {
  const codes = [];
  for (const authorization of [null, { user: "a", password: "pw" }]) {
    const client = Client.open(await start(t, { ...MQTT, authorization }));
    client.send(connectPacket({ user: "" }));
    codes.push((await client.next(CONNACK)).charCodeAt(1));
  }
  assert.deepEqual(codes, [0, 5]);
});

test("MQTT 3.1 resumes a session without the present flag, and may repeat PUBREL with DUP", async (t) => {
  const server = await start(t, MQTT);
  const login = { id: "an identifier of more than 23 bytes", level: 3, resume: true };
  await (await Client.connect(server, login)).subscribe("t", 1);
  const client = await Client.connect(server, login);
  await client.publish("t", "x", 2);
  client.send(packet((PUBREL << 4) | 10, u16(1)));
  await client.next(PUBCOMP);
  assert.deepEqual([client.isPresent, await client.payloads()], [false, ["x"]]);
  const nameless = Client.open(server);
  nameless.send(connectPacket({ level: 3 }));
  assert.equal(await nameless.next(CONNACK), u16(2));
});

test("only MQTT 3.1 may set the unused bits of CONNECT", async (t) => {
  const server = await start(t, MQTT);
  const [old, strict] = [Client.open(server), Client.open(server)];
  old.send(packet(0x12, field("MQIsdp") + bytes(3, 3) + u16(0) + field("old")));
  strict.send(bytes(0x12) + connectPacket({}).slice(1));
  assert.equal(await old.next(CONNACK), u16(0));
  await until("the close", () => strict.isClosed);
});

test("a client whose maximum packet size has no room for CONNACK is closed", async (t) => {
  const client = Client.open(await start(t, MQTT), true);
  client.send(connectPacket({ v5: true, properties: bytes(0x27, 0, 0, 0, 2) }));
  await until("the close", () => client.isClosed);
  assert.equal(client.received, "");
});

test("a WebSocket subprotocol selects MQTT on any path", async (t) => {
  const server = await start(t, { ...MQTT, websocket: { port: -1, noTls: true } });
  for (const [path, protocol] of [
    ["/", "mqtt"],
    ["/leafnode", "mqttv3.1"],
  ]) {
    const headers = {
      Connection: "Upgrade",
      Upgrade: "websocket",
      "Sec-WebSocket-Version": "13",
      "Sec-WebSocket-Key": `${"A".repeat(22)}==`,
      "Sec-WebSocket-Protocol": `other, ${protocol}`,
    };
    const request = get(`${server.websocketUrl?.replace("ws", "http")}${path}`, { headers });
    const [response, socket] = (await once(request, "upgrade")) as [IncomingMessage, Socket];
    const connect = connectPacket({});
    socket.write(bytes(0x82, 128 + connect.length, 0, 0, 0, 0) + connect, "latin1");
    const [frame] = (await once(socket, "data")) as [Buffer];
    socket.destroy();
    assert.equal(response.headers["sec-websocket-protocol"], protocol);
    assert.deepEqual([...frame], [0x82, 4, CONNACK << 4, 2, 0, 0]);
  }
});

test("an acknowledgement of the wrong type closes the connection", async (t) => {
  const server = await start(t, MQTT);
  for (const [qos, type] of [
    [1, PUBREC],
    [1, PUBCOMP],
    [2, PUBACK],
    [2, PUBCOMP],
  ] as const) {
    const client = await Client.connect(server, { v5: true });
    await client.subscribe("t", qos);
    await client.publish("t", "x", 2);
    client.ack(PUBREL, 1);
    client.ack(type, (await client.message()).id);
    assert.equal(await client.next(DISCONNECT), bytes(0x82));
  }
});

test("a client that exceeds the announced receive maximum is closed", async (t) => {
  const client = await Client.connect(await start(t, MQTT), { v5: true });
  const publish = (id: number): string => packet(0x34, field("t") + u16(id) + sized(""));
  assert.ok(client.received.includes(bytes(0x21) + u16(32_768)));
  client.send(Array.from({ length: 32_769 }, (_, i) => publish(i + 1)).join(""));
  await until("the close", () => client.isClosed);
  assert.ok(client.received.endsWith(packet(0x50, u16(32_768)) + packet(0xe0, bytes(0x93))));
});

test("the log names the client, the topic and the option of an oversized message", async (t) => {
  const lines: string[] = [];
  const log = (level: string, text: string): void => void (level === "error" && lines.push(text));
  const server = await start(t, { ...MQTT, maxPayload: 1000, log });
  for (const v5 of [false, true]) {
    for (const size of [1001, 200_000]) {
      const input = packet(0x30, field("cam/1.jpg") + (v5 ? sized("") : "") + "x".repeat(size));
      for (const at of [1, 4, 8, 100]) {
        const client = await Client.connect(server, { id: "door", v5 });
        client.send(input.slice(0, at));
        client.send(input.slice(at));
        await until("the close", () => client.isClosed);
        assert.match(lines.pop() ?? "", /"cam\/1\.jpg".*max_payload is 1000.*"door"/);
      }
    }
  }
});

test("a file without JetStream says what to add, and works with mqtt: true", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "frond-mqtt-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const configFile = join(folder, "server.conf");
  writeFileSync(configFile, 'mqtt { host: "127.0.0.1", port: -1, authorization { token: pw } }');
  await assert.rejects(startServer({ configFile, port: null }), /add jetstream \{ store_dir/);
  const server = await start(t, { configFile, port: null, mqtt: true });
  await server.update({ mqtt: { maxAckPending: 5 } });
  await assert.rejects(Client.connect(server));
  assert.equal(await (await Client.connect(server, { user: "any" })).subscribe("t", 1), 1);
});
