/**
 * Fills a leaf node's spool while nobody at the hub subscribes, then subscribes or creates a stream
 * there, and waits for the whole backlog.
 */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { cpuSeconds, memory } from "../lib/processes.mjs";
import { exactly } from "./blocks.mjs";
import { openClient } from "./raw-client.mjs";
import { countMessages } from "./traffic.mjs";

const SUBJECT = "orders.>";

/**
 * @param {{ publishPort: number, subscribePort: number, pid: number, messages: number, toStream?: boolean }} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run({ publishPort, subscribePort, pid, messages, toStream }) {
  const mark = () => ({ at: performance.now() / 1000, cpu: cpuSeconds(pid) });
  const blocks = exactly("orders", messages);
  const publisher = await openClient(publishPort);
  const began = mark();
  for (const block of blocks) {
    if (!publisher.socket.write(block)) await once(publisher.socket, "drain");
  }
  await publisher.exchange("");
  const stored = mark();
  publisher.close();

  await (toStream ? fillStream : receiveAll)(subscribePort, messages);
  const replayed = mark();
  return {
    storeRate: messages / (stored.at - began.at),
    rate: messages / (replayed.at - stored.at),
    storeCpuMicros: (1e6 * (stored.cpu - began.cpu)) / messages,
    cpuMicros: (1e6 * (replayed.cpu - stored.cpu)) / messages,
    peakMegabytes: memory(pid).peakBytes / 1024 / 1024,
  };
}

/** @param {number} port @param {number} messages */
async function receiveAll(port, messages) {
  const subscriber = await openClient(port);
  let arrived = 0;
  await new Promise((resolve) => {
    subscriber.onChunk = (chunk) => (arrived += countMessages(chunk)) >= messages && resolve(null);
    subscriber.socket.write(`SUB ${SUBJECT} 1\r\n`);
  });
  subscriber.close();
}

/** @param {number} port @param {number} messages */
async function fillStream(port, messages) {
  const nc = await connect({ port });
  const stored = async (/** @type {string} */ verb, body = "") => {
    const answer = await nc.request(`$JS.API.STREAM.${verb}.ORDERS`, body, { timeout: 60_000 });
    return JSON.parse(answer.string()).state.messages;
  };
  await stored("CREATE", JSON.stringify({ name: "ORDERS", subjects: [SUBJECT] }));
  while ((await stored("INFO")) < messages) await sleep(20);
  await nc.close();
}
