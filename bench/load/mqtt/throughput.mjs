/**
 * MQTT throughput from one publisher to one subscriber, at QoS 0 or 1. Answers with the messages
 * that arrive per second, from the first write to the last arrival and acknowledgement.
 */
import { performance } from "node:perf_hooks";
import { cpuSeconds } from "../../lib/processes.mjs";
import { Traffic } from "../traffic.mjs";
import { warmUp } from "../warm-up.mjs";
import { Client, publishPacket } from "./client.mjs";

/**
 * @typedef {{ port: number, pid: number, qos: 0 | 1, seconds: number,
 *   warmupSeconds: number }} Job
 */

/** The length of `{"id":"`. */
const ID_OFFSET = 7;
/** The publisher cycles through this many prebuilt packets. */
const RING = 8192;
const MAX_PACKETS_PER_WRITE = 1024;
/** How many messages the publisher may be ahead of the subscriber. */
const MAX_AHEAD = 16_384;
const MAX_UNACKNOWLEDGED = 1000;
const PUBACK_SIZE = 4;
const STUCK_MS = 30_000;

class Flow {
  sent = 0;
  acknowledged = 0;
  arrived = 0;
  deadline = 0;
  finish = () => {};
  /** Where each packet of the ring starts, and where its payload starts within it. */
  starts = new Int32Array(RING + 1);
  payloadOffsets = new Int32Array(RING);

  /**
   * @param {Job} job
   * @param {Client} publisher
   * @param {Client} subscriber
   */
  constructor(job, publisher, subscriber) {
    this.job = job;
    this.publisher = publisher;
    this.subscriber = subscriber;
    const traffic = new Traffic({});
    const packets = Array.from({ length: RING }, (_, i) => {
      const { subject, payload } = traffic.next();
      const topic = subject.replaceAll(".", "/");
      const packet = publishPacket(topic, Buffer.from(payload), job.qos === 0 ? 0 : i + 1);
      this.starts[i + 1] = Number(this.starts[i]) + packet.length;
      this.payloadOffsets[i] = packet.length - payload.length;
      return packet;
    });
    this.ring = Buffer.concat(packets);
    subscriber.readPackets((input) => this.receive(input));
    publisher.readPackets((input) => this.countAcknowledgements(input));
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
      this.publisher.socket.write(this.ring.subarray(this.starts[at], this.starts[at + count]));
      this.sent += count;
    }
  }

  /**
   * Checks the type, QoS and random ID of each message, so a lost or repeated one fails the run.
   * @param {Buffer} packets
   */
  receive(packets) {
    const { ring, starts, job } = this;
    const acks = Buffer.allocUnsafe(job.qos * packets.length);
    let [at, out] = [0, 0];
    for (; ; this.arrived++) {
      const i = this.arrived % RING;
      const start = Number(starts[i]);
      const end = at + Number(starts[i + 1]) - start;
      if (end > packets.length) break;
      const payload = Number(this.payloadOffsets[i]);
      const id = packets.readInt32LE(at + payload + ID_OFFSET);
      if (packets[at] !== ring[0] || id !== ring.readInt32LE(start + payload + ID_OFFSET))
        throw new Error(
          `expected message ${this.arrived}, read ${packets.toString("hex", at, end)}`,
        );
      if (job.qos === 1)
        out = acks.writeUInt32BE(0x4002_0000 + packets.readUInt16BE(at + payload - 2), out);
      at = end;
    }
    if (out > 0) this.subscriber.socket.write(acks.subarray(0, out));
    this.send();
    return at;
  }

  /** @param {Buffer} packets */
  countAcknowledgements(packets) {
    const whole = packets.length - (packets.length % PUBACK_SIZE);
    for (let at = 0; at < whole; at += PUBACK_SIZE) {
      if (packets.readUInt32BE(at) !== 0x4002_0001 + (this.acknowledged++ % RING)) {
        throw new Error(`expected the next PUBACK, read ${packets.toString("hex", at, at + 4)}`);
      }
    }
    this.send();
    return whole;
  }
}

/**
 * @param {Job} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run(job) {
  const subscriber = await Client.open(job.port, "subscriber", job.qos === 1);
  await subscriber.subscribe("telemetry/#", job.qos);
  const flow = new Flow(job, await Client.open(job.port, "publisher", false), subscriber);
  await warmUp({ ...job, pids: [job.pid] }, (seconds) => flow.run(seconds));
  const [serverBefore, generatorBefore] = [cpuSeconds(job.pid), process.cpuUsage()];
  const { messages, seconds } = await flow.run(job.seconds);
  const generator = process.cpuUsage(generatorBefore);
  const server = cpuSeconds(job.pid) - serverBefore;
  return {
    rate: messages / seconds,
    generatorCpu: (generator.user + generator.system) / 1e6 / seconds,
    serverCpu: server / seconds,
    cpuMicros: (server / messages) * 1e6,
  };
}
