/** Rows for the return of imitated devices to a `nats-server` cluster, through two fronts or directly. */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { addDevices, createCluster, startCluster } from "../lib/generated-cluster.mjs";
import { imitatedRow, keptFolder } from "./large-fleet.mjs";

/**
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {Awaited<ReturnType<typeof issueFleet>>} Fleet
 */

const [QUICK, SMALL, LARGE] = [4, 1000, 10_000];

/** @param {import("../lib/servers.mjs").Side} side @param {number} devices @param {boolean} hasFronts */
async function issueFleet(side, devices, hasFronts) {
  const cluster = await createCluster(side, keptFolder(), hasFronts);
  const running = await startCluster(cluster, join(cluster.dir, "issued"));
  try {
    // The first device creates the streams.
    await cluster.fleet("issue", "acme", "first");
    const names = await addDevices(cluster, "pump", devices);
    await cluster.fleet("issue", "acme", "--names=pump");
    return { cluster, names };
  } finally {
    await running.stop();
  }
}

/** Each fleet is issued once, and each round starts from a copy of its stores. @type {Map<string, Fleet>} */
const fleets = new Map();

/** @param {Context} context @param {string} imitation @param {number} size @param {boolean} hasFronts */
async function measure({ side, load, quick }, imitation, size, hasFronts) {
  const devices = quick ? QUICK : size;
  const key = `${side.name} ${size} ${hasFronts}`;
  const fleet = fleets.get(key) ?? (await issueFleet(side, devices, hasFronts));
  fleets.set(key, fleet);
  const { cluster, names } = fleet;
  const { dir, port, leafPort } = cluster;
  const stores = mkdtempSync(join(dir, "stores-"));
  cpSync(join(dir, "issued"), stores, { recursive: true });
  const { members, fronts, stop } = await startCluster(cluster, stores);
  try {
    const job = { dir, names, port, leafPort, members, fronts, imitation, isQuick: quick };
    return await load("real-fleet/cluster-return", job);
  } finally {
    await stop();
    rmSync(stores, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Five servers and the devices need all cores. @type {(...args: Parameters<typeof imitatedRow>) => import("./row.mjs").Row} */
const clusterRow = (...args) => ({ ...imitatedRow(...args), ownsCore: false, usesAllCores: true });

export const frontRows = [
  clusterRow(
    "10,000 devices behind fronts",
    {
      returnMs: ["all return with 300 readings", "ms"],
      membersMs: ["members' CPU", "ms"],
      membersMegabytes: ["members' peak memory", "MB"],
      frontsMs: ["fronts' CPU", "ms"],
      frontMegabytes: ["a front's peak memory", "MB", { below: 700 }],
      repeatedPercent: ["readings sent again", "%", { below: 1 }],
      refused: ["refused batches", "batches", { below: 1 }],
      slowestAckMs: ["slowest acknowledgement", "ms"],
    },
    (context, imitation) => measure(context, imitation, LARGE, true),
  ),
  clusterRow(
    "1,000 devices with and without fronts",
    {
      returnMs: ["return with fronts", "ms"],
      membersMs: ["members' CPU with fronts", "ms"],
      membersMegabytes: ["members' peak memory with fronts", "MB"],
      frontsMs: ["fronts' CPU", "ms"],
      frontMegabytes: ["a front's peak memory", "MB"],
      repeatedPercent: ["readings sent again with fronts", "%", { below: 1 }],
      aloneReturnMs: ["return without fronts", "ms"],
      aloneMs: ["members' CPU without fronts", "ms"],
      aloneMegabytes: ["members' peak memory without fronts", "MB"],
      aloneRepeatedPercent: ["readings sent again without fronts", "%"],
      percent: ["members' CPU with fronts against without", "%", { below: 50 }],
    },
    async (context, imitation) => {
      const behind = await measure(context, imitation, SMALL, true);
      const alone = await measure(context, imitation, SMALL, false);
      return {
        ...behind,
        aloneReturnMs: Number(alone["returnMs"]),
        aloneMs: Number(alone["membersMs"]),
        aloneMegabytes: Number(alone["membersMegabytes"]),
        aloneRepeatedPercent: Number(alone["repeatedPercent"]),
        percent: (100 * Number(behind["membersMs"])) / Number(alone["membersMs"]),
      };
    },
  ),
];
