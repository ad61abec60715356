/** The MQTT parser: bad packets, input split at every byte, random input, and topic conversion. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withTimestamp } from "../../../../src/mqtt/messages/sparkplug.ts";
import {
  parseFilter,
  subjectOfTopic,
  topicOfSubject,
} from "../../../../src/mqtt/messages/topic.ts";
import { until } from "../peers.ts";
import { FIRST_SEED } from "../../../support/seeds.ts";
import {
  start,
  bytes,
  Client,
  CONNACK,
  connectPacket,
  DISCONNECT,
  field,
  packet,
  PINGRESP,
  sized,
  u16,
  userProperty,
} from "./client.ts";

const MQTT = { mqtt: { port: -1 } };

function random(seed: number): (below: number) => number {
  return (below) => ((seed = (Math.imul(seed, 1103515245) + 12345) >>> 0) >>> 8) % below;
}

function conversation(v5: boolean): string {
  const list = (text = ""): string => (v5 ? sized(text) : "");
  return [
    connectPacket({ id: "c", v5, will: { topic: "w", payload: "gone" } }),
    packet(0x82, u16(1) + list() + field("a/#") + bytes(0)),
    packet(0x30, field("a/b") + list(userProperty("k", "v")) + "x".repeat(130)),
    packet(0x30, field("a") + list()),
    packet(0xa2, u16(2) + list() + field("a/#")),
    packet(0xc0),
  ].join("");
}

for (const v5 of [false, true]) {
  const version = v5 ? "5" : "3.1.1";
  test(`MQTT ${version} input gives the same output however it is split`, async (t) => {
    const server = await start(t, MQTT);
    const input = conversation(v5);
    const play = async (chunks: string[]): Promise<string> => {
      const client = Client.open(server, v5);
      for (const chunk of chunks) {
        client.send(chunk);
        // Lets a procedure end, so that the next chunk is not joined to deferred input.
        for (let i = 0; i < 4; i++) await new Promise(setImmediate);
      }
      await client.next(PINGRESP);
      client.send(packet(0xe0));
      return client.received;
    };
    const whole = await play([input]);
    assert.match(whole, /a\/b.*x{130}/s);
    assert.equal(await play(input.split("")), whole);
    for (let at = 1; at < input.length; at++)
      assert.equal(await play([input.slice(0, at), input.slice(at)]), whole, `split at ${at}`);
  });

  test(`damaged MQTT ${version} input causes no internal error`, async (t) => {
    const errors: string[] = [];
    const log = (_: string, text: string): void =>
      void (/internal/i.test(text) && errors.push(text));
    const server = await start(t, { ...MQTT, log });
    const next = random(FIRST_SEED);
    const tail = conversation(v5).slice(
      connectPacket({ id: "c", v5, will: { topic: "w", payload: "gone" } }).length,
    );
    const qos = packet(0x35, field("q") + u16(7) + (v5 ? sized("") : "")) + packet(0x62, u16(7));
    for (let round = 0; round < 600; round++) {
      const input = (connectPacket({ id: `c${round}`, v5 }) + qos + tail).split("");
      for (let k = next(4); k >= 0; k--)
        input.splice(next(input.length), next(3), ...(next(4) === 0 ? [] : [bytes(next(256))]));
      const client = Client.open(server, v5);
      client.send(input.join(""));
      for (let i = 0; i < 6; i++) await new Promise(setImmediate);
      client.drop();
    }
    const client = await Client.connect(server);
    await client.subscribe("alive", 1);
    await client.publish("alive", "yes", 1);
    assert.deepEqual([await client.payloads(), errors], [["yes"], []]);
  });
}

const publish = (topic: string, properties = ""): string =>
  packet(0x30, field(topic) + sized(properties));

const BAD: readonly (readonly [string, string, number])[] = [
  ["a length of five bytes", bytes(0x30, 128, 128, 128, 128, 1), 0x81],
  ["a padded remaining length", bytes(0xc0, 128, 0), 0x81],
  ["a padded property length", packet(0x30, field("a") + bytes(128, 0)), 0x81],
  ["an unlisted reason in PUBACK", packet(0x40, u16(1) + bytes(0x92)), 0x82],
  ["an unlisted reason in PUBREL", packet(0x62, u16(1) + bytes(0x10)), 0x82],
  ["an unlisted reason in DISCONNECT", packet(0xe0, bytes(1)), 0x82],
  ["QoS 3", packet(0x36, field("a") + u16(1) + sized("")), 0x81],
  ["packet identifier 0", packet(0x32, field("a") + u16(0) + sized("")), 0x81],
  ["a topic that is not UTF-8", publish("\xc0\x80"), 0x81],
  ["a wildcard in a topic", publish("a/+"), 0x90],
  ["a line break in a topic", publish("a\r\nb"), 0x90],
  ["an unknown topic alias", publish("", bytes(0x23) + u16(3)), 0x82],
  ["a topic alias out of range", publish("a", bytes(0x23) + u16(9999)), 0x94],
  ["a repeated property", publish("a", bytes(1, 1, 1, 1)), 0x82],
  ["a second CONNECT", connectPacket({ v5: true }), 0x82],
  ["wrong SUBSCRIBE flags", packet(0x80, u16(1) + sized("") + field("a") + bytes(0)), 0x81],
  ["a SUBSCRIBE without filters", packet(0x82, u16(1) + sized("")), 0x82],
  ["only the header of an oversized packet", bytes(0x30, 255, 255, 255, 127), 0x95],
];

test("a bad packet closes its connection with the reason code", async (t) => {
  const server = await start(t, MQTT);
  for (const [name, input, reason] of BAD) {
    const client = await Client.connect(server, { v5: true });
    client.send(input);
    assert.equal((await client.next(DISCONNECT)).charCodeAt(0), reason, name);
    assert.ok(client.isClosed, name);
  }
});

test("a large or wrong first packet is refused before its body is buffered", async (t) => {
  const server = await start(t, MQTT);
  for (const input of [bytes(0x10, 128, 128, 8), bytes(0x30, 100)]) {
    const client = Client.open(server);
    client.send(input);
    await until("the close", () => client.isClosed);
    assert.equal(client.received, "");
  }
  const client = Client.open(server, true);
  client.send(connectPacket({ v5: true, properties: bytes(0x15) + field("SCRAM") }));
  assert.equal((await client.next(CONNACK)).charCodeAt(1), 0x8c);
});

test("topics and subjects convert both ways", () => {
  const pairs = {
    "a/b": "a.b",
    "/": "/./",
    "a//b": "a./.b",
    "v1.0/x": "v1//0.x",
    "a b/*": "a/%20b./%2A",
  };
  for (const [topic, subject] of Object.entries(pairs))
    assert.equal(subjectOfTopic(topic), subject);
  assert.equal(topicOfSubject("a/b.c"), "a/b/c");
  const next = random(FIRST_SEED);
  const pieces = ["/", ".", " ", "*", ">", "%20", "%2A", "a"];
  for (let round = 0; round < 5000; round++) {
    const topic = Array.from({ length: 1 + next(6) }, () => pieces[next(pieces.length)]).join("");
    assert.equal(topicOfSubject(subjectOfTopic(topic) ?? ""), topic);
  }
  for (const filter of ["a#", "a+/b", "a/#/b", "$share/g", "$share//a", "$share/+/a"])
    assert.equal(parseFilter(filter), null, filter);
  assert.deepEqual(parseFilter("$share/g/+/#"), { subject: "*.>", queue: "g" });
});

test("the timestamp of a Sparkplug death is replaced or appended", () => {
  const stamp = (...payload: number[]): number[] => [
    ...withTimestamp(Uint8Array.from(payload), 300),
  ];
  assert.deepEqual(stamp(18, 1, 8, 8, 5, 24, 1), [18, 1, 8, 8, 172, 2, 24, 1]);
  assert.deepEqual(stamp(24, 1), [24, 1, 8, 172, 2]);
  assert.deepEqual(stamp(18, 9, 1), [18, 9, 1]);
});
