/** Writes sample streams, a spool and MQTT state for the record of a release, and reads streams back. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { headers } from "@nats-io/nats-core";
import { connectAsync } from "mqtt";
import { type Server, startServer } from "../../../src/server/index.ts";
import { pack } from "./releases.ts";
import { writeSampleCommands } from "./sample-commands.ts";
import { writeSampleDevices } from "./sample-devices.ts";
import { writeSampleFleet } from "./sample-fleet.ts";
import { writeSampleFullQueue } from "./sample-full-queue.ts";
import { writeSampleKept } from "./sample-kept.ts";
import { writeSampleLateStart } from "./sample-late-start.ts";
import { writeSampleMarks } from "./sample-marks.ts";
import { writeSampleNotes } from "./sample-notes.ts";
import { writeKilledStore, writeSampleOffice } from "./sample-office.ts";
import { writeSampleRequests } from "./sample-requests.ts";
import { writeSampleResolvers } from "./sample-resolver.ts";
import { writeSampleManifest, writeSampleRoom } from "./sample-room.ts";
import { writeSampleShare } from "./sample-share.ts";
import { writeSampleSite } from "./sample-site.ts";

/** The folders with streams, and the JetStream options that open each. */
export const STREAM_FOLDERS = { streams: {}, "encrypted-streams": { key: "protects nothing" } };
export const SPOOLED = 40;
export const PERSISTENT = {
  4: { clientId: "old-device", protocolVersion: 4, clean: false },
  5: {
    clientId: "new-device",
    protocolVersion: 5,
    clean: false,
    properties: { sessionExpiryInterval: 0xffffffff },
  },
} as const;

/** A message stamped in 1970 is older than this, unless the store knows that the date was wrong. */
export const FIFTY_YEARS = 50 * 365 * 86_400;
/** The spool learned these from the hub's JetStream API and from an acknowledgement. */
export const LEARNED = { listed: "telemetry.listed", acked: "telemetry.acked" };

export function spoolingLeaf(dir: string, url: string, maxAgeSeconds = 0): Promise<Server> {
  const spool = { subjects: ["telemetry.>"], dir, maxAge: `${maxAgeSeconds}s` };
  return startServer({ serverName: "edge", leafnodes: { remotes: [{ url, spool }] } });
}

export async function writeSampleStores(folder: string): Promise<void> {
  for (const [name, options] of Object.entries(STREAM_FOLDERS)) {
    const store = { ...options, storeDir: join(folder, name) };
    await writeStreams(store);
    const content = JSON.stringify(await readStreams(store));
    writeFileSync(join(folder, `${name}.json`), `${content}\n`);
  }
  await writeSpool(join(folder, "spool"));
  await writeMqtt(join(folder, "mqtt"));
  await writeClockJump(join(folder, "clock-jump"));
  await writeLearnedStreams(join(folder, "learned-streams"));
  const others = ["spool", "mqtt", "clock-jump", "learned-streams"];
  for (const name of [...Object.keys(STREAM_FOLDERS), ...others]) pack(join(folder, name));
  await writeSampleFleet(folder);
  await writeSampleCommands(folder);
  await writeSampleRequests(folder);
  await writeSampleNotes(folder);
  await writeSampleResolvers(folder);
  writeSampleRoom(folder);
  writeSampleManifest(folder);
  await writeSampleShare(folder);
  await writeSampleLateStart(folder);
  await writeSampleSite(folder);
  await writeSampleKept(folder);
  await writeSampleMarks(folder);
  await writeSampleFullQueue(folder);
  await writeKilledStore(folder);
  writeSampleOffice(folder);
  await writeSampleDevices(folder);
}

/** A stream and a spool, each with a message from before and after the clock was set from 1970. */
async function writeClockJump(dir: string): Promise<void> {
  const realNow = Date.now;
  const behind = realNow() - 86_400_000;
  Date.now = () => realNow() - behind;
  const server = await startServer({ jetstream: { storeDir: dir } });
  const leaf = await spoolingLeaf(join(dir, "spool"), await unusedLeafUrl(), FIFTY_YEARS);
  const stream = { subjects: ["telemetry.>"], max_age: FIFTY_YEARS * 1e9 };
  await server.request("$JS.API.STREAM.CREATE.AGED", JSON.stringify({ name: "AGED", ...stream }));
  const client = await leaf.connect();
  for (const text of ["before", "after"]) {
    await server.request("telemetry.1", text);
    client.publish("telemetry.1", text);
    await client.flush();
    Date.now = realNow;
  }
  await Promise.all([client.close(), leaf.stop(), server.stop()]);
}

async function writeLearnedStreams(dir: string): Promise<void> {
  const hub = await startServer({
    streamsInMemory: true,
    leafnodes: { port: -1 },
    jetstream: true,
  });
  const stream = { name: "LISTED", subjects: [LEARNED.listed], storage: "memory" };
  await hub.request("$JS.API.STREAM.CREATE.LISTED", JSON.stringify(stream));
  const unlisted = await hub.connect();
  unlisted.subscribe(LEARNED.acked, {
    callback: (_error, message) => void message.respond('{"stream":"UNLISTED","seq":1}'),
  });
  await unlisted.flush();
  const leaf = await spoolingLeaf(dir, hub.leafUrl);
  const client = await leaf.connect();
  for (const subject of Object.values(LEARNED)) client.publish(subject, "first");
  await client.drain();
  while (leaf.spools[0]?.msgs !== 0) await sleep(50);
  await leaf.stop();
  await Promise.all([unlisted.close(), hub.stop()]);
}

async function unusedLeafUrl(): Promise<string> {
  const hub = await startServer({ leafnodes: { port: -1 } });
  const url = hub.leafUrl;
  await hub.stop();
  return url;
}

async function writeStreams(store: { storeDir: string }): Promise<void> {
  const server = await startServer({ jetstream: store });
  const client = await server.connect();
  const [js, manager] = [jetstream(client), await jetstreamManager(client)];
  await manager.streams.add({ name: "PLAIN", subjects: ["PLAIN.>"] });
  await manager.streams.add({ name: "PACKED", subjects: ["PACKED.>"], compression: "s2" });
  await manager.streams.add({ name: "WORK", subjects: ["WORK.>"], retention: "workqueue" });
  for (const name of ["PLAIN", "PACKED", "WORK"]) {
    for (let i = 1; i <= 20; i++) {
      await js.publish(`${name}.${i % 4}`, `message ${i}`, i % 2 === 0 ? { msgID: `id${i}` } : {});
    }
    await manager.streams.purge(name, { seq: 3 });
    await manager.streams.purge(name, { filter: `${name}.3` });
    await manager.streams.deleteMessage(name, 18);
    await manager.consumers.add(name, { durable_name: "reader", ack_policy: "explicit" });
    const consumer = await js.consumers.get(name, "reader");
    for await (const message of await consumer.fetch({ max_messages: 6 })) {
      if (message.seq % 2 === 0) await message.ackAck();
    }
  }
  const bucket = await new Kvm(client).create("settings", { history: 2 });
  for (let i = 0; i < 9; i++) await bucket.put(`key.${i % 3}`, String(i));
  await bucket.delete("key.1");
  await client.close();
  await server.stop();
}

export type StoredStream = Record<string, unknown> & { state: { last_seq: number } };

/** The state, messages and consumer positions of every stream in a store. */
export async function readStreams(store: { storeDir: string }): Promise<StoredStream[]> {
  const server = await startServer({ jetstream: store });
  const api = async (route: string, body = {}) =>
    JSON.parse((await server.request(`$JS.API.${route}`, JSON.stringify(body))).string());
  try {
    const streams = [];
    for (const { config, created, state } of (await api("STREAM.LIST")).streams) {
      const messages = [];
      for (let seq = 1; seq <= state.last_seq; seq++) {
        messages.push((await api(`STREAM.MSG.GET.${config.name}`, { seq })).message ?? null);
      }
      const consumers = [];
      for (const info of (await api(`CONSUMER.LIST.${config.name}`)).consumers) {
        const { name, delivered, ack_floor: floor, num_ack_pending, num_pending } = info;
        const positions = [delivered.consumer_seq, delivered.stream_seq, floor.stream_seq];
        consumers.push({ name, positions, num_ack_pending, num_pending });
      }
      // The metadata names the version of the running server.
      streams.push({ config: { ...config, metadata: null }, created, state, messages, consumers });
    }
    return streams;
  } finally {
    await server.stop();
  }
}

async function writeSpool(dir: string): Promise<void> {
  const leaf = await spoolingLeaf(dir, await unusedLeafUrl());
  const client = await leaf.connect();
  const unit = headers();
  unit.set("Unit", "bar");
  for (let i = 0; i < SPOOLED; i++) {
    client.publish(`telemetry.${i % 3}`, `reading ${i}`, i % 2 === 0 ? { headers: unit } : {});
  }
  await client.drain();
  await leaf.stop();
}

async function writeMqtt(storeDir: string): Promise<void> {
  const server = await startServer({ jetstream: { storeDir }, mqtt: { port: -1 } });
  for (const options of Object.values(PERSISTENT)) {
    const device = await connectAsync(server.mqttUrl, { ...options });
    await device.subscribeAsync("commands/#", { qos: 2 });
    await device.endAsync();
  }
  const sender = await connectAsync(server.mqttUrl, { protocolVersion: 5 });
  await sender.publishAsync("commands/valve", "open", { qos: 1 });
  await sender.publishAsync("commands/v1.0/pump", "start", { qos: 2 });
  const properties = { contentType: "text/plain" };
  await sender.publishAsync("state/living room", "warm", { qos: 1, retain: true, properties });
  await sender.endAsync();
  await server.stop();
}
