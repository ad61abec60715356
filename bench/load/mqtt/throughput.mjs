/**
 * MQTT throughput from one publisher to one subscriber, at QoS 0 or 1. Answers with the messages
 * that arrive per second, from the first write to the last arrival and acknowledgement.
 */
import { performance } from "node:perf_hooks";
import { cpuSeconds } from "../../lib/processes.mjs";
import { Client, publishPacket } from "./client.mjs";

/**
 * @typedef {{ port: number, pid: number, qos: 0 | 1, payloadBytes: number, seconds: number,
 *   warmupSeconds: number }} Job
 */

const TOPIC = "plant/line1/temperature";
/** The publisher cycles through this many prebuilt packets, each with its number as payload. */
const RING = 8192;
const MAX_PACKETS_PER_WRITE = 1024;
/** How many messages the publisher may be ahead of the subscriber. */
const MAX_AHEAD = 16_384;
const MAX_UNACKNOWLEDGED = 1000;
const PUBACK_SIZE = 4;
const STUCK_MS = 30_000;
const MAX_WARMUP_STEPS = 20;

class Flow {
  sent = 0;
  acknowledged = 0;
  arrived = 0;
  deadline = 0;
  finish = () => {};

  /**
   * @param {Job} job
   * @param {Client} publisher
   * @param {Client} subscriber
   */
  constructor(job, publisher, subscriber) {
    this.job = job;
    this.publisher = publisher;
    this.subscriber = subscriber;
    const packets = Array.from({ length: RING }, (_, i) => {
      const payload = Buffer.alloc(job.payloadBytes, "x");
      payload.writeUInt16BE(i);
      return publishPacket(TOPIC, payload, job.qos === 0 ? 0 : i + 1);
    });
    this.ring = Buffer.concat(packets);
    this.size = this.ring.length / RING;
    subscriber.readPackets(this.size, (whole) => this.receive(whole));
    publisher.readPackets(PUBACK_SIZE, (whole) => this.countAcknowledgements(whole));
  }

  /**
   * Publishes for a time, and waits for the rest to arrive.
   * @param {number} seconds
   * @returns {Promise<{ messages: number, seconds: number }>}
   */
  run(seconds) {
    const [began, before] = [performance.now(), this.arrived];
    this.deadline = began + seconds * 1000;
    return new Promise((resolve, reject) => {
      const stuck = setTimeout(
        () => reject(new Error(`${this.arrived} of ${this.sent} messages arrived`)),
        seconds * 1000 + STUCK_MS,
      );
      this.finish = () => {
        clearTimeout(stuck);
        resolve({ messages: this.arrived - before, seconds: (performance.now() - began) / 1000 });
      };
      this.send();
    });
  }

  send() {
    const unacknowledged = () => (this.job.qos === 0 ? 0 : this.sent - this.acknowledged);
    if (performance.now() >= this.deadline) {
      if (this.arrived === this.sent && unacknowledged() === 0) this.finish();
      return;
    }
    for (;;) {
      const at = this.sent % RING;
      const count = Math.min(
        RING - at,
        MAX_AHEAD - (this.sent - this.arrived),
        this.job.qos === 0 ? MAX_PACKETS_PER_WRITE : MAX_UNACKNOWLEDGED - unacknowledged(),
      );
      // QoS 0 is written in whole blocks, however small the server's writes are.
      if (count === 0 || (this.job.qos === 0 && count < MAX_PACKETS_PER_WRITE)) return;
      this.publisher.socket.write(this.ring.subarray(at * this.size, (at + count) * this.size));
      this.sent += count;
    }
  }

  /**
   * Checks the type, QoS and number of each message, so a lost or repeated one fails the run.
   * @param {Buffer} packets
   */
  receive(packets) {
    const { qos, payloadBytes } = this.job;
    const acks = Buffer.allocUnsafe(qos * (packets.length / this.size) * PUBACK_SIZE);
    for (let at = 0, out = 0; at < packets.length; at += this.size) {
      const payload = at + this.size - payloadBytes;
      if (packets[at] !== this.ring[0] || packets.readUInt16BE(payload) !== this.arrived % RING) {
        const read = packets.toString("hex", at, payload + 2);
        throw new Error(`expected message ${this.arrived}, read ${read}`);
      }
      this.arrived++;
      if (qos === 1) out = acks.writeUInt32BE(0x4002_0000 + packets.readUInt16BE(payload - 2), out);
    }
    if (qos === 1) this.subscriber.socket.write(acks);
    this.send();
  }

  /** @param {Buffer} packets */
  countAcknowledgements(packets) {
    for (let at = 0; at < packets.length; at += PUBACK_SIZE) {
      if (packets.readUInt32BE(at) !== 0x4002_0001 + (this.acknowledged++ % RING)) {
        throw new Error(`expected the next PUBACK, read ${packets.toString("hex", at, at + 4)}`);
      }
    }
    this.send();
  }
}

/**
 * Counts the warm-up in the server's CPU time, so that its code is compiled on a busy machine too.
 * @param {Flow} flow
 * @param {Job} job
 */
async function warmUp(flow, { pid, warmupSeconds }) {
  const warm = cpuSeconds(pid) + warmupSeconds;
  for (let step = 0; step < MAX_WARMUP_STEPS && cpuSeconds(pid) < warm; step++)
    await flow.run(warmupSeconds / 4);
}

/**
 * @param {Job} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run(job) {
  const subscriber = await Client.open(job.port, "subscriber", job.qos === 1);
  await subscriber.subscribe(TOPIC, job.qos);
  const flow = new Flow(job, await Client.open(job.port, "publisher", false), subscriber);
  await warmUp(flow, job);
  const [serverBefore, generatorBefore] = [cpuSeconds(job.pid), process.cpuUsage()];
  const { messages, seconds } = await flow.run(job.seconds);
  const generator = process.cpuUsage(generatorBefore);
  const server = cpuSeconds(job.pid) - serverBefore;
  return {
    rate: messages / seconds,
    generatorCpu: (generator.user + generator.system) / 1e6 / seconds,
    serverCpu: server / seconds,
    serverMicrosEach: (server / messages) * 1e6,
  };
}
