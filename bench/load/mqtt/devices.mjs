/**
 * Idle MQTT devices, each with its own client ID and one subscription. Answers with the growth of
 * the server's resident memory per device. At QoS 1 the devices have persistent sessions.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { memory } from "../../lib/processes.mjs";
import { Client, publishPacket } from "./client.mjs";

/** @typedef {{ port: number, pid: number, qos: 0 | 1, devices: number, settleSeconds: number }} Job */

const AT_A_TIME = 50;
/** The first devices load code and create the stores, so they are not measured. */
const FIRST = 200;

const topicOf = (/** @type {number} */ number) => `devices/${number}/commands`;

/**
 * @param {Job} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run({ port, pid, qos, devices, settleSeconds }) {
  const device = async (/** @type {number} */ number) => {
    const client = await Client.open(port, `device-${number}`, qos === 1);
    await client.subscribe(topicOf(number), qos);
    return client;
  };
  const clients = [await device(0)];
  const residentWith = async (/** @type {number} */ count) => {
    while (clients.length < count) {
      const length = Math.min(AT_A_TIME, count - clients.length);
      const batch = Array.from({ length }, (_, i) => device(clients.length + i));
      clients.push(...(await Promise.all(batch)));
    }
    await sleep(settleSeconds * 1000);
    return memory(pid).residentBytes;
  };
  const before = await residentWith(FIRST);
  const grown = (await residentWith(FIRST + devices)) - before;
  // Each device must still receive its messages.
  for (const [number, client] of clients.entries()) {
    const message = publishPacket(topicOf(number), Buffer.from("ping"), 0);
    await client.exchange(message, message);
  }
  return { kilobytesEach: grown / devices / 1024 };
}
