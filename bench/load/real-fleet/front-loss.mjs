/** Kills one of two fronts under imitated and real devices, and counts what the stream has afterwards. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { JetStreamApi } from "../../../dist/src/office/manager/api.js";
import { scan } from "../../../dist/src/office/manager/scan.js";
import { until } from "../../lib/generated-cluster.mjs";
import { memory, openFiles } from "../../lib/processes.mjs";
import { summarize } from "../../lib/statistics.mjs";
import { setDuplicateWindow } from "./duplicate-window.mjs";
import { imitatedDevices } from "./imitations.mjs";
import { connectOffice, startDevices, step } from "./phases.mjs";
import { FULL } from "./return.mjs";

/**
 * @typedef {{ host: string, pid: number }} Machine
 * @typedef {{ dir: string, names: string[], realNames: string[], leafPort: number, members: Machine[], fronts: [Machine, Machine],
 *   imitation: string, backlog: number, lossAt: number, isLive?: boolean, duplicateSeconds?: number }} Job
 *   `lossAt`: the share of the backlogs that is confirmed before the front is lost
 * @typedef {Awaited<ReturnType<typeof startFleet>>} Fleet
 */

/** A live device sends a reading at this interval, for `LIVE_MS` before the loss and for an interval after the last move. */
const [INTERVAL_MS, LIVE_MS] = [10_000, 20_000];
const MAX_SECONDS = 1200;
const SAMPLE_MS = 5000;

/** Both kinds of devices store their backlogs, and begin to dial. @param {Job} job */
async function startFleet(job) {
  const { backlog } = job;
  const { roundTrip, spread } = FULL;
  const hosts = job.fronts.map(({ host }) => host);
  const share = { ...job, names: job.realNames, hosts, isAway: true };
  const real = await startDevices(share, { processes: 0, movers: share.names.length, roundTrip });
  await step(real, "store", { backlog, subjects: 20 });
  const imitated = await imitatedDevices(job, { ...FULL, backlog, interval: INTERVAL_MS }, hosts);
  await Promise.all([imitated.tell("return"), step(real, "setOut", spread)]);
  const waiting = async () =>
    Number((await imitated.counts())["waiting"]) + (await step(real, "waiting"));
  /** @param {string} host @returns {Promise<number[]>} */
  const realLinkedAt = async (host) => {
    const [child] = /** @type {[import("./phases.mjs").Child]} */ (real);
    child.send(["linkedAt", host]);
    return (await once(child, "message"))[0];
  };
  /** @param {string} host */
  const areAllAt = async (host) =>
    (await imitated.counts())[`at ${host}`] === job.names.length &&
    (await realLinkedAt(host)).every((at) => at > 0);
  const stop = async () => {
    for (const child of real) child.removeAllListeners("exit").kill("SIGKILL");
    await Promise.all([imitated.stop(), ...real.map((child) => once(child, "exit"))]);
  };
  return { real, imitated, waiting, realLinkedAt, areAllAt, stop };
}

/** Reads the ID of every stored reading. @param {JetStreamApi} api */
async function countStored(api) {
  /** @type {Map<string, Set<string | undefined>>} */
  const ids = new Map();
  const counts = { distinct: 0, twice: 0, realTwice: 0 };
  await scan(api, { stream: "READINGS", isLarge: true }, ({ subject, headers }) => {
    const [, name = ""] = subject.split(".", 2);
    const known = ids.get(name) ?? new Set();
    const size = known.size;
    // The copy frees the rest of the header block.
    ids.set(name, known.add(Buffer.from(headers.get("Nats-Msg-Id") ?? "").toString()));
    if (known.size > size) counts.distinct++;
    else counts.twice++;
    if (known.size === size && name.startsWith("real-")) counts.realTwice++;
  });
  return counts;
}

/** The seconds until the devices without a link to the remaining front had one. @param {number[]} linkedAt @param {number} lostAt */
const moves = (linkedAt, lostAt) =>
  summarize(linkedAt.filter((at) => at > lostAt).map((at) => (at - lostAt) / 1000));

/** @param {Job} job @param {Fleet} fleet */
async function loseFront({ fronts: [lost, kept] }, { real, imitated, areAllAt, realLinkedAt }) {
  const linksBefore = (await imitated.counts())[`at ${lost.host}`] ?? 0;
  const lostAt = Date.now();
  process.kill(lost.pid, "SIGKILL");
  await step(real, "lose", lost.host);
  let files = 0;
  const sampler = setInterval(() => (files = Math.max(files, openFiles(kept.pid))), SAMPLE_MS);
  await until("all have moved", MAX_SECONDS, () => areAllAt(kept.host));
  clearInterval(sampler);
  const histories = await imitated.histories();
  const linkedAt = histories.map((one) => Number(one.linkedAt[kept.host]));
  const hadLinks = linkedAt.filter((_, i) => Number(histories[i]?.linkedAt[lost.host]) > 0);
  const [ofImitated, ofReal] = [
    moves(linkedAt, lostAt),
    moves(await realLinkedAt(kept.host), lostAt),
  ];
  const figures = {
    linksBefore,
    allMoved: Math.max(ofImitated?.most ?? 0, ofReal?.most ?? 0),
    linkedLast: moves(hadLinks, lostAt)?.most ?? 0,
    imitatedMedian: ofImitated?.median ?? 0,
    imitatedLast: ofImitated?.most ?? 0,
    realMedian: ofReal?.median ?? 0,
    realLast: ofReal?.most ?? 0,
    files: Math.max(files, openFiles(kept.pid)),
  };
  return { lostAt, figures };
}

/** Times are in seconds. @param {Job} job */
export async function run(job) {
  const api = new JetStreamApi(await connectOffice(job.dir), { timeout: 60_000 });
  if (job.duplicateSeconds !== undefined) await setDuplicateWindow(job, job.duplicateSeconds);
  const { backlog } = job;
  const fleet = await startFleet(job);
  const { real, imitated, waiting } = fleet;
  const all = backlog * (job.names.length + job.realNames.length);
  const left = all * (1 - job.lossAt);
  await until("enough is confirmed", MAX_SECONDS, async () => (await waiting()) <= left);
  if (job.isLive) {
    await Promise.all([imitated.tell("keepReading"), step(real, "keepReading", INTERVAL_MS)]);
    await sleep(LIVE_MS);
  }
  const { lostAt, figures } = await loseFront(job, fleet);
  if (job.isLive) await sleep(INTERVAL_MS);
  const made =
    Number((await imitated.tell("stopReading"))["made"]) +
    backlog * job.realNames.length +
    (await step(real, "stopReading"));
  await until("all is confirmed", MAX_SECONDS, async () => (await waiting()) === 0);
  const allStored = (Date.now() - lostAt) / 1000;
  const frontMegabytes = memory(job.fronts[1].pid).peakBytes / 1e6;
  const memberMegabytes = Math.max(...job.members.map(({ pid }) => memory(pid).peakBytes / 1e6));
  const pings = summarize((await imitated.histories()).map(({ longestPing }) => longestPing));
  const counters = await imitated.counts();
  await fleet.stop();
  const { distinct, ...twice } = await countStored(api);
  const longestPing = Number(pings?.most) / 1000;
  return {
    ...counters,
    ...figures,
    allStored,
    frontMegabytes,
    memberMegabytes,
    longestPing,
    made,
    lost: made - distinct,
    ...twice,
  };
}
