/** Rows for a hub with running devices, all with the files of `frond fleet create` and `issue`. The sides differ only in the hub. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createFleet } from "../lib/generated-fleet.mjs";
import { mountLoopDevice } from "../lib/loop-device.mjs";
import { startServer } from "../lib/servers.mjs";

const THIS_BUILD = fileURLToPath(new URL("../..", import.meta.url));
const [QUICK, FEW, SMALL, STEADY, LARGE] = [4, 20, 100, 200, 1000];
const DISK_BYTES = 2 ** 32;
const SYNC_INTERVAL = /\bsync_interval: \w+/;

/** Each side's latest cost of a login in the small fleet, whose row runs first. @type {Map<string, number>} */
const smallLoginMs = new Map();

/**
 * @param {import("./row.mjs").Context} context @param {number} devices @param {string} dir
 * @param {{ folder: string, device: string }} [disk] With a disk of its own, the hub gets the steady load.
 * @param {boolean} [bothSync] A nats-server also syncs before it answers, as the generated Frond hub does.
 */
async function measure({ side, load, quick }, devices, dir, disk, bothSync = false) {
  const hubDir = join(disk?.folder ?? dir, "hub");
  const created = await createFleet(THIS_BUILD, dir, hubDir);
  const { port, leafPort, issue } = created;
  let { config } = created;
  if (bothSync && side.name === "nats-server") {
    if (!SYNC_INTERVAL.test(config)) throw new Error("the hub's file sets no sync_interval");
    config = config.replace(SYNC_INTERVAL, "sync_interval: always");
  }
  const hub = await startServer(side, config, { port, dir: hubDir });
  try {
    const names = await issue(devices);
    const job = { dir, names, leafPort, pid: hub.pid, isQuick: quick, device: disk?.device };
    if (disk === undefined) return await load("real-fleet/phases", job);
    return await load("real-fleet/steady", { ...job, countsOnlyWrites: bothSync });
  } finally {
    await hub.stop();
  }
}

/** @param {number} devices @returns {import("./row.mjs").Row} */
function realFleet(devices) {
  const name = `${devices.toLocaleString("en")} real devices`;
  /** @type {(label: string, unit: string, target?: object) => import("./row.mjs").Metric} */
  const cost = (label, unit, target) => ({
    label: `${name}: ${label}`,
    unit,
    better: "lower",
    // Only the large fleet has these targets. The small one is the baseline for a login's cost.
    ...(devices === LARGE && target),
  });
  return {
    name,
    timeoutMs: 900_000,
    // Two large fleets at once would saturate the generators' core, and their dials would time out.
    usesAllCores: devices === LARGE,
    metrics: {
      // The keepalive PINGs of the other devices add a fraction of a byte.
      otherBytes: { ...cost("bytes to each other device for a reconnect", "B"), below: 1 },
      loginMs: cost("hub's CPU for a reconnect", "ms", { atLeast: 1 }),
      ...(devices === LARGE && {
        loginGrowth: cost("that CPU against 100 devices", "%", { below: 200 }),
      }),
      readingMicros: cost("hub's CPU for a live reading", "us", { atLeast: 1 }),
      returnMs: cost("all return with 300 readings", "ms"),
      returnCpuMs: cost("hub's CPU for the return", "ms", { atLeast: 1 }),
      peakMegabytes: cost("hub's peak memory", "MB", { atLeast: 5 }),
    },
    run: async (context) => {
      if (context.quick && devices === LARGE)
        return context.skip("the small fleet runs the same code");
      const dir = mkdtempSync(join(tmpdir(), "frond-bench-devices-"));
      try {
        const result = await measure(context, context.quick ? QUICK : devices, dir);
        const loginMs = Number(result["loginMs"]);
        if (devices === SMALL) smallLoginMs.set(context.side.name, loginMs);
        return {
          ...result,
          loginGrowth: (100 * loginMs) / Number(smallLoginMs.get(context.side.name)),
        };
      } finally {
        rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
      }
    },
  };
}

/** @param {import("./row.mjs").Context} context @param {number} devices */
async function measureOnDisk(context, devices, bothSync = false) {
  const disk = await mountLoopDevice(DISK_BYTES);
  if (disk instanceof Error) return context.skip(disk.message);
  const dir = mkdtempSync(join(tmpdir(), "frond-bench-devices-"));
  try {
    return await measure(context, context.quick ? QUICK : devices, dir, disk, bothSync);
  } finally {
    disk.remove();
    rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
  }
}

const RUNNING = `running hub, ${STEADY} devices`;

/** @type {import("./row.mjs").Row} */
const runningCost = {
  name: RUNNING,
  sharesCore: true,
  timeoutMs: 900_000,
  metrics: {
    cpuMicros: { label: `${RUNNING}: CPU for a reading`, unit: "us", better: "lower", atLeast: 1 },
    bytes: { label: `${RUNNING}: written for a reading`, unit: "B", better: "lower", below: 800 },
    writes: { label: `${RUNNING}: disk writes a second`, unit: "writes", better: "lower" },
  },
  run: (context) => measureOnDisk(context, STEADY),
};

const SYNCING = `both hubs sync, ${FEW} devices`;

/** @type {import("./row.mjs").Row} */
const syncingCost = {
  name: SYNCING,
  sidesTogether: true,
  metrics: {
    bytes: { label: `${SYNCING}: written for a reading`, unit: "B", better: "lower", atLeast: 1 },
  },
  run: (context) => measureOnDisk(context, FEW, true),
};

export const realFleetRows = [realFleet(SMALL), realFleet(LARGE), runningCost, syncingCost];
