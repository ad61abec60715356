/** Takes a fleet through a return with backlogs, live readings and reconnects, and measures its hub. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, credsAuthenticator } from "@nats-io/transport-node";
import { exactCpuSeconds, memory } from "../../lib/processes.mjs";

/**
 * @typedef {{ dir: string, names: string[], leafPort: number, pid: number, isQuick: boolean }} Job
 * @typedef {import("node:child_process").ChildProcess} Child
 */

/** The `movers` are the devices that reconnect. They have a process of their own. Times are in ms. */
const FULL = {
  processes: 3,
  movers: 50,
  roundTrip: 120,
  backlog: 300,
  second: 1000,
  warmUpReadings: 5,
  readings: 60,
  reconnects: 2,
};
const QUICK = {
  processes: 1,
  movers: 2,
  roundTrip: 0,
  backlog: 3,
  second: 10,
  warmUpReadings: 1,
  readings: 1,
  reconnects: 1,
};
const LOGINS_A_SECOND = 20;

/**
 * Runs a step in these processes, and returns the sum of their answers.
 * @param {Child[]} children @param {keyof import("./devices.mjs").Steps} name @param {unknown} [argument]
 */
export async function step(children, name, argument) {
  for (const child of children) child.send([name, argument]);
  const answers = await Promise.all(children.map((child) => once(child, "message")));
  return answers.reduce((sum, [answer]) => sum + Number(answer), 0);
}

/** @param {Omit<Job, "pid" | "isQuick">} job @param {Pick<typeof FULL, "processes" | "movers" | "roundTrip">} shape */
export function startDevices(job, { processes, movers, roundTrip }) {
  const others = Array.from({ length: processes }, (_, n) =>
    job.names.slice(movers).filter((_name, i) => i % processes === n),
  );
  return Promise.all(
    [job.names.slice(0, movers), ...others].map(async (names) => {
      const child = fork(new URL("devices.mjs", import.meta.url));
      child.once("exit", (code) => {
        throw new Error(`a process of devices ended with code ${code}`);
      });
      await step([child], "start", { ...job, names, roundTrip });
      return child;
    }),
  );
}

/** Logs in as the office, at the given server or at one of its context. @param {string} dir @param {string} [server] */
export function connectOffice(dir, server) {
  const { url, creds, ca } = JSON.parse(readFileSync(join(dir, "nats/context/acme.json"), "utf8"));
  const authenticator = credsAuthenticator(readFileSync(creds));
  const servers = server ?? url.split(",");
  return connect({ servers, authenticator, tls: { caFile: ca }, ignoreClusterUpdates: true });
}

/** @param {Pick<Job, "dir">} job @param {string} stream */
export async function streamState({ dir }, stream, filter = ">") {
  const office = await connectOffice(dir);
  const body = JSON.stringify({ subjects_filter: filter });
  const info = await office.request(`$JS.API.STREAM.INFO.${stream}`, body, { timeout: 60_000 });
  await office.close();
  return JSON.parse(info.string()).state;
}

/** Fails unless the hub's stream has each reading exactly once. @param {Job} job @param {number} each */
async function checkReadings(job, each) {
  const { subjects } = await streamState(job, "READINGS");
  for (const name of job.names) {
    const count = subjects[`telemetry.${name}.tank.level`];
    if (count !== each) throw new Error(`the hub has ${count} of ${each} readings of ${name}`);
  }
}

/** @param {Job} job */
export async function run(job) {
  const shape = job.isQuick ? QUICK : FULL;
  const { second, movers, readings, reconnects } = shape;
  const all = await startDevices(job, shape);
  const [moving, others] = [all.slice(0, 1), all.slice(1)];
  /** The elapsed time and the hub's CPU time, in ms. @param {() => Promise<unknown>} work */
  const timed = async (work) => {
    const [began, cpu] = [performance.now(), exactCpuSeconds(job.pid)];
    await work();
    return { ms: performance.now() - began, cpuMs: 1000 * (exactCpuSeconds(job.pid) - cpu) };
  };
  const read = async (/** @type {number} */ count) => {
    for (let i = 0; i < count; i++) await step(all, "read", second);
    await step(all, "drain");
  };
  const reconnect = async (/** @type {Child[]} */ children) => {
    const ms = (movers * second) / LOGINS_A_SECOND;
    const count = Math.ceil(movers / children.length);
    for (let i = 0; i < reconnects; i++) await step(children, "reconnect", { ms, count });
    // The status and the first PING follow the login.
    await sleep(2 * second);
  };
  // Readings and reconnects each run twice, and the first time is the warm-up.
  await read(shape.warmUpReadings);
  await step(all, "leave", shape.backlog);
  await sleep(second);
  const back = await timed(() => step(all, "comeBack", 0).then(() => step(all, "drain")));
  // Other devices do the warm-up, because a device that reconnects too often omits its status.
  await reconnect(others);
  const statusCount = async () => Number((await streamState(job, "FLEET_STATUS")).last_seq);
  const before = { statuses: await statusCount(), bytes: await step(others, "bytesDown") };
  const logins = await timed(() => reconnect(moving));
  const bytes = (await step(others, "bytesDown")) - before.bytes;
  const statuses = (await statusCount()) - before.statuses;
  if (!job.isQuick && statuses < movers * reconnects)
    throw new Error(`${movers * reconnects} reconnects stored only ${statuses} statuses`);
  const live = await timed(() => read(readings));
  const peakMegabytes = memory(job.pid).peakBytes / 1e6;
  await checkReadings(job, shape.backlog + shape.warmUpReadings + readings);
  for (const child of all) child.removeAllListeners("exit").kill("SIGKILL");
  await Promise.all(all.map((child) => once(child, "exit")));
  return {
    otherBytes: bytes / (movers * reconnects) / (job.names.length - movers),
    loginMs: logins.cpuMs / (movers * reconnects),
    readingMicros: (1000 * live.cpuMs) / (readings * job.names.length),
    returnMs: back.ms,
    returnCpuMs: back.cpuMs,
    peakMegabytes,
    statuses,
  };
}
