/** Rows for single readings: the CPU time of a fleet's hub, and the bytes written to a device's card. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { mountLoopDevice } from "../lib/loop-device.mjs";
import { freePort, natsSide } from "../lib/servers.mjs";
import { JetStreamClient } from "../load/jetstream/client.mjs";
import { certificates, cpuTime, SAME_INTERVAL, tlsBlocks } from "./row.mjs";

/**
 * @typedef {import("./row.mjs").Row} Row
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {{ key: string, card: { bytesWritten: () => number }, client: JetStreamClient, stream: JetStreamClient }} Leaf
 */

const HUB = "hub with 2,000 TLS links";

/** @type {Row} */
const hubRow = {
  name: HUB,
  metrics: {
    cpuMicros: cpuTime(`${HUB}, a reading into a stream`, 1.3),
    loginMicros: cpuTime(`${HUB}, a login`, 0.8),
  },
  async run({ start, load, quick, side }) {
    const dir = mkdtempSync(join(tmpdir(), "frond-bench-hub-"));
    const [devices, leafPort] = [quick ? 20 : 2000, await freePort()];
    const users = Array.from({ length: devices }, (_, i) => `{ user: d${i}, password: p }`);
    const hub = await start(`server_name: hub
      jetstream { store_dir: ${JSON.stringify(dir)}, ${SAME_INTERVAL} }
      leafnodes {
        listen: "127.0.0.1:${leafPort}", compression: off, isolate: true
        ${tlsBlocks()[0]}
        authorization { timeout: 60, users: [${users.join("\n")}] }
      }`);
    const shape = {
      perSecond: 3000,
      warmupSeconds: side.name === "nats-server" ? 2 : 10,
      seconds: 4,
    };
    const target = { leafPort, clientPort: hub.port, pid: hub.pid, ca: certificates().ca };
    try {
      return await load("readings", { ...target, devices, ...shape });
    } finally {
      await hub.stop();
      rmSync(dir, { recursive: true, force: true });
    }
  },
};

const CARD = "card, a reading a second";
/** The kernel writes back the files of the start within 35 s. */
const SETTLE_SECONDS = 40;
/** Two of the default sync intervals. */
const SAMPLE_SECONDS = 240;
const READING = `{"device":"pump-0017","values":[${"21.5,".repeat(12)}101.32]}`;
const STREAM = { name: "READINGS", subjects: ["telemetry.>"] };

/** The settings of Frond's spool, and those of the stream of nats-server. */
const STORES = {
  defaults: { spool: "", jetstream: "", storage: "file" },
  always: { spool: "sync: always", jetstream: "sync_interval: always", storage: "file" },
  memory: { spool: "store: memory", jetstream: "", storage: "memory" },
};

/**
 * Starts the leaf, and returns a client of it and a client of the server that has the stream.
 * Frond's spool delivers to a stream at the hub. nats-server only stores in a stream of its own.
 * @param {Context} context
 * @param {(typeof STORES)[keyof typeof STORES]} store
 * @param {string} folder
 */
async function startLeaf({ start, side }, { spool, jetstream, storage }, folder) {
  const dir = `store_dir: ${JSON.stringify(folder)}`;
  if (side.name === "nats-server") {
    const leaf = await start(`jetstream { ${dir}\n${jetstream} }`);
    const client = await JetStreamClient.open(leaf.port);
    await client.api("STREAM.CREATE.READINGS", { ...STREAM, storage });
    return { leaf, client, stream: client };
  }
  const port = await freePort();
  // The hub's stream is in memory, so its folder stays empty.
  const hubDir = `store_dir: ${JSON.stringify(join(folder, "..", "hub"))}`;
  const listen = `leafnodes { listen: "127.0.0.1:${port}" }`;
  const hub = await start(`jetstream { ${hubDir} }\n${listen}`, natsSide());
  const stream = await JetStreamClient.open(hub.port);
  await stream.api("STREAM.CREATE.READINGS", { ...STREAM, storage: "memory" });
  const remote = `url: "nats-leaf://127.0.0.1:${port}", spool { subjects: "telemetry.>"\n${spool} }`;
  const leaf = await start(`server_name: leaf\n${dir}\nleafnodes { remotes: [{ ${remote} }] }`);
  return { leaf, client: await JetStreamClient.open(leaf.port), stream };
}

/** @type {Row} */
const cardRow = {
  name: CARD,
  metrics: {
    defaults: { label: `${CARD}: defaults`, unit: "MB/h", better: "lower", atLeast: 1 },
    always: { label: `${CARD}: sync always`, unit: "MB/h", better: "lower" },
    memory: { label: `${CARD}: in memory`, unit: "MB/h", better: "lower" },
  },
  idles: true,
  timeoutMs: 900_000,
  async run(context) {
    const [settle, sample] = context.quick ? [0, 1] : [SETTLE_SECONDS, SAMPLE_SECONDS];
    /** @type {(() => Promise<void> | void)[]} */
    const cleanUps = [];
    try {
      /** @type {Leaf[]} */
      const leaves = [];
      for (const [key, store] of Object.entries(STORES)) {
        const card = await mountLoopDevice();
        if (card instanceof Error) return context.skip(card.message);
        cleanUps.push(card.remove);
        const { leaf, client, stream } = await startLeaf(context, store, card.folder);
        cleanUps.push(leaf.stop, () => [client, stream].forEach(({ raw }) => raw.close()));
        leaves.push({ key, card, client, stream });
      }
      const clients = leaves.flatMap(({ client, stream }) => [client.raw, stream.raw]);
      /** @type {Promise<never>} */
      const lost = new Promise((_, reject) => clients.forEach((one) => one.guard(reject)));
      return await context.whileIdle(() =>
        Promise.race([measureCards(leaves, settle, sample), lost]),
      );
    } finally {
      for (const cleanUp of cleanUps.toReversed()) await cleanUp();
    }
  },
};

/**
 * @param {Leaf[]} leaves
 * @param {number} settle
 * @param {number} sample
 */
async function measureCards(leaves, settle, sample) {
  const frame = `PUB telemetry.pump17 ${READING.length}\r\n${READING}\r\n`;
  /** @param {number} seconds */
  const publishFor = async (seconds) => {
    const began = performance.now();
    for (let i = 1; i <= seconds; i++) {
      for (const { client } of leaves) client.raw.send(frame);
      await sleep(began + 1000 * i - performance.now());
    }
    return leaves.map(({ card }) => card.bytesWritten());
  };
  const [before, after] = [await publishFor(settle), await publishFor(sample)];
  const signal = AbortSignal.timeout(30_000);
  for (const { stream } of leaves) {
    const stored = async () => (await stream.api("STREAM.INFO.READINGS"))["state"].messages;
    while ((await stored()) < settle + sample) await sleep(100, null, { signal });
  }
  const hourly = (/** @type {number} */ i) =>
    ((Number(after[i]) - Number(before[i])) * 3600) / sample / 1e6;
  return Object.fromEntries(leaves.map(({ key }, i) => [key, hourly(i)]));
}

export const readingRows = [hubRow, cardRow];
