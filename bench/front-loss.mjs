/**
 * Kills one of a fleet's two fronts, and measures how its devices move to the other. Each word is one round:
 *
 *     live      all devices send live readings
 *     return    all devices are returning with 300 readings
 *     long      the same with 1,500, which keeps the remaining front's logins slowed
 *
 *     node bench/front-loss.mjs [--devices 10000] [--real 40] [--window SECONDS] [WORD…]
 *
 * `--window` replaces the duplicate window of READINGS. The default is three rounds of `live` and `return`.
 */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { addDevices, createCluster, startCluster } from "./lib/generated-cluster.mjs";
import { generate } from "./lib/generator.mjs";
import { cell, machine } from "./lib/report.mjs";
import { frondSide, natsSide } from "./lib/servers.mjs";
import { summarize } from "./lib/statistics.mjs";
import { buildImitation, keptFolder } from "./rows/large-fleet.mjs";

const ROUND_TIMEOUT_MS = 3_600_000;
const FIGURES = {
  linksBefore: "Imitations at the lost front",
  allMoved: "Seconds until all have moved",
  imitatedMedian: "  the median imitation",
  realMedian: "  the median real device",
  imitatedLast: "  the last imitation",
  linkedLast: "  the last one from the lost front",
  realLast: "  the last real device",
  allStored: "Seconds until all readings are stored",
  longestPing: "Seconds that a PING waited at most",
  frontMegabytes: "Peak MB of the remaining front",
  memberMegabytes: "Peak MB of the largest member",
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
    window: { type: "string" },
  },
});
const [devices, real] = [Number(values.devices), Number(values.real)];
if (!(real > 0 && devices > real)) throw new Error("--real must be above 0, and below --devices");
const duplicateSeconds = values.window === undefined ? undefined : Number(values.window);
/** @type {Record<string, object>} */
const kinds = {
  live: { backlog: 1, lossAt: 1, isLive: true },
  return: { backlog: 300, lossAt: 1 / 3 },
  long: { backlog: 1500, lossAt: 0.1 },
};
const words = positionals.length > 0 ? positionals : [1, 2, 3].flatMap(() => ["live", "return"]);
if (!words.every((word) => Object.hasOwn(kinds, word)))
  throw new Error(`a round is one of ${Object.keys(kinds).join(", ")}`);

const imitation = buildImitation();
if (imitation instanceof Error) throw imitation;
const side = frondSide(process.execPath, []);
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
  const { members, fronts, stop } = await startCluster(cluster, stores);
  try {
    const job = {
      ...issued,
      ...kinds[kind],
      dir,
      leafPort,
      members,
      fronts,
      imitation,
      duplicateSeconds,
    };
    return await generate(side.command, "real-fleet/front-loss", job, ROUND_TIMEOUT_MS);
  } finally {
    await stop();
    for (const folder of [stores, ...issued.realNames.map((name) => join(dir, name))])
      rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

console.log(`Frond ${side.version}; nats-server ${natsSide().version}; ${machine()}`);
console.log(`${devices} devices, of which ${real} are real`);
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
