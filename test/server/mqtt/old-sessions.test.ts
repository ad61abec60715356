/** Sessions that nats-server has left in the store. `interop/takeover` runs the real servers. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { accountHash } from "../../../src/core/index.ts";
import { PATIENT } from "../../support/until.ts";
import { start } from "../peers.ts";
import { Client } from "./client.ts";

const PUMP = { id: "pump", resume: true };

/** A store with the streams of nats-server. `leaveSession` adds a session for `meter/+`. */
async function oldStore(t: TestContext, messageLimits = {}) {
  const { server } = await start(t, { mqtt: { port: -1 } });
  const nc = await server.connect();
  t.after(() => nc.close());
  const ask = async (subject: string, body = {}) =>
    JSON.parse((await nc.request(subject, JSON.stringify(body), PATIENT)).string());
  const create = (name: string, config: object) =>
    ask(`$JS.API.STREAM.CREATE.$MQTT_${name}`, {
      name: `$MQTT_${name}`,
      subjects: [`$MQTT.${name}.>`],
      ...config,
    });
  await create("sess", { max_msgs_per_subject: 1 });
  await create("msgs", { retention: "interest", ...messageLimits });
  const config = {
    durable_name: "old",
    deliver_subject: "$MQTT.sub.old",
    deliver_policy: "new",
    ack_policy: "explicit",
    filter_subject: "$MQTT.msgs.meter.*",
  };
  const leaveSession = async (): Promise<void> => {
    await ask("$JS.API.CONSUMER.CREATE.$MQTT_msgs.old", { stream_name: "$MQTT_msgs", config });
    const record = { id: "pump", subs: { "meter.*": 1 }, cons: { "meter.*": config } };
    await ask(`$MQTT.sess.${accountHash("pump")}`, record);
    await (await Client.connect(server)).publish("meter/a", "missed", 1);
  };
  const hasOldConsumer = async (): Promise<boolean> =>
    (await ask("$JS.API.CONSUMER.INFO.$MQTT_msgs.old")).error === undefined;
  return { server, nc, leaveSession, hasOldConsumer };
}

test("a session continues, even if the stream has no room for another consumer", async (t) => {
  const { server, leaveSession, hasOldConsumer } = await oldStore(t, { max_consumers: 1 });
  await leaveSession();
  const pump = await Client.connect(server, PUMP);
  assert.deepEqual([pump.isPresent, await pump.payloads()], [true, ["missed"]]);
  assert.equal(await hasOldConsumer(), false);
  await (await Client.connect(server)).publish("meter/b", "next", 1);
  assert.deepEqual(await (await Client.connect(server, PUMP)).payloads(), ["next"]);
});

test("a clean start deletes the old session", async (t) => {
  const { server, leaveSession, hasOldConsumer } = await oldStore(t);
  await leaveSession();
  await Client.connect(server, { id: "pump" });
  assert.equal(await hasOldConsumer(), false);
  assert.equal((await Client.connect(server, PUMP)).isPresent, false);
});

test("a session that the client has begun on Frond replaces the old one", async (t) => {
  const { server, leaveSession, hasOldConsumer } = await oldStore(t);
  await (await Client.connect(server, PUMP)).subscribe("valve", 1);
  await leaveSession();
  const pump = await Client.connect(server, PUMP);
  await (await Client.connect(server)).publish("valve", "open", 1);
  assert.deepEqual([await pump.payloads(), await hasOldConsumer()], [["open"], false]);
});

test("a session that a nats-server is delivering stays there", async (t) => {
  const { server, nc, leaveSession, hasOldConsumer } = await oldStore(t);
  nc.subscribe("$MQTT.sub.old");
  await leaveSession();
  const pump = await Client.connect(server, PUMP);
  assert.deepEqual([pump.isPresent, await hasOldConsumer()], [false, true]);
});
