/** Runs the files of a generated fleet with three `nats-server` members, and perhaps two fronts, on loopback addresses. */
import { cpSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fleetCommand } from "./generated-fleet.mjs";
import { cpuSeconds } from "./processes.mjs";
import { freePort, natsSide, startServer } from "./servers.mjs";

/**
 * @typedef {import("./servers.mjs").Side} Side
 * @typedef {Awaited<ReturnType<typeof createCluster>>} Cluster
 * @typedef {{ host: string, pid: number, stop: () => Promise<void> }} Machine
 * @typedef {{ members: Machine[], fronts: Machine[], stop: () => Promise<unknown> }} Running
 */

const MEMBERS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
const FRONTS = ["127.0.0.4", "127.0.0.5"];
const STORE_DIR = /\bstore_dir: "[^"]*"/;
/** `frond.service` sets this. */
const UNIT_ENVIRONMENT = { MALLOC_ARENA_MAX: "1" };
/** Servers are calm when they use less than this share of a core together. */
const CALM = 0.25;

/** @param {Side} side @param {string} dir the office's folder @param {boolean} hasFronts */
export async function createCluster(side, dir, hasFronts) {
  const fleet = fleetCommand(side.root, dir);
  const fronts = hasFronts ? FRONTS : [];
  const [port, leafPort, monitorPort] = [await freePort(), await freePort(), await freePort()];
  const ports = { port, "leaf-port": leafPort, "monitor-port": monitorPort };
  const flags = Object.entries({ ...ports, "cluster-port": await freePort(), alias: "localhost" });
  const machines = ["--hub", ...MEMBERS, ...(hasFronts ? ["--front", ...fronts] : [])];
  await fleet("create", "acme", ...flags.map(([flag, value]) => `--${flag}=${value}`), ...machines);
  for (const host of [...MEMBERS, ...fronts])
    await fleet("install", `acme/hubs/${host}.tar`, `--dir=${join(dir, host)}`);
  return { side, dir, fleet, fronts, port, leafPort, monitorPort };
}

/**
 * Starts all machines in copies of their folders, and waits until they are healthy and calm.
 * @param {Cluster} cluster @param {string} stores a folder for their stores, which outlast them
 * @returns {Promise<Running>}
 */
export async function startCluster({ side, dir, fronts, port, monitorPort }, stores) {
  /** @type {Machine[]} */
  const all = [];
  const stop = () => Promise.all(all.map((machine) => machine.stop()));
  try {
    for (const host of [...MEMBERS, ...fronts]) {
      const copy = mkdtempSync(join(dir, "machine-"));
      cpSync(join(dir, host), copy, { recursive: true });
      const config = readFileSync(join(copy, "server.conf"), "utf8");
      const moved = config.replace(STORE_DIR, `store_dir: ${JSON.stringify(join(stores, host))}`);
      const kind = fronts.includes(host) ? { ...side, env: UNIT_ENVIRONMENT } : natsSide();
      all.push({ host, ...(await startServer(kind, moved, { host, port, dir: copy })) });
    }
    for (const { host } of all)
      await until(
        `${host} is healthy`,
        120,
        async () => (await fetch(`http://${host}:${monitorPort}/healthz`)).ok,
      );
    await calm(all);
    return { members: all.slice(0, MEMBERS.length), fronts: all.slice(MEMBERS.length), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** @param {string} what @param {number} seconds @param {() => Promise<boolean>} isDone */
export async function until(what, seconds, isDone) {
  const deadline = performance.now() + 1000 * seconds;
  while (!(await isDone())) {
    if (performance.now() > deadline) throw new Error(`waited ${seconds} s in vain until ${what}`);
    await sleep(250);
  }
}

/** @param {{ pid: number }[]} machines */
export const cpuSecondsOf = (machines) =>
  machines.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0);

/** Waits for a second in which the machines have little to do, but at most `seconds`. @param {{ pid: number }[]} machines */
export async function calm(machines, seconds = 60) {
  for (
    let left = seconds, before = -Infinity;
    left > 0 && cpuSecondsOf(machines) - before > CALM;
    left--
  ) {
    before = cpuSecondsOf(machines);
    await sleep(1000);
  }
}

/**
 * Adds devices whose consumers have one replica, as they have in every fleet above 1,000 devices.
 * @param {Cluster} cluster @param {string} stem @param {number} count
 * @returns {Promise<string[]>} their names, which are also in the file `stem`
 */
export async function addDevices({ dir, fleet }, stem, count) {
  const names = Array.from({ length: count }, (_, i) => `${stem}-${i}`);
  writeFileSync(join(dir, stem), names.join("\n"));
  await fleet("--context=acme", "add", `--names=${stem}`, "--replicas=1");
  return names;
}
