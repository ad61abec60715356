/** What devices do: each publisher writes one message at a time, at an even rate. Answers with the server's CPU time. */
import { setTimeout as sleep } from "node:timers/promises";
import { exactCpuSeconds } from "../lib/processes.mjs";
import { openClient } from "./raw-client.mjs";
import { countMessages, frameOf, Traffic } from "./traffic.mjs";

const STUCK_MS = 20_000;

/**
 * @param {{ publishPort: number, subscribePort: number, pid: number, publishers: number,
 *   perSecond: number, seconds: number, warmupSeconds: number }} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run(job) {
  const subscriber = await openClient(job.subscribePort);
  await subscriber.exchange("SUB telemetry.> 1\r\n");
  const publishers = await Promise.all(
    Array.from({ length: job.publishers }, () => openClient(job.publishPort)),
  );
  const traffic = new Traffic({});
  let [sent, arrived] = [0, 0];
  subscriber.onChunk = (chunk) => (arrived += countMessages(chunk));
  const publish = () => publishers[sent++ % publishers.length]?.send(frameOf(traffic.next()));
  /** @param {number} seconds */
  const publishFor = async (seconds) => {
    const [began, first] = [performance.now(), sent];
    while (performance.now() - began < 1000 * seconds) {
      // A timer is late by a varying time, and catching up would put messages into one read.
      const due = began + (1000 * (sent - first)) / job.perSecond;
      await sleep(Math.max(1, due - performance.now()));
      publish();
    }
  };
  // The subscription may have to cross a link first.
  const isFlowing = () => arrived > 0;
  while (!isFlowing()) await publishFor(0.01);
  await publishFor(job.warmupSeconds);
  await sleep(200);
  sent = arrived = 0;
  const [before, began] = [exactCpuSeconds(job.pid), performance.now()];
  await publishFor(job.seconds);
  const [used, ended] = [exactCpuSeconds(job.pid) - before, performance.now()];
  const isComplete = () => arrived >= sent;
  while (!isComplete() && performance.now() - ended < STUCK_MS) await sleep(5);
  if (!isComplete()) throw new Error(`${arrived} of ${sent} messages arrived`);
  return { cpuMicros: (1e6 * used) / sent, rate: (1000 * sent) / (ended - began) };
}
