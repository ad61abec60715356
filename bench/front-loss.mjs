/**
 * Kills one of a fleet's two fronts, and measures how its devices move to the other. Each word is one round:
 *
 *     live      all devices send live readings
 *     return    all devices are returning with backlogs
 *     window    the same, with the duplicate window that docs/large-fleets.md advises
 *
 *     node bench/front-loss.mjs [--devices 10000] [--real 40] [WORD…]     three rounds of each by default
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { newestNode } from "../scripts/newest-node.mjs";
import { addDevices, createCluster, startCluster } from "./lib/generated-cluster.mjs";
import { generate } from "./lib/generator.mjs";
import { cell, machine } from "./lib/report.mjs";
import { frondSide, natsSide } from "./lib/servers.mjs";
import { summarize } from "./lib/statistics.mjs";
import { buildImitation, keptFolder } from "./rows/large-fleet.mjs";

const KINDS = ["live", "return", "window"];
const ROUND_TIMEOUT_MS = 1_800_000;
const FIGURES = {
  linksBefore: "Imitations at the lost front",
  allMoved: "Seconds until all have moved",
  imitatedMedian: "  the median imitation",
  realMedian: "  the median real device",
  imitatedLast: "  the last imitation",
  realLast: "  the last real device",
  allStored: "Seconds until all readings are stored",
  longestPing: "Seconds that a PING waited at most",
  frontMegabytes: "Peak MB of the remaining front",
  files: "Its open files at most",
  made: "Readings",
  lost: "  lost",
  twice: "  stored twice",
  realTwice: "  of those, from real devices",
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    devices: { type: "string", default: "10000" },
    real: { type: "string", default: "40" },
  },
});
const [devices, real] = [Number(values.devices), Number(values.real)];
const words = positionals.length > 0 ? positionals : [...KINDS, ...KINDS, ...KINDS];
if (!words.every((word) => KINDS.includes(word)))
  throw new Error(`a round is one of ${KINDS.join(", ")}`);
if (!(real > 0 && devices > real)) throw new Error("--real must be above 0, and below --devices");
/** A second for each 15 devices of a front, in whole minutes. */
const advisedSeconds = 60 * Math.max(2, Math.ceil(devices / 2 / 15 / 60));

const imitation = buildImitation();
if (imitation instanceof Error) throw imitation;
const side = frondSide(newestNode({ install: true }) ?? process.execPath, []);
const cluster = await createCluster(side, keptFolder(), true);
const { dir, fleet, leafPort } = cluster;

async function issueFleet() {
  const { stop } = await startCluster(cluster, join(dir, "issued"));
  // The first device creates the streams.
  await fleet("issue", "acme", "first");
  const names = await addDevices(cluster, "pump", devices - real);
  const realNames = await addDevices(cluster, "real", real);
  for (const stem of ["pump", "real"]) await fleet("issue", "acme", `--names=${stem}`);
  await stop();
  return { names, realNames };
}

/** Each round has new servers and devices, and a copy of the issued stores. @param {string} kind */
async function runRound(kind) {
  const stores = mkdtempSync(join(dir, "stores-"));
  cpSync(join(dir, "issued"), stores, { recursive: true });
  const { fronts, stop } = await startCluster(cluster, stores);
  try {
    const job = { ...issued, dir, leafPort, fronts, imitation, isLive: kind === "live" };
    const window = kind === "window" ? { duplicateSeconds: advisedSeconds } : {};
    return await generate(
      side.command,
      "real-fleet/front-loss",
      { ...job, ...window },
      ROUND_TIMEOUT_MS,
    );
  } finally {
    await stop();
    for (const folder of [stores, ...issued.realNames.map((name) => join(dir, name))])
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

console.log(`Frond ${side.version}; nats-server ${natsSide().version}; ${machine()}`);
console.log(
  `${devices} devices, of which ${real} are real; the advised window is ${advisedSeconds} s`,
);
const issued = await issueFleet();
/** @type {Map<string, Record<string, number>[]>} */
const results = new Map();
for (const kind of words) {
  try {
    const figures = await runRound(kind);
    results.set(kind, [...(results.get(kind) ?? []), figures]);
    console.log(`${kind}: ${JSON.stringify(figures)}`);
  } catch (error) {
    console.log(`${kind} has failed: ${String(error)}`);
    process.exitCode = 1;
  }
}
for (const [kind, rounds] of results) {
  console.log(`\n${kind}, median and range of ${rounds.length}:`);
  for (const [key, title] of Object.entries(FIGURES))
    console.log(`${title.padEnd(40)} ${cell(summarize(rounds.map((one) => Number(one[key]))))}`);
}
process.exit();
