/** Rows for the return of more devices than one machine can run. The devices are the imitations of `load/imitation`. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createFleet } from "../lib/generated-fleet.mjs";
import { startServer } from "../lib/servers.mjs";

/**
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {import("../lib/servers.mjs").Side} Side
 * @typedef {Awaited<ReturnType<typeof issueFleet>>} Fleet
 */

const SOURCE = fileURLToPath(new URL("../load/imitation", import.meta.url));
const [QUICK, SMALL, LARGE] = [4, 100, 10_000];
const STORE_DIR = /\bstore_dir: "[^"]*"/;

/** A folder that lasts for all rounds. */
export function keptFolder() {
  const dir = mkdtempSync(join(tmpdir(), "frond-bench-return-"));
  process.on("exit", () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
  return dir;
}

/** The imitation's executable, or why it cannot run here. @type {string | Error | undefined} */
let imitation;

export function buildImitation() {
  if (process.platform !== "linux") return new Error("the imitation needs Linux");
  const program = join(keptFolder(), "imitation");
  const words = ["build", "-o", program, ...readdirSync(SOURCE)];
  const built = spawnSync("go", words, { cwd: SOURCE, encoding: "utf8" });
  if (built.error !== undefined) return new Error("the imitation needs Go");
  if (built.status !== 0) throw new Error(`go build failed: ${built.stderr}`);
  return program;
}

/**
 * Starts a hub in a copy of the installed folder. Its store is elsewhere, and outlasts it.
 * @param {Side} side @param {{ dir: string, config: string, port: number }} fleet @param {string} store
 */
function startHub(side, { dir, config, port }, store) {
  if (!STORE_DIR.test(config)) throw new Error("the hub's file sets no store_dir");
  const hubDir = mkdtempSync(join(dir, "hub-"));
  cpSync(join(dir, "hub"), hubDir, { recursive: true });
  const moved = config.replace(STORE_DIR, `store_dir: ${JSON.stringify(store)}`);
  return startServer(side, moved, { port, dir: hubDir });
}

/** @param {Side} side @param {number} devices */
async function issueFleet(side, devices) {
  const dir = keptFolder();
  const { issue, ...created } = await createFleet(side.root, dir, join(dir, "hub"));
  const hub = await startHub(side, { ...created, dir }, join(dir, "issued"));
  try {
    return { ...created, dir, names: await issue(devices) };
  } finally {
    await hub.stop();
  }
}

/** Each side issues a fleet once, and each round starts from a copy of its store. @type {Map<string, Fleet>} */
const fleets = new Map();

/** @param {Context} context @param {number} devices @param {{ isReal?: boolean, settles?: boolean }} kind */
async function measure({ side, load, quick }, devices, kind) {
  const key = `${side.name} ${devices}`;
  const fleet = fleets.get(key) ?? (await issueFleet(side, quick ? QUICK : devices));
  fleets.set(key, fleet);
  const { dir, names, leafPort, monitorPort } = fleet;
  const store = mkdtempSync(join(dir, "store-"));
  cpSync(join(dir, "issued"), store, { recursive: true });
  const hub = await startHub(side, fleet, store);
  try {
    const job = { dir, names, leafPort, monitorPort, pid: hub.pid, isQuick: quick, imitation };
    return await load("real-fleet/return", { ...job, ...kind });
  } finally {
    await hub.stop();
    // Real devices keep their state in folders with their names.
    for (const folder of [store, ...(kind.isReal ? names.map((name) => join(dir, name)) : [])])
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

/**
 * @param {string} name
 * @param {Record<string, [label: string, unit: string, target?: object]>} costs
 * @param {(context: Context, imitation: string) => Promise<Record<string, number>>} run
 * @returns {import("./row.mjs").Row}
 */
export function imitatedRow(name, costs, run) {
  const metrics = Object.entries(costs).map(([key, [label, unit, target]]) => [
    key,
    { label: `${name}: ${label}`, unit, better: "lower", ...target },
  ]);
  return {
    name,
    frondOnly: true,
    ownsCore: true,
    timeoutMs: 1_200_000,
    metrics: Object.fromEntries(metrics),
    run: async (context) => {
      imitation ??= buildImitation();
      return imitation instanceof Error ? context.skip(imitation.message) : run(context, imitation);
    },
  };
}

export const largeFleetRows = [
  imitatedRow(
    "10,000 imitated devices",
    {
      returnMs: ["all return with 300 readings", "ms", { below: 120_000 }],
      cpuMs: ["hub's CPU for the return", "ms"],
      peakMegabytes: ["hub's peak memory", "MB"],
      laterMegabytes: ["hub's memory a minute later", "MB"],
      refused: ["refused batches", "batches", { below: 1 }],
    },
    (context) => measure(context, LARGE, { settles: true }),
  ),
  imitatedRow(
    "imitated and real devices",
    {
      imitatedMs: ["hub's CPU for the return of 100 imitations", "ms"],
      realMs: ["hub's CPU for the return of 100 real ones", "ms"],
      percent: ["hub's CPU for 100 imitations against real ones", "%"],
    },
    async (context) => {
      const imitatedMs = Number((await measure(context, SMALL, {}))["cpuMs"]);
      const realMs = Number((await measure(context, SMALL, { isReal: true }))["cpuMs"]);
      return { imitatedMs, realMs, percent: (100 * imitatedMs) / realMs };
    },
  ),
];
