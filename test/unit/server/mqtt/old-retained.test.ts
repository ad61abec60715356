/** Retained messages in the formats of nats-server 2.9 and 2.10. `interop/takeover` runs those servers. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import type { Server } from "../../../../src/server/index.ts";
import { PATIENT } from "../../../support/until.ts";
import { start } from "../peers.ts";
import { Client } from "./client.ts";

const MQTT = { mqtt: { port: -1 } };

const record = (subject: string, value: string, flags = 3): string =>
  JSON.stringify({ origin: "AbCdEfGh", subject, topic: "unused", msg: btoa(value), flags });

async function requests(t: TestContext, server: Server) {
  const nc = await server.connect();
  t.after(() => nc.close());
  return async (subject: string, body: object | string = "") => {
    const text = typeof body === "string" ? body : JSON.stringify(body);
    return JSON.parse((await nc.request(subject, text, PATIENT)).string());
  };
}

async function retainedAt(server: Server): Promise<string[]> {
  const client = await Client.connect(server);
  await client.subscribe("#", 1);
  const messages = await client.drain();
  return messages.map(({ topic, payload, qos }) => `${topic} ${payload} ${qos}`).sort();
}

/** The stream of 2.9, with two values for `gate/north` and a record that nobody can read. */
async function oldStream(t: TestContext, server: Server, config = {}) {
  const ask = await requests(t, server);
  const subjects = ["$MQTT.rmsgs"];
  await ask("$JS.API.STREAM.CREATE.$MQTT_rmsgs", { name: "$MQTT_rmsgs", subjects, ...config });
  for (const text of [record("gate.north", "open"), "damaged", record("gate.north", "shut")])
    await ask("$MQTT.rmsgs", text);
  await ask("$MQTT.rmsgs", record("lamp", "on", 1));
  return ask;
}

test("a JSON record gives its payload and QoS, and other JSON stays a payload", async (t) => {
  const { server } = await start(t, MQTT);
  const client = await Client.connect(server);
  const ask = await requests(t, server);
  const lookalike = record("json", "inner");
  await ask("$MQTT.rmsgs.boiler.target", record("before.a.transform", "\xff\x00>>>???"));
  await ask("$MQTT.rmsgs.plain", '{"msg":"aGk="}');
  await client.publish("json", lookalike, 1, true);
  assert.deepEqual(await retainedAt(server), [
    "boiler/target \xff\x00>>>??? 1",
    `json ${lookalike} 1`,
    'plain {"msg":"aGk="} 0',
  ]);
});

test("the stream of 2.9 is upgraded, and keeps its own limits", async (t) => {
  const { server } = await start(t, MQTT);
  const ask = await oldStream(t, server, { max_bytes: 100_000 });
  assert.deepEqual(await retainedAt(server), ["gate/north shut 1", "lamp on 0"]);
  const { config, state } = await ask("$JS.API.STREAM.INFO.$MQTT_rmsgs");
  assert.deepEqual(
    [config.subjects, config.max_msgs_per_subject, config.max_bytes, state.messages],
    [["$MQTT.rmsgs.>"], 1, 100_000, 2],
  );
});

test("an interrupted upgrade does not replace a newer value", async (t) => {
  const { server } = await start(t, MQTT);
  const ask = await oldStream(t, server, { subjects: ["$MQTT.rmsgs", "$MQTT.rmsgs.>"] });
  await ask("$MQTT.rmsgs.lamp", record("lamp", "off"));
  assert.deepEqual(await retainedAt(server), ["gate/north shut 1", "lamp off 1"]);
});

test("a stream without room for the upgrade still serves its values", async (t) => {
  const { server } = await start(t, MQTT);
  await oldStream(t, server, { max_msgs: 4, discard: "new" });
  assert.deepEqual(await retainedAt(server), ["gate/north shut 1", "lamp on 0"]);
});

test("a leaf node upgrades the stream at its hub", async (t) => {
  const { server: hub } = await start(t, { jetstream: { domain: "hub" }, leafnodes: { port: -1 } });
  await oldStream(t, hub);
  const { server: leaf } = await start(t, {
    mqtt: { port: -1, jsDomain: "hub", jsApiTimeout: 30_000 },
    leafnodes: { remotes: [{ url: hub.leafUrl }] },
  });
  const client = await Client.connect(leaf);
  await client.subscribe("gate/north");
  assert.equal((await client.message()).payload, "shut");
});
