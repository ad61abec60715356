/**
 * Rows for a hub with thousands of isolated devices, each with a login and a spool. nats-server has
 * no spools, so it takes part only in the reconnect.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../lib/servers.mjs";

/** @typedef {import("./row.mjs").Row} Row */

/** With the default `sync`, the fsync of the first commands would fall into the idle sample and other rows. */
const TEMPLATE = 'spools: [{ user: "*", subjects: ["commands.{{name()}}.>"], sync: "5s" }]';
const QUICK_DEVICES = 20;

/**
 * @param {import("./row.mjs").Context} context
 * @param {number} devices
 * @param {string} dir
 */
async function measure({ start, load, side, quick }, devices, dir) {
  const hasSpools = side.name !== "nats-server";
  const leafPort = await freePort();
  const users = Array.from({ length: devices }, (_, i) => `{ user: d${i}, password: p }`);
  const config = `server_name: hub
    store_dir: ${JSON.stringify(dir)}
    leafnodes {
      listen: "127.0.0.1:${leafPort}", compression: off, isolate: true
      authorization { timeout: 60, users: [${users.join("\n")}] }
      ${hasSpools ? TEMPLATE : ""}
    }`;
  const job = { leafPort, devices, hasSpools, isQuick: quick };
  let first = {};
  if (hasSpools) {
    const [empty, hub] = [await start(""), await start(config)];
    const ports = { clientPort: hub.port, emptyPort: empty.port };
    first = await load("fleet", { ...job, ...ports, pid: hub.pid, step: "first" });
    await Promise.all([empty.stop(), hub.stop()]);
  }
  const hub = await start(config);
  const again = await load("fleet", { ...job, clientPort: hub.port, pid: hub.pid, step: "again" });
  await hub.stop();
  return { ...first, ...again, ...(hasSpools && { restartMs: hub.msToInfo }) };
}

/**
 * @param {number} devices
 * @returns {Row}
 */
function fleet(devices) {
  const name = `fleet of ${devices.toLocaleString("en")}`;
  /** @type {(label: string, unit: string, below?: number) => import("./row.mjs").Metric} */
  const cost = (label, unit, below) => ({
    label: `${name}: ${label}`,
    unit,
    better: "lower",
    // With fewer devices, the heap's steps of growth dominate the memory for each.
    ...(below !== undefined && devices >= 10_000 && { below }),
  });
  return {
    name,
    idles: true,
    // nats-server needs more than 100 s for the reconnect of 10,000.
    frondOnly: devices >= 10_000,
    timeoutMs: 1_200_000,
    metrics: {
      idlePercent: cost("idle CPU", "%", 2),
      awayPercent: cost("idle CPU, all away", "%", 2),
      kilobytesEach: cost("memory for each device", "KB", 60),
      trafficPercent: {
        label: `${name}: traffic vs. an empty hub`,
        unit: "%",
        better: "higher",
        above: 90,
      },
      restartMs: cost("restart with backlogs", "ms", 5000),
      reconnectMs: cost("all reconnect", "ms"),
    },
    run: async (context) => {
      const dir = mkdtempSync(join(tmpdir(), "frond-bench-fleet-"));
      try {
        return await measure(context, context.quick ? QUICK_DEVICES : devices, dir);
      } finally {
        rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
      }
    },
  };
}

export const fleetRows = [fleet(10_000), fleet(1000)];
