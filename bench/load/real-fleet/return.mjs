/** Brings imitated or real devices back to a hub that has just started, and measures the hub. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { exactCpuSeconds, memory } from "../../lib/processes.mjs";
import { imitatedDevices } from "./imitations.mjs";
import { startDevices, step, streamState } from "./phases.mjs";

/**
 * @typedef {import("./phases.mjs").Job & { monitorPort: number, imitation: string, isReal?: boolean, settles?: boolean }} Job
 * @typedef {{ comeBack: () => Promise<Record<string, number>>, stop: () => Promise<unknown> }} Devices
 */

/** Times are in ms. After a long outage, a device's pauses between dials last up to `spread`. */
export const FULL = { roundTrip: 120, backlog: 300, spread: 8000, settle: 60_000 };
export const QUICK = { roundTrip: 0, backlog: 100, spread: 0, settle: 0 };
/** The imitation has the same number. */
const SUBJECTS = 20;
const POLL_MS = 250;

/** @param {Job} job @param {typeof FULL} shape @returns {Promise<Devices>} */
async function realDevices(job, { roundTrip, backlog, spread }) {
  const away = { ...job, isAway: true };
  const children = await startDevices(away, { processes: 0, movers: job.names.length, roundTrip });
  await step(children, "store", { backlog, subjects: SUBJECTS });
  return {
    async comeBack() {
      await step(children, "comeBack", spread);
      await step(children, "drain");
      return {};
    },
    stop() {
      for (const child of children) child.removeAllListeners("exit").kill("SIGKILL");
      return Promise.all(children.map((child) => once(child, "exit")));
    },
  };
}

/** Fails unless each subject of each device has exactly its readings. @param {Pick<Job, "dir" | "names">} job @param {typeof FULL} shape */
export async function checkReadings(job, { backlog }) {
  const each = backlog / SUBJECTS;
  let [missing, extra] = [0, 0];
  for (let i = 0; i < SUBJECTS; i++) {
    const { subjects = {} } = await streamState(job, "READINGS", `telemetry.*.tank.${i}`);
    for (const name of job.names) {
      const count = subjects[`telemetry.${name}.tank.${i}`] ?? 0;
      missing += Math.max(0, each - count);
      extra += Math.max(0, count - each);
    }
  }
  if (missing + extra > 0)
    throw new Error(`the hub lacks ${missing} readings, and has ${extra} too many`);
}

/** @param {Job} job */
export async function run(job) {
  const shape = job.isQuick ? QUICK : FULL;
  const devices = await (job.isReal ? realDevices : imitatedDevices)(job, shape);
  while (!(await fetch(`http://127.0.0.1:${job.monitorPort}/healthz`)).ok) await sleep(POLL_MS);
  const [began, cpu] = [performance.now(), exactCpuSeconds(job.pid)];
  const counts = await devices.comeBack();
  const [returnMs, cpuMs] = [performance.now() - began, 1000 * (exactCpuSeconds(job.pid) - cpu)];
  if (job.settles) await sleep(shape.settle);
  const { peakBytes, residentBytes } = memory(job.pid);
  await checkReadings(job, shape);
  await devices.stop();
  const megabytes = { peakMegabytes: peakBytes / 1e6, laterMegabytes: residentBytes / 1e6 };
  return { ...counts, returnMs, cpuMs, ...megabytes };
}
