/**
 * Finds the memory limit at which a device stops evicting its own code: `node bench/device-limit.mjs [MiB…]`.
 * It needs `npm run package`, root, and the memory controller of cgroup v1.
 *
 * Each run starts the executable as a new generated device, in a new cgroup below this process's own, and publishes
 * a burst of readings. It ends when the hub has stored them all. The result is the kernel's count of evicted pages
 * that the device has read again since its start.
 */
import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePort, frondSide, startServer } from "./lib/servers.mjs";
import { exactly } from "./load/blocks.mjs";
import { openClient } from "./load/raw-client.mjs";

const [READINGS, RUNS, TIMEOUT_MS, MIB] = [100_000, 3, 300_000, 2 ** 20];
const limits =
  process.argv.length > 2 ? process.argv.slice(2).map(Number) : [128, 120, 112, 104, 96, 80];
const repoPath = (/** @type {string} */ path) =>
  fileURLToPath(new URL(`../${path}`, import.meta.url));
const text = (/** @type {string} */ path) => readFileSync(path, "utf8");

const [, own] = /^\d+:memory:(.*)/m.exec(text("/proc/self/cgroup")) ?? [];
if (own === undefined) throw new Error("this machine has no memory controller of cgroup v1");
const cgroup = `/sys/fs/cgroup/memory${own}/frond-device-${process.pid}`;
const pageBytes = Number(execFileSync("getconf", ["PAGESIZE"]));

const dir = mkdtempSync(join(tmpdir(), "frond-bench-limit-"));
process.on("exit", () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
// A page counts for the cgroup that reads it first, so no other process may use the device's executable.
const executable = join(dir, "frond-server");
copyFileSync(repoPath(`build/linux-${process.arch}/frond-server`), executable);
const variables =
  text(repoPath("examples/deploy/frond.service")).match(/(?<=^Environment=)\S+/gm) ?? [];
const frond = frondSide(process.execPath, []);
const limited = {
  ...frond,
  command: "sh",
  args: ["-c", 'echo $$ >"$0/cgroup.procs" && exec env "$@"', cgroup, ...variables, executable],
};

const [port, monitorPort, devicePort] = [await freePort(), await freePort(), await freePort()];

/** @param {...string} args */
function fleet(...args) {
  const env = { HOME: dir, XDG_CONFIG_HOME: dir, NATS_TIMEOUT: "60s" };
  execFileSync(process.execPath, [repoPath("dist/bin/frond.js"), "fleet", ...args], {
    cwd: dir,
    env,
    stdio: "pipe",
  });
}

/** Installs an archive, and starts its server. @param {import("./lib/servers.mjs").Side} side @param {string} archive @param {number} clientPort */
function startArchive(side, archive, clientPort) {
  const folder = join(dir, String(clientPort));
  fleet("install", `acme/${archive}.tar`, `--dir=${folder}`);
  const config = text(join(folder, "server.conf")).replaceAll("0.0.0.0", "127.0.0.1");
  return startServer(side, config, { port: clientPort, dir: folder });
}

/** @param {string} path @returns {Promise<any>} */
const askHub = async (path) => (await fetch(`http://127.0.0.1:${monitorPort}/${path}`)).json();

async function stored() {
  /** @type {{ account_details: { stream_detail?: { name: string, state: { last_seq: number } }[] }[] }} */
  const { account_details: accounts } = await askHub("jsz?accounts=1&streams=1");
  const streams = accounts.flatMap((account) => account.stream_detail ?? []);
  return streams.find(({ name }) => name === "READINGS")?.state.last_seq ?? 0;
}

/** @param {string} what @param {() => Promise<boolean>} isDone */
async function until(what, isDone) {
  for (const end = Date.now() + TIMEOUT_MS; !(await isDone()); await sleep(250))
    if (Date.now() > end) throw new Error(`still waiting for ${what}`);
}

async function sendReadings() {
  await until("the link", async () => (await askHub("leafz")).leafnodes > 0);
  const goal = (await stored()) + READINGS;
  const sensor = await openClient(devicePort);
  sensor.answersPings = true;
  for (const block of exactly("tank", READINGS)) await sensor.exchange(block);
  sensor.close();
  await until("the readings", async () => (await stored()) >= goal);
}

/** Returns the MiB that the device has read again, and its peak with the page cache. @param {string} name @param {number} limit */
async function measure(name, limit) {
  fleet("issue", "acme", name);
  execFileSync("dd", [
    `of=${executable}`,
    "oflag=nocache",
    "conv=notrunc,fdatasync",
    "count=0",
    "status=none",
  ]);
  mkdirSync(cgroup);
  let device;
  try {
    writeFileSync(`${cgroup}/memory.limit_in_bytes`, String(limit * MIB));
    writeFileSync(`${cgroup}/memory.swappiness`, "0");
    device = await startArchive(limited, `devices/${name}`, devicePort);
    await sendReadings();
    const [, pages] = /^workingset_refault_file (\d+)/m.exec(text(`${cgroup}/memory.stat`)) ?? [];
    const peak = Number(text(`${cgroup}/memory.max_usage_in_bytes`));
    return { again: (Number(pages) * pageBytes) / MIB, peak: peak / MIB };
  } finally {
    await device?.stop();
    await until("the device's end", async () => text(`${cgroup}/cgroup.procs`) === "");
    rmdirSync(cgroup);
  }
}

const ports = {
  port,
  "monitor-port": monitorPort,
  "leaf-port": await freePort(),
  "device-port": devicePort,
  "device-mqtt-port": await freePort(),
  "device-monitor-port": await freePort(),
};
fleet(
  "create",
  "acme",
  "--hub=localhost",
  ...Object.entries(ports).map(([flag, value]) => `--${flag}=${value}`),
);
const hub = await startArchive(frond, "hubs/localhost", port);
let devices = 0;
for (const limit of limits)
  for (let run = 0; run < RUNS; run++) {
    const { again, peak } = await measure(`pump-${++devices}`, limit);
    console.log(
      `limit ${limit} MiB: read ${again.toFixed(1)} MiB again, peak ${peak.toFixed(0)} MiB`,
    );
  }
await hub.stop();
