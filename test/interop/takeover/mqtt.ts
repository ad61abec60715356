/** The MQTT state that an old server writes for a takeover, and what devices see of it afterwards. */
import { once } from "node:events";
import { connect } from "node:net";
import type { TestContext } from "node:test";
import { Client, PUBACK, PUBCOMP, PUBREC, PUBREL } from "../../unit/server/mqtt/client.ts";
import { Device, persistent, type QoS } from "../mqtt/clients.ts";

/** `/` and `.` are escaped in subjects. 2.9 refuses a dot. */
const topicsOf = (minor: number): string[] => [
  "boiler/target",
  "/gate//north/",
  "tür/1",
  ...(minor < 10 ? [] : ["v1.0/state"]),
];

/** A persistent session that can stop in the middle of an exchange, which MQTT.js cannot. */
async function rawSession(t: TestContext, port: number, id: string) {
  const client = new Client();
  const socket = connect({ port, host: "127.0.0.1", noDelay: true });
  t.after(() => socket.destroy());
  socket.on("data", (chunk: Buffer) => client.take(chunk)).on("error", () => {});
  client.send = (text) => void socket.write(text, "latin1");
  await client.logIn({ id, resume: true });
  const leave = async (): Promise<void> => {
    await client.process("");
    await once(socket.end(), "close");
  };
  return { client, leave };
}

async function writeRetained(panel: Device, minor: number): Promise<void> {
  const retain = (topic: string, payload: string | Buffer, qos: QoS = 1) =>
    panel.publish(topic, payload, { qos, retain: true });
  for (const topic of topicsOf(minor))
    for (const value of ["old", "new"]) await retain(topic, value);
  await retain("cleared", "gone");
  await retain("bytes", Buffer.from([0, 255, 251, 13, 10]), 0);
  await retain("json", '{"subject":"other","msg":"eA==","flags":1}');
  if (minor >= 10) await retain("exact", "2", 2);
  await panel.subscribe("cleared");
  await panel.messages.next();
  await retain("cleared", "");
}

/** Leaves a QoS 2 exchange unfinished in each direction. */
async function writeExchanges(t: TestContext, port: number, panel: Device): Promise<void> {
  const { client, leave } = await rawSession(t, port, "valve");
  await client.subscribe("valve/set", 2);
  await panel.publish("valve/set", "received", { qos: 2 });
  client.ack(PUBREC, (await client.message()).id);
  await client.next(PUBREL);
  await client.publish("meter/held", "released later", 2, true);
  await leave();
  await panel.publish("valve/set", "queued", { qos: 2 });
}

export async function writeMqtt(t: TestContext, port: number, minor: number): Promise<void> {
  const panel = await Device.connect(t, port);
  await writeRetained(panel, minor);
  // This session keeps each message in the stream, also after another has acknowledged it.
  const logger = await Device.connect(t, port, persistent("logger", 4));
  await logger.subscribe("meter/#", 1);
  await logger.disconnect();
  await panel.publish("meter/a", "before the others", { qos: 1 });
  const display = await Device.connect(t, port, persistent("anzeige-ü", 4));
  const filters = { "meter/#": 1, "meter/+": 1, "/odd//+": 1, "live/+": 0, dropped: 1 } as const;
  for (const [filter, qos] of Object.entries(filters)) await display.subscribe(filter, qos);
  await display.client.unsubscribeAsync("dropped");
  await display.disconnect();
  const { client, leave } = await rawSession(t, port, "pump");
  for (const filter of ["meter/#", "meter/b"]) await client.subscribe(filter, 1);
  for (const [i, topic] of ["meter/a", "meter", "meter/a", "meter/b", "meter/a"].entries()) {
    await panel.publish(topic, `sent ${i}`, { qos: 1 });
    for (let copies = topic === "meter/b" ? 2 : 1; copies > 0; copies--) {
      const { id } = await client.message();
      if (i !== 2) client.ack(PUBACK, id);
    }
  }
  await leave();
  const forgetful = await Device.connect(t, port, persistent("forgetful", 4));
  await forgetful.subscribe("meter/#", 1);
  await forgetful.disconnect();
  for (const topic of ["meter/b", "meter", "/odd//x", "live/x", "dropped"])
    await panel.publish(topic, "missed", { qos: 1 });
  if (minor >= 10) await writeExchanges(t, port, panel);
  const clean = await Device.connect(t, port, { clientId: "clean" });
  await clean.subscribe("meter/#", 1);
}

async function readExchanges(t: TestContext, port: number): Promise<unknown> {
  const { client, leave } = await rawSession(t, port, "valve");
  const released = await client.next(PUBREL);
  client.ack(PUBCOMP, released.charCodeAt(1));
  const { payload, qos } = await client.message();
  client.ack(PUBREL, 1);
  await client.next(PUBCOMP);
  await leave();
  return { isPresent: client.isPresent, released, payload, qos };
}

/**
 * What devices see, by a name for each part. nats-server repeats a message only after `ack_wait`,
 * so `settled` must wait until no delivery is open, and the order is not compared.
 */
export async function readMqtt(
  t: TestContext,
  port: number,
  minor: number,
  settled: () => Promise<void>,
): Promise<Record<string, unknown>> {
  const seen: Record<string, unknown> = {};
  if (minor >= 10) seen["QoS 2"] = await readExchanges(t, port);
  const devices = new Map<string, Device>();
  await (await Device.connect(t, port, { clientId: "forgetful" })).disconnect();
  for (const id of ["logger", "anzeige-ü", "pump", "valve", "forgetful", "clean"])
    devices.set(id, await Device.connect(t, port, persistent(id, 4)));
  const panel = await Device.connect(t, port);
  for (const device of devices.values()) await device.flush();
  for (const topic of ["meter/b", "live/x", "dropped"])
    await panel.publish(topic, "after", { qos: 1 });
  await settled();
  const late = await Device.connect(t, port);
  devices.set("retained", late);
  await late.subscribe("#", 2);
  for (const [id, device] of devices) {
    // A QoS 2 message is complete after two round trips.
    for (let i = 0; i < 3; i++) await device.flush();
    // `#` also matches the live traffic of the NATS clients.
    const received = device.messages.items.filter(({ retain }) => retain || device !== late);
    const messages = received.map(({ topic, payload, qos, retain }) =>
      [topic, payload.toString("latin1"), qos, retain].join(" "),
    );
    seen[`MQTT ${id}`] = { isPresent: device.connack.sessionPresent, messages: messages.sort() };
    await device.disconnect();
  }
  return seen;
}
