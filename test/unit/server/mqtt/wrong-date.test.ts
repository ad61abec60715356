/** MQTT's stored state outlasts a start whose date is far ahead. */
import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { connect, connectAsync } from "mqtt";
import { startServer } from "../../../../src/server/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { PATIENT, until } from "../../../support/until.ts";

const [HOUR_IN_SECONDS, YEAR] = [3600, 365 * 86_400_000];
const V5 = { protocolVersion: 5, reconnectPeriod: 0, connectTimeout: PATIENT.timeout } as const;
const SESSION = {
  ...V5,
  clientId: "valve",
  clean: false,
  properties: { sessionExpiryInterval: HOUR_IN_SECONDS },
};
const EXPIRING = { qos: 1, properties: { messageExpiryInterval: HOUR_IN_SECONDS } } as const;

test("a session, its message and a retained message return when the date is corrected", async (t) => {
  const options = { storeDir: directory(), mqtt: { port: -1, jsApiTimeout: PATIENT.timeout } };
  {
    await using server = await startServer(options);
    const valve = await connectAsync(server.mqttUrl, SESSION);
    await valve.subscribeAsync("command", { qos: 1 });
    await valve.endAsync();
    const sender = await connectAsync(server.mqttUrl, V5);
    await sender.publishAsync("command", "open", EXPIRING);
    await sender.publishAsync("state/old", "warm", { ...EXPIRING, retain: true });
    await sender.endAsync();
  }
  const realNow = Date.now;
  let error = YEAR;
  t.mock.method(Date, "now", () => realNow() + error);
  await using server = await startServer(options);
  const stored = async (name: string): Promise<number | undefined> => {
    const info = await server.request(`$JS.API.STREAM.INFO.$MQTT_${name}`, "", PATIENT);
    return (JSON.parse(info.string()) as { state?: { messages: number } }).state?.messages;
  };
  const other = await connectAsync(server.mqttUrl, V5);
  await other.subscribeAsync("state/#");
  equal(await stored("rmsgs"), 0);
  error = 0;
  await until(
    "the return",
    async () => (await stored("rmsgs")) === 1 && (await stored("sess")) === 1,
  );
  await other.publishAsync("state/new", "cold", { qos: 1, retain: true });
  const got: string[] = [];
  const valve = connect(server.mqttUrl, SESSION).on("message", (_, body) => got.push(String(body)));
  t.after(() => valve.end(true));
  await valve.subscribeAsync("state/#");
  await until("the messages", () => got.length === 3);
  await Promise.all([other.endAsync(), valve.endAsync()]);
  deepEqual(got.toSorted(), ["cold", "open", "warm"]);
});
