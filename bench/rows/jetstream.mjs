/** Rows for JetStream: publish, consume, work queues, key-value, recovery and memory. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { memory } from "../lib/processes.mjs";
import { rate } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {import("../lib/servers.mjs").Server} Server
 * @typedef {Record<string, number>} Result
 */

const MILLION = 1_000_000;
const QUICK_MESSAGES = 2000;
const SETTLE_MS = 3000;
const MAX_MEGABYTES_PER_MILLION = 30;

/**
 * Gives `use` a way to start servers on one store folder, which is removed afterwards.
 * @param {Context} context
 * @param {(start: () => Promise<Server>) => Promise<Result>} use
 * @returns {Promise<Result>}
 */
async function withStore(context, use) {
  const folder = mkdtempSync(join(tmpdir(), "frond-bench-store-"));
  const config = `jetstream { store_dir: ${JSON.stringify(folder)}, max_mem: 4GB, max_file: 8GB }`;
  /** @type {Server[]} */
  const servers = [];
  try {
    return await use(async () => {
      const server = await context.start(config);
      servers.push(server);
      return server;
    });
  } finally {
    await Promise.all(servers.map((server) => server.stop()));
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * @param {Context} context
 * @param {Server} server
 * @param {{ messages: number } & Record<string, unknown>} job
 */
function work({ load, quick }, { port, pid }, job) {
  const messages = quick ? Math.min(job.messages, QUICK_MESSAGES) : job.messages;
  return load("jetstream/work", { port, pid, ...job, messages });
}

/**
 * Stores messages of 128 B in a file stream.
 * @param {Context} context
 * @param {Server} server
 * @param {number} messages
 */
function fill(context, server, messages) {
  return work(context, server, { work: "publish", storage: "file", messages, warmUp: false });
}

/**
 * One row for a file stream and one for a memory stream.
 * @param {string} title
 * @param {number} atLeast
 * @param {{ work: string, messages: number, payloadBytes?: number, window?: number }} job
 * @returns {Row[]}
 */
function bothStorages(title, atLeast, job) {
  return ["file", "memory"].map((storage) => {
    const name = `JetStream ${title}, ${storage}`;
    return {
      name,
      metrics: rate(name, atLeast),
      run: (context) =>
        withStore(context, async (start) => work(context, await start(), { ...job, storage })),
    };
  });
}

const RECOVERY = "JetStream recovery of a million messages";

/** @type {Row} */
const recovery = {
  name: RECOVERY,
  metrics: {
    afterKill: { label: `${RECOVERY}: after kill -9`, unit: "ms", better: "lower", atLeast: 1 },
    afterStop: { label: `${RECOVERY}: after a shutdown`, unit: "ms", better: "lower", atLeast: 1 },
  },
  run: (context) =>
    withStore(context, async (start) => {
      /** @param {Server} server */
      const check = (server) => context.load("jetstream/count", { port: server.port });
      const filled = await start();
      await fill(context, filled, MILLION);
      const { messages } = await check(filled);
      process.kill(filled.pid, "SIGKILL");
      await filled.stop();
      const times = [];
      for (let restart = 0; restart < 2; restart++) {
        const server = await start();
        if ((await check(server))["messages"] !== messages) throw new Error("messages were lost");
        times.push(server.msToInfo);
        await server.stop();
      }
      return { afterKill: Number(times[0]), afterStop: Number(times[1]) };
    }),
};

/**
 * @param {string} title
 * @param {number} millions
 * @returns {Row}
 */
function residentMemory(title, millions) {
  const name = `JetStream memory for ${title} stored messages`;
  const below = millions * MAX_MEGABYTES_PER_MILLION;
  return {
    name,
    metrics: { megabytes: { label: name, unit: "MB", better: "lower", below } },
    run: (context) =>
      withStore(context, async (start) => {
        const server = await start();
        const resident = async () => {
          await sleep(context.quick ? 0 : SETTLE_MS);
          return memory(server.pid).residentBytes;
        };
        const before = await resident();
        await fill(context, server, millions * MILLION);
        return { megabytes: ((await resident()) - before) / 2 ** 20 };
      }),
  };
}

const BESIDE = "1:1, 128 B, beside a JetStream stream";

/** @type {Row} */
const besideStream = {
  name: BESIDE,
  metrics: {
    ...rate(BESIDE, 2.5),
    share: {
      label: `${BESIDE}: of the rate without JetStream`,
      unit: "x",
      better: "higher",
      above: 0.95,
    },
  },
  run: (context) =>
    withStore(context, async (start) => {
      /** @param {Server} server */
      const measure = ({ port, pid }) =>
        context.load("throughput", { publishPort: port, subscribePort: port, pids: [pid] });
      const plain = await measure(await context.start(""));
      const server = await start();
      await fill(context, server, 1);
      const beside = await measure(server);
      return { ...beside, share: Number(beside["rate"]) / Number(plain["rate"]) };
    }),
};

/** @type {Row[]} */
export const jetStreamRows = [
  ...bothStorages("publish, 16 B", 2, { work: "publish", messages: 500_000, payloadBytes: 16 }),
  ...bothStorages("publish, 128 B", 2, { work: "publish", messages: MILLION }),
  ...bothStorages("publish, 4 KB", 1.2, { work: "publish", messages: 100_000, payloadBytes: 4096 }),
  ...bothStorages("pull and ack, 128 B", 2, { work: "pull", messages: 500_000 }),
  ...bothStorages("ordered consume, 128 B", 2, { work: "ordered", messages: 500_000 }),
  ...bothStorages("work queue, 128 B", 1.5, { work: "workQueue", messages: 300_000 }),
  ...bothStorages("KV put, 128 B", 1.5, { work: "put", messages: 300_000 }),
  ...bothStorages("KV get, 128 B", 1.5, { work: "get", messages: 300_000 }),
  ...bothStorages("publish one at a time", 1, { work: "publish", messages: 20_000, window: 1 }),
  ...bothStorages("KV get one at a time", 1, { work: "get", messages: 20_000, window: 1 }),
  recovery,
  residentMemory("a million", 1),
  { ...residentMemory("ten million", 10), frondOnly: true },
  besideStream,
];
