/**
 * A device stores a backlog and sends it to a stream at the hub. A minute later, a subscriber that
 * reads nothing fills its queue. The results are the device's anonymous memory in MB.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { exactly } from "./blocks.mjs";
import { whileIdle } from "./idle.mjs";
import { openClient } from "./raw-client.mjs";

/**
 * @typedef {{ devicePort: number, hubPort: number, pid: number, hasSpool: boolean, readings: number,
 *   idleMs: number, floodBytes: number }} Job
 *   Without a spool, the device stores the readings in a stream, which the hub's stream sources.
 */

const SUBJECTS = { subjects: ["telemetry.>"] };
const SOURCES = { sources: [{ name: "READINGS", external: { api: "$JS.device.API" } }] };
const FLOOD_MESSAGE = 16_384;

/** @param {number} pid */
const anonymous = (pid) =>
  (Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]) * 1024) /
  1e6;

/** Linux keeps no peak of anonymous memory, so this samples it. @param {number} pid @param {Promise<void>} work */
async function peakDuring(pid, work) {
  let peak = 0;
  const timer = setInterval(() => (peak = Math.max(peak, anonymous(pid))), 5);
  await work.finally(() => clearInterval(timer));
  return Math.max(peak, anonymous(pid));
}

/** @param {number} port @param {object} config */
async function createStream(port, config) {
  const nc = await connect({ port });
  const stored = async (/** @type {string} */ verb, body = "") => {
    const answer = await nc.request(`$JS.API.STREAM.${verb}.READINGS`, body, { timeout: 60_000 });
    return Number(JSON.parse(answer.string()).state.messages);
  };
  await stored("CREATE", JSON.stringify({ name: "READINGS", ...config }));
  return {
    async until(/** @type {number} */ count) {
      while ((await stored("INFO")) < count) await sleep(50);
      await nc.close();
    },
  };
}

/** @param {Job} job */
async function backlog({ devicePort, hubPort, hasSpool, readings }) {
  const local = hasSpool ? null : await createStream(devicePort, SUBJECTS);
  const sensor = await openClient(devicePort);
  for (const block of exactly("telemetry", readings)) {
    sensor.send(block);
    await sensor.exchange("");
  }
  sensor.close();
  await local?.until(readings);
  await (await createStream(hubPort, hasSpool ? SUBJECTS : SOURCES)).until(readings);
}

/** @param {Job} job */
async function fillQueue({ devicePort, floodBytes }) {
  const [stalled, sender] = [await openClient(devicePort), await openClient(devicePort)];
  await stalled.exchange("SUB flood 1\r\n");
  stalled.onLost = () => {};
  stalled.socket.pause();
  const frame = Buffer.from(`PUB flood ${FLOOD_MESSAGE}\r\n${"x".repeat(FLOOD_MESSAGE)}\r\n`);
  for (let sent = 0; sent < floodBytes; sent += FLOOD_MESSAGE)
    if (!sender.socket.write(frame)) await once(sender.socket, "drain");
  await sender.exchange("");
  sender.close();
  stalled.close();
}

/** @param {Job} job @returns {Promise<Record<string, number>>} */
export async function run(job) {
  const during = await peakDuring(job.pid, backlog(job));
  // The next turn may come much later, so the minute's figure is taken within the wait.
  const later = await whileIdle(() => sleep(job.idleMs).then(() => anonymous(job.pid)));
  return { during, later, fullQueue: await peakDuring(job.pid, fillQueue(job)) };
}
