/** Rows for a hub that holds many readings: memory, disk space, a start after a kill, and synced ingest. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { bytesRead, memory } from "../lib/processes.mjs";
import { withStore, work } from "./jetstream.mjs";
import { rate } from "./row.mjs";

const READINGS = 5_000_000;
const SYNCED_READINGS = 20_000;
const MB = 1e6;
const JOB = { work: "readings", storage: "file", payloadBytes: 90 };
const FULL = "Full hub, 5 million readings";
const SYNCED = "Full hub, synced ingest";

/** @param {string} folder */
function sizeOf(folder) {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((name) => statSync(join(folder, name)).size)
    .reduce((sum, size) => sum + size, 0);
}

/** @type {import("./row.mjs").Row} */
const full = {
  name: FULL,
  timeoutMs: 300_000,
  metrics: {
    peak: { label: `${FULL}: peak memory`, unit: "MB", better: "lower", below: 250 },
    disk: { label: `${FULL}: disk space`, unit: "MB", better: "lower" },
    start: { label: `${FULL}: start after kill -9`, unit: "ms", better: "lower" },
    read: { label: `${FULL}: read at that start`, unit: "MB", better: "lower", below: 300 },
    resident: {
      label: `${FULL}: memory after that start`,
      unit: "MB",
      better: "lower",
      below: 250,
    },
  },
  run: (context) =>
    withStore(context, async (start, folder) => {
      /** @param {{ port: number }} server */
      const count = async ({ port }) =>
        (await context.load("jetstream/count", { port }))["messages"];
      const filled = await start();
      await work(context, filled, { ...JOB, messages: READINGS, warmUp: false });
      const stored = await count(filled);
      const peak = memory(filled.pid).peakBytes / MB;
      process.kill(filled.pid, "SIGKILL");
      await filled.stop();
      const disk = sizeOf(folder) / MB;
      const hub = await start();
      if ((await count(hub)) !== stored) throw new Error("readings were lost");
      const resident = memory(hub.pid).residentBytes / MB;
      return { peak, disk, start: hub.msToInfo, read: bytesRead(hub.pid) / MB, resident };
    }),
};

/** Each of a hundred devices has one reading in flight. @type {import("./row.mjs").Row} */
const synced = {
  name: SYNCED,
  timeoutMs: 300_000,
  metrics: rate(SYNCED),
  run: (context) =>
    withStore(
      context,
      async (start) =>
        work(context, await start(), { ...JOB, messages: SYNCED_READINGS, window: 100 }),
      "sync_interval: always",
    ),
};

export const fullHubRows = [full, synced];
