/**
 * Throughput: P publishers and S subscribers, every subscriber receiving every message. Answers with messages
 * delivered per second of wall time, from the first write to the last delivery; with no subscriber, with
 * messages published per second until the server has answered a PING sent behind them.
 *
 * Before the clock runs, single messages are sent until each subscriber gets them (interest may have to cross
 * a leaf link first). A warm-up with the same load follows.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Churn } from "./churn.mjs";
import { buildBlocks } from "./blocks.mjs";
import { bytesWritten, cpuSeconds, memory } from "../lib/processes.mjs";
import { Pump } from "./pump.mjs";
import { openClient, RawClient } from "./raw-client.mjs";
import { Stallers } from "./stallers.mjs";
import { warmUp } from "./warm-up.mjs";
import { frameOf, Traffic } from "./traffic.mjs";
import { maskedFrame, WebSocketClient } from "./websocket-client.mjs";

/**
 * @typedef {{ publishers: number, subscribers: number, payloadBytes: number,
 *   publishPort: number, subscribePort: number, subjects: number,
 *   publishAs: object, subscribeAs: object, filter: string, isIdentical: boolean,
 *   churnPerSecond: number, stalledEveryMs: number, isWebSocket: boolean,
 *   seconds: number, warmupSeconds: number, windowBytes: number, rate: number, pids: number[] }} Job
 *   `pids` are the servers whose CPU time counts.
 * @typedef {import("./traffic.mjs").Sample} Sample
 */

const SUBJECT = "orders.site0.dev0.power";
const PREFIX = "orders";
const SID = "1";
const PROBE_INTERVAL_MS = 20;
const PROBE_LIMIT = 500;
const STUCK_MS = 20_000;

/** @type {Omit<Job, "publishPort" | "subscribePort">} */
const DEFAULTS = {
  publishers: 1,
  subscribers: 1,
  payloadBytes: 120,
  subjects: 2000,
  publishAs: {},
  subscribeAs: {},
  filter: `${PREFIX}.>`,
  isIdentical: false,
  churnPerSecond: 0,
  stalledEveryMs: 0,
  isWebSocket: false,
  seconds: 1.2,
  warmupSeconds: 2,
  windowBytes: 8 * 1024 * 1024,
  rate: Number.POSITIVE_INFINITY,
  pids: [],
};

/**
 * @param {Partial<Job> & { publishPort: number, subscribePort: number }} given
 * @returns {Promise<Record<string, number>>}
 */
export async function run(given) {
  const job = { ...DEFAULTS, ...given };
  /** @type {(error: Error) => void} */
  let fail = () => {};
  const lost = new Promise((_, reject) => {
    fail = reject;
  });
  return Promise.race([measure(job, (error) => fail(error)), /** @type {Promise<never>} */ (lost)]);
}

/**
 * @param {Job} job
 * @param {(error: Error) => void} fail
 * @returns {Promise<Record<string, number>>}
 */
async function measure(job, fail) {
  const { filter } = job;
  const Client = job.isWebSocket ? WebSocketClient : RawClient;
  /** @type {RawClient[]} */
  const subscribers = [];
  for (let i = 0; i < job.subscribers; i++) {
    const options = { echo: false, ...job.subscribeAs };
    const client = await openClient(job.subscribePort, options, undefined, Client);
    await client.exchange(`SUB ${filter} ${SID}\r\n`);
    subscribers.push(client);
  }
  /** @type {RawClient[]} */
  const publishers = [];
  for (let i = 0; i < job.publishers; i++) {
    publishers.push(await openClient(job.publishPort, job.publishAs, undefined, Client));
  }
  for (const client of [...subscribers, ...publishers]) client.guard(fail);
  for (const publisher of publishers) {
    publisher.onChunk = (chunk) => (publisher.lastWords = chunk.toString("latin1", 0, 300));
  }
  const stuck = setTimeout(
    () =>
      fail(new Error(`not all was delivered; publisher last read: ${publishers[0]?.lastWords}`)),
    // The warm-up counts CPU time, so it takes longer when both sides share the cores.
    STUCK_MS + 3000 * job.seconds + 40_000 * job.warmupSeconds,
  );
  const deliveredBytes = await probe(publishers[0], subscribers);
  const { payloadBytes, subjects, windowBytes, rate } = job;
  const traffic = new Traffic({ payloadBytes, subjects, prefix: PREFIX });
  const same = { subject: SUBJECT, headers: "", payload: "x".repeat(payloadBytes) };
  const next = () => (job.isIdentical ? same : traffic.next());
  const blocks = buildBlocks(next, { messages: 3 * subjects, deliveredBytes }).map((block) =>
    job.isWebSocket ? inFrames(block) : block,
  );
  const pump = new Pump({ publishers, subscribers, blocks, windowBytes, rate });
  const churn = job.churnPerSecond > 0 ? await Churn.open(job, fail) : null;
  await warmUp(job, (seconds) => pump.run(seconds));
  const peakBefore = job.pids.map((pid) => memory(pid).peakBytes);
  const stallers = job.stalledEveryMs > 0 ? new Stallers(job, filter) : null;
  const cpu = () => job.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  const cpuBefore = cpu();
  const writtenBefore = bytesWritten(Number(job.pids[0]));
  const generatorBefore = process.cpuUsage();
  const churnBefore = churn?.done ?? 0;
  const result = await pump.run(job.seconds);
  const generator = process.cpuUsage(generatorBefore);
  const serverSeconds = cpu() - cpuBefore;
  const written = bytesWritten(Number(job.pids[0])) - writtenBefore;
  const churned = (churn?.done ?? 0) - churnBefore;
  await churn?.settle();
  clearTimeout(stuck);
  const peaks = job.pids.map((pid, i) => memory(pid).peakBytes - Number(peakBefore[i]));
  const messages = job.subscribers === 0 ? result.published : result.delivered;
  return {
    rate: messages / result.seconds,
    cpuMicros: (1e6 * serverSeconds) / messages,
    writtenBytes: written / messages,
    generatorCpu: (generator.user + generator.system) / 1e6 / result.seconds,
    serverCpu: serverSeconds / result.seconds,
    churnRate: churned / result.seconds,
    stalled: stallers?.close() ?? 0,
    peakGrowthMegabytes: Math.max(0, ...peaks) / 1024 / 1024,
  };
}

/**
 * @param {import("./blocks.mjs").Block} block
 * @returns {import("./blocks.mjs").Block} the same messages, each in a WebSocket frame
 */
function inFrames(block) {
  const { bytes, ends } = block;
  const frames = ends.map((end, i) => maskedFrame(bytes.subarray(ends[i - 1] ?? 0, end)));
  return { ...block, bytes: Buffer.concat(frames) };
}

/**
 * Sends single messages until every subscriber gets them, and learns what the servers add to a
 * message: a mapping changes its subject, a service import adds a header, and a subscriber may take none.
 * @param {RawClient | undefined} publisher
 * @param {RawClient[]} subscribers
 * @returns {Promise<(sample: Sample) => number>} the size of the frame that delivers a message
 */
async function probe(publisher, subscribers) {
  if (subscribers.length === 0 || publisher === undefined) return () => 0;
  const texts = subscribers.map(() => "");
  subscribers.forEach((subscriber, i) => {
    subscriber.onChunk = (chunk) => (texts[i] += chunk.toString("latin1"));
  });
  /** @param {string} headers @param {string} payload @param {boolean} isRepeated */
  const addedTo = async (headers, payload, isRepeated) => {
    const frame = frameOf({ subject: SUBJECT, headers, payload });
    for (let i = 0; !texts.every((text) => text.includes(`${payload}\r\n`)); i++) {
      if (i === PROBE_LIMIT) throw new Error("no interest: a subscriber got no message");
      if (i === 0 || isRepeated) publisher.send(frame);
      await sleep(PROBE_INTERVAL_MS);
    }
    const lines = [...String(texts[0]).matchAll(/MSG (\S+) \S+ (?:(\d+) )?\d+\r\n/g)];
    const [, subject = "", headerBytes = "0"] = lines.at(-1) ?? [];
    return {
      subject: subject.length - SUBJECT.length,
      header: Number(headerBytes) - headers.length,
    };
  };
  const plain = await addedTo("", "first probe", true);
  // This message follows all earlier ones, so nothing is under way after it.
  const withHeaders = await addedTo("NATS/1.0\r\nProbe: 1\r\n\r\n", "last probe", false);
  return ({ subject, headers, payload }) => {
    const added = headers === "" ? plain : withHeaders;
    const length = withHeaders.header < 0 ? 0 : headers.length + added.header;
    const delivered = { subject, headers: "x".repeat(length), payload };
    return frameOf(delivered, "MSG", SID).length + added.subject;
  };
}
