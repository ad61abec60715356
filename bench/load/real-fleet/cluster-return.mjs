/** Brings imitated devices back to a cluster, through its fronts if it has any, and measures both kinds of servers. */
import { cpuSecondsOf } from "../../lib/generated-cluster.mjs";
import { memory } from "../../lib/processes.mjs";
import { imitatedDevices } from "./imitations.mjs";
import { connectOffice } from "./phases.mjs";
import { checkReadings, FULL, QUICK } from "./return.mjs";

/**
 * @typedef {{ host: string, pid: number }} Machine
 * @typedef {{ dir: string, names: string[], port: number, leafPort: number, members: Machine[], fronts: Machine[],
 *   imitation: string, isQuick: boolean }} Job
 */

const PROBE_MS = 1000;

/**
 * A client of the machine sends a reading and a PING each second. Returns a function that ends this, and reports the slowest answers.
 * @param {Job} job @param {string} host
 */
async function probe({ dir, port }, host) {
  const client = await connectOffice(dir, `tls://${host}:${port}`);
  const slowest = { slowestAckMs: 0, slowestPongMs: 0 };
  /** @type {Promise<unknown>[]} */
  const open = [];
  /** @param {keyof typeof slowest} name @param {Promise<unknown>} answer */
  const time = async (name, answer, began = performance.now()) => {
    await answer;
    slowest[name] = Math.max(slowest[name], performance.now() - began);
  };
  const send = () =>
    open.push(
      time("slowestAckMs", client.request("telemetry.probe.time", "", { timeout: 120_000 })),
      time("slowestPongMs", client.flush()),
    );
  const timer = setInterval(send, PROBE_MS);
  return async () => {
    clearInterval(timer);
    await Promise.all(open);
    await client.close();
    return slowest;
  };
}

/** @param {Machine[]} machines */
const peakMegabytes = (machines) => machines.map(({ pid }) => memory(pid).peakBytes / 1e6);

/** @param {Job} job */
export async function run(job) {
  const { members, fronts } = job;
  const shape = job.isQuick ? QUICK : FULL;
  const hosts = (fronts.length > 0 ? fronts : members).map(({ host }) => host);
  const devices = await imitatedDevices(job, shape, hosts);
  const endProbe = await probe(job, String(hosts[0]));
  const began = {
    at: performance.now(),
    members: cpuSecondsOf(members),
    fronts: cpuSecondsOf(fronts),
  };
  const counts = await devices.comeBack();
  const costs = {
    returnMs: performance.now() - began.at,
    membersMs: 1000 * (cpuSecondsOf(members) - began.members),
    frontsMs: 1000 * (cpuSecondsOf(fronts) - began.fronts),
    membersMegabytes: peakMegabytes(members).reduce((sum, peak) => sum + peak),
    frontMegabytes: Math.max(0, ...peakMegabytes(fronts)),
    repeatedPercent: (100 * Number(counts["repeated"])) / (job.names.length * shape.backlog),
  };
  const slowest = await endProbe();
  await checkReadings(job, shape);
  await devices.stop();
  return { ...counts, ...costs, ...slowest };
}
