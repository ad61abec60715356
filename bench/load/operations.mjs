/** Repeats one operation through an ordinary client, checks each answer, and measures the server's CPU time. */
import { equal } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect, wsconnect } from "@nats-io/transport-node";
import mqtt from "mqtt";
import { WebSocket } from "ws";
import { exactCpuSeconds } from "../lib/processes.mjs";

/**
 * @typedef {{ port: number, pid: number, otherPort: number, caFile: string, operation: keyof typeof OPERATIONS,
 *   size: number, warmUpSeconds: number, seconds: number }} Job
 * @typedef {(job: Job) => Promise<() => Promise<number>>} Operation sets up, and returns work that counts its operations
 */

const WINDOW = 20;

/** @template T @param {number} length @param {(i: number) => Promise<T>} make */
const together = (length, make) => Promise.all(Array.from({ length }, (_, i) => make(i)));

/** Hexadecimal text, which compresses to about half. @param {number} bytes */
const payload = (bytes) => randomBytes(bytes / 2).toString("hex");

/** Creates the stream `S` with a subject for each message. @param {Job} job @param {number} count @param {number} bytes */
async function filled({ port }, count, bytes) {
  const nc = await connect({ port, timeout: 60_000 });
  const manager = await jetstreamManager(nc, { timeout: 60_000 });
  await manager.streams.add({ name: "S", subjects: ["s.*"] });
  const js = manager.jetstream();
  for (let at = 0; at < count; at += WINDOW)
    await together(WINDOW, (i) => js.publish(`s.${at + i}`, payload(bytes)));
  return { manager, js };
}

/** @satisfies {Record<string, Operation>} */
const OPERATIONS = {
  async connz({ port, otherPort, size }) {
    for (let i = 0; i < size; i++) {
      const nc = await connect({ port });
      for (let k = 0; k < 5; k++) nc.subscribe(`d.${i}.${k}`);
    }
    return async () => {
      const response = await fetch(`http://127.0.0.1:${otherPort}/connz?subs=1&limit=${size}`);
      equal(JSON.parse(await response.text()).connections.length, size);
      return 1;
    };
  },
  async tlsLogin({ port, caFile }) {
    return async () => {
      await (await connect({ servers: `localhost:${port}`, tls: { caFile } })).close();
      return 1;
    };
  },
  async deflate({ port, otherPort, size }) {
    const source = await connect({ port });
    const sink = await wsconnect({
      servers: `ws://127.0.0.1:${otherPort}`,
      wsFactory: async (url) => ({
        socket: /** @type {any} */ (new WebSocket(url)),
        encrypted: false,
      }),
    });
    const arrivals = sink.subscribe("a")[Symbol.asyncIterator]();
    await sink.flush();
    const bodies = Array.from({ length: WINDOW }, () => payload(size));
    return async () => {
      for (const body of bodies) source.publish("a", body);
      for (const body of bodies) equal((await arrivals.next()).value.string(), body);
      return WINDOW;
    };
  },
  async messageGet(job) {
    const { manager } = await filled(job, WINDOW, job.size);
    return async () => {
      const found = await together(WINDOW, (i) => manager.streams.getMessage("S", { seq: i + 1 }));
      for (const message of found) equal(message?.data.length, job.size);
      return WINDOW;
    };
  },
  /** Stores and reads messages as an object store does with its chunks. */
  async chunks(job) {
    const { manager, js } = await filled(job, 0, 0);
    const chunk = randomBytes(job.size);
    return async () => {
      await together(WINDOW, () => js.publish("s.chunk", chunk));
      const consumer = await js.consumers.get("S");
      for await (const message of await consumer.fetch({ max_messages: WINDOW }))
        equal(message.data.length, job.size);
      await consumer.delete();
      equal((await manager.streams.purge("S")).purged, WINDOW);
      return WINDOW;
    };
  },
  async durableConsumer(job) {
    const { manager } = await filled(job, job.size, 120);
    return async () => {
      await manager.consumers.add("S", { durable_name: "d", ack_policy: "explicit" });
      equal(await manager.consumers.delete("S", "d"), true);
      return 1;
    };
  },
  async streamInfo(job) {
    const { manager } = await filled(job, job.size, 120);
    return async () => {
      const { state } = await manager.streams.info("S", { subjects_filter: ">" });
      equal(Object.keys(state.subjects ?? {}).length, job.size);
      return 1;
    };
  },
  async retained({ otherPort, size }) {
    const dial = () => mqtt.connectAsync(`mqtt://127.0.0.1:${otherPort}`, { protocolVersion: 4 });
    const source = await dial();
    for (let i = 0; i < size; i++)
      await source.publishAsync(`home/${i}/state`, payload(120), { retain: true, qos: 1 });
    return async () => {
      const client = await dial();
      let left = size;
      await new Promise((done) => {
        client.on("message", () => --left === 0 && done(undefined)).subscribe("home/+/state");
      });
      await client.endAsync();
      return 1;
    };
  },
};

/** @param {Job} job */
export async function run(job) {
  const work = await OPERATIONS[job.operation](job);
  /** The CPU microseconds of one operation, over this much of the server's CPU time. @param {number} seconds */
  const sample = async (seconds) => {
    const before = exactCpuSeconds(job.pid);
    let count = 0;
    do count += await work();
    while (exactCpuSeconds(job.pid) - before < seconds);
    return ((exactCpuSeconds(job.pid) - before) * 1e6) / count;
  };
  await sample(job.warmUpSeconds);
  return { cpuMicros: await sample(job.seconds) };
}
