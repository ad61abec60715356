/**
 * Fills a leaf node's spool while nobody at the hub subscribes, then subscribes there and waits for
 * the whole backlog. A message of 128 B takes 247 B in the spool.
 */
import { once } from "node:events";
import { cpuSeconds, memory } from "../lib/processes.mjs";
import { openClient } from "./raw-client.mjs";

const SUBJECT = "orders.eu.created";
const BLOCK_MESSAGES = 1000;
const PAYLOAD = "x".repeat(128);
const HEADER = `NATS/1.0\r\nNats-Msg-Id: ${"0".repeat(22)}\r\n\r\n`;
const SIZES = `${HEADER.length} ${HEADER.length + PAYLOAD.length}`;
const DELIVERED_BYTES = `HMSG ${SUBJECT} 1 ${SIZES}\r\n${HEADER}${PAYLOAD}\r\n`.length;

/**
 * @param {{ publishPort: number, subscribePort: number, pid: number, messages: number }} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run({ publishPort, subscribePort, pid, messages }) {
  const mark = () => ({ at: performance.now() / 1000, cpu: cpuSeconds(pid) });
  const frame = `PUB ${SUBJECT} ${PAYLOAD.length}\r\n${PAYLOAD}\r\n`;
  const block = Buffer.from(frame.repeat(BLOCK_MESSAGES));
  const publisher = await openClient(publishPort);
  const began = mark();
  for (let sent = 0; sent < messages; sent += BLOCK_MESSAGES) {
    if (!publisher.socket.write(block)) await once(publisher.socket, "drain");
  }
  await publisher.exchange("");
  const stored = mark();
  publisher.close();

  const subscriber = await openClient(subscribePort);
  subscriber.reset();
  await new Promise((resolve) => {
    subscriber.onChunk = () => subscriber.received >= messages * DELIVERED_BYTES && resolve(null);
    subscriber.socket.write(`SUB ${SUBJECT} 1\r\n`);
  });
  const replayed = mark();
  subscriber.close();
  return {
    storeRate: messages / (stored.at - began.at),
    replayRate: messages / (replayed.at - stored.at),
    storeCpuMicros: (1e6 * (stored.cpu - began.cpu)) / messages,
    replayCpuMicros: (1e6 * (replayed.cpu - stored.cpu)) / messages,
    peakMegabytes: memory(pid).peakBytes / 1024 / 1024,
  };
}
