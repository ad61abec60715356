/**
 * Devices as raw leaf connections, each with its own login and subjects.
 *
 * In the step "first" they log in and get a command each, and the load measures the hub while they
 * are idle. They then leave, and a second command waits for each. In the step "again", after a
 * restart, they reconnect, which is timed until each has its waiting command.
 */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { cpuSeconds, memory } from "../lib/processes.mjs";
import { whileIdle } from "./idle.mjs";
import { openClient, RawClient } from "./raw-client.mjs";
import { run as throughput } from "./throughput.mjs";

/**
 * @typedef {{ step: "first" | "again", leafPort: number, clientPort: number, emptyPort: number,
 *   pid: number, devices: number, hasSpools: boolean, isQuick: boolean, seconds?: number }} Job
 */

/** More logins at once would overflow the listen backlog, and TCP's retries would be measured. */
const CONCURRENT_LOGINS = 200;
const TRAFFIC_ROUNDS = 3;
/** V8 compacts the heap once after a burst, up to 40 s later. That is not a cost of being idle. */
const SETTLE_SECONDS = 50;
/** The default `ping_interval`, so that the sample includes one PING to each device. */
const CONNECTED_SECONDS = 120;
const AWAY_SECONDS = 20;
const buffer = Buffer.alloc(64 * 1024);

class Device extends RawClient {
  /** @override */
  answersPings = true;
  #text = "";
  #arrived = () => {};

  /** @override @param {Buffer} chunk */
  read(chunk) {
    this.#text = this.#text.slice(-300) + chunk.toString("latin1");
    super.read(chunk);
    this.#arrived();
  }

  /**
   * @param {string} body
   * @returns {Promise<void>}
   */
  command(body) {
    return new Promise((resolve) => {
      this.#arrived = () => {
        if (this.#text.includes(`\r\n${body}\r\n`)) resolve();
      };
      this.#arrived();
    });
  }
}

/**
 * @param {Job} job
 * @returns {Promise<Record<string, number>>}
 */
export function run(job) {
  return job.step === "first" ? first(job) : again(job);
}

/** @param {Job} job */
async function first(job) {
  const before = memory(job.pid).residentBytes;
  const began = performance.now();
  const devices = await connectAll(job, null);
  const firstLoginsMs = performance.now() - began;
  await commandAll(job, "now", devices);
  const idlePercent = await whileIdle(() => idle(job, CONNECTED_SECONDS));
  const kilobytesEach = (memory(job.pid).residentBytes - before) / job.devices / 1024;
  const trafficPercent = await relativeRate(job);
  for (const device of devices) device.close();
  await commandAll(job, "later", []);
  return { firstLoginsMs, idlePercent, kilobytesEach, trafficPercent };
}

/** @param {Job} job */
async function again(job) {
  const awayPercent = job.hasSpools ? await whileIdle(() => idle(job, AWAY_SECONDS)) : Number.NaN;
  const began = performance.now();
  await connectAll(job, job.hasSpools ? "later" : null);
  return { awayPercent, reconnectMs: performance.now() - began };
}

/**
 * @param {Job} job
 * @param {string | null} waiting the command that each device must get
 */
async function connectAll(job, waiting) {
  /** @type {Device[]} */
  const devices = [];
  /** @type {Promise<void>[]} */
  const commands = [];
  const logIn = async () => {
    while (devices.length < job.devices) {
      const name = `d${devices.length}`;
      const device = new Device(job.leafPort, buffer);
      devices.push(device);
      if (waiting !== null) commands.push(device.command(`${waiting} ${name}`));
      await device.info();
      const fields = { name, server_id: `BENCH${name}`, version: "2.15.4", headers: true };
      const connect = { ...fields, cluster: name, remote_account: "$G", user: name, pass: "p" };
      const subjects = [`$LDS.${name}`, `commands.${name}.>`, `_INBOX.${name}.*`];
      const interest = subjects.map((subject) => `LS+ ${subject}\r\n`).join("");
      await device.exchange(`CONNECT ${JSON.stringify(connect)}\r\n${interest}`);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_LOGINS }, logIn));
  await Promise.all(commands);
  return devices;
}

/**
 * Publishes a command for each device, and waits until the connected ones have it.
 * @param {Job} job
 * @param {string} word
 * @param {Device[]} connected
 */
async function commandAll(job, word, connected) {
  const arrivals = connected.map((device, i) => device.command(`${word} d${i}`));
  const client = await openClient(job.clientPort);
  client.answersPings = true;
  const frames = Array.from({ length: job.devices }, (_, i) => {
    const body = `${word} d${i}`;
    return `PUB commands.d${i}.set ${body.length}\r\n${body}\r\n`;
  });
  await client.exchange(frames.join(""));
  await Promise.all(arrivals);
  client.close();
}

/**
 * The hub's share of one core.
 * @param {Job} job
 * @param {number} fullSeconds the length of the sample, except in a smoke run
 */
async function idle({ pid, isQuick }, fullSeconds) {
  const seconds = isQuick ? 0.1 : fullSeconds;
  await sleep(isQuick ? 0 : 1000 * SETTLE_SECONDS);
  const before = cpuSeconds(pid);
  await sleep(1000 * seconds);
  return (100 * (cpuSeconds(pid) - before)) / seconds;
}

/**
 * The rate from one client to another, in percent of that at an empty server. The two alternate.
 * @param {Job} job
 */
async function relativeRate({ clientPort, emptyPort, seconds = 1 }) {
  const rateAt = async (/** @type {number} */ port) => {
    const job = { publishPort: port, subscribePort: port, seconds, warmupSeconds: seconds / 2 };
    return Number((await throughput(job))["rate"]);
  };
  let [full, empty] = [0, 0];
  for (let left = seconds < 1 ? 1 : TRAFFIC_ROUNDS; left > 0; left--) {
    empty += await rateAt(emptyPort);
    full += await rateAt(clientPort);
  }
  return (100 * full) / empty;
}
