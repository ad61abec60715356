/** Rows for JetStream: publish, consume, work queues, mirrors, key-value, recovery and memory. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { memory } from "../lib/processes.mjs";
import { rate, SAME_INTERVAL } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {import("../lib/servers.mjs").Server} Server
 * @typedef {Record<string, number>} Result
 */

const MILLION = 1_000_000;
const QUICK_MESSAGES = 2000;
/** A few seconds of work if each message has its own sync. */
const SYNCED_MESSAGES = 5000;
const SETTLE_MS = 3000;
const MAX_MEGABYTES_PER_MILLION = 30;

/**
 * Gives `use` a way to start servers on one store folder, which is removed afterwards.
 * @param {Context} context
 * @param {(start: () => Promise<Server>, folder: string) => Promise<Result>} use
 * @param {string} [settings] the sync settings for the `jetstream` block
 * @returns {Promise<Result>}
 */
export async function withStore(context, use, settings = SAME_INTERVAL) {
  const folder = mkdtempSync(join(tmpdir(), "frond-bench-store-"));
  const config = `jetstream { store_dir: ${JSON.stringify(folder)}, max_mem: 4GB, max_file: 8GB\n${settings} }`;
  /** @type {Server[]} */
  const servers = [];
  try {
    return await use(async () => {
      const server = await context.start(config);
      servers.push(server);
      return server;
    }, folder);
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
export function work({ load, quick }, { port, pid }, job) {
  const messages = quick ? Math.min(job.messages, QUICK_MESSAGES) : job.messages;
  return load("jetstream/work", { port, pid, ...job, messages });
}

/**
 * Stores messages in a file stream.
 * @param {Context} context
 * @param {Server} server
 * @param {number} messages
 */
function fill(context, server, messages) {
  return work(context, server, { work: "publish", storage: "file", messages, warmUp: false });
}

/**
 * @param {string} title
 * @param {number | undefined} atLeast
 * @param {{ work: string, messages: number, payloadBytes?: number, window?: number }} job
 * @returns {Row}
 */
function workRow(title, atLeast, job, storage = "file") {
  const name = `JetStream ${title}, ${storage}`;
  return {
    name,
    metrics: rate(name, atLeast),
    run: (context) =>
      withStore(context, async (start) => work(context, await start(), { ...job, storage })),
  };
}

/**
 * Frond has its default, with which it syncs before it acknowledges.
 * @param {"equal safety" | "each server's default"} comparison
 * @param {number} window the publishes in flight
 * @param {number} atLeast the target for the rate
 * @returns {Row}
 */
function durableRow(comparison, window, atLeast) {
  const name = `JetStream publish, ${comparison}, ${window === 1 ? "one at a time" : `${window} in flight`}`;
  return {
    name,
    timeoutMs: 300_000,
    metrics: { rate: { label: name, unit: "msgs/s", better: "higher", atLeast } },
    run(context) {
      const syncsEach = comparison === "equal safety" && context.side.name === "nats-server";
      const messages = window === 1 || syncsEach ? SYNCED_MESSAGES : 40 * SYNCED_MESSAGES;
      const job = { work: "publish", storage: "file", messages, window };
      return withStore(
        context,
        async (start) => work(context, await start(), job),
        syncsEach ? "sync_interval: always" : "",
      );
    },
  };
}

const SLOW_SYNCS = "JetStream publish, 48 streams, a sync takes 100 ms";
/** With `-D`, the server remains the child process, so it gets the signal that stops it. */
const DELAY_SYNCS = (
  "-D -f -qq --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync " +
  "-e inject=fsync,fdatasync:delay_exit=100000"
).split(" ");

/** Both sides sync before they acknowledge, and `strace` delays each sync. @type {Row} */
const slowSyncs = {
  name: SLOW_SYNCS,
  isUsual: true,
  timeoutMs: 300_000,
  metrics: { rate: { label: SLOW_SYNCS, unit: "msgs/s", better: "higher", atLeast: 1 } },
  async run(context) {
    if (spawnSync("strace", [...DELAY_SYNCS, "true"]).status !== 0)
      return context.skip("strace is missing or may not trace");
    const { side, quick } = context;
    const args = [...DELAY_SYNCS, side.command, ...side.args];
    const job = { streams: quick ? 4 : 48, messagesEach: quick ? 2 : 40 };
    return withStore(
      {
        ...context,
        start: (config) => context.start(config, { ...side, command: "strace", args }),
      },
      async (start) =>
        context.load("jetstream/many-streams", { port: (await start()).port, ...job }),
      side.name === "nats-server" ? "sync_interval: always" : "",
    );
  },
};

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

const MEMORY = "JetStream memory for a million stored messages";

/** @type {Row} */
const residentMemory = {
  name: MEMORY,
  metrics: {
    megabytes: { label: MEMORY, unit: "MB", better: "lower", below: MAX_MEGABYTES_PER_MILLION },
  },
  run: (context) =>
    withStore(context, async (start) => {
      const server = await start();
      const resident = async () => {
        await sleep(context.quick ? 0 : SETTLE_MS);
        return memory(server.pid).residentBytes;
      };
      const before = await resident();
      await fill(context, server, MILLION);
      return { megabytes: ((await resident()) - before) / 2 ** 20 };
    }),
};

/** @type {Row[]} */
export const jetStreamRows = [
  workRow("publish, 120 B", 2, { work: "publish", messages: 400_000 }),
  workRow("publish, 120 B", 2, { work: "publish", messages: 400_000 }, "memory"),
  workRow("publish, 3.5 KB", 1.2, { work: "publish", messages: 100_000, payloadBytes: 3500 }),
  workRow("pull and ack, 120 B", 2, { work: "pull", messages: 250_000 }),
  workRow("work queue, 120 B", 1.5, { work: "workQueue", messages: 300_000 }),
  workRow("mirror, 120 B", undefined, { work: "mirror", messages: 400_000 }),
  workRow("source, 120 B", undefined, { work: "source", messages: 400_000 }),
  workRow("KV put, 120 B", 1.5, { work: "put", messages: 300_000 }),
  workRow("KV get, 120 B", 1.5, { work: "get", messages: 300_000 }),
  workRow("publish one at a time, 120 B", 1, { work: "publish", messages: 15_000, window: 1 }),
  durableRow("equal safety", 1, 1.2),
  durableRow("equal safety", 500, 100),
  durableRow("each server's default", 1, 0.2),
  durableRow("each server's default", 500, 1),
  slowSyncs,
  recovery,
  residentMemory,
];
