/**
 * Scrapes `/metrics` of a server with many idle clients and leaf links, while another thread measures round trips.
 * Answers with the median over the scrapes of the longest round trip during each, in milliseconds.
 */
import { once } from "node:events";
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { summarize } from "../lib/statistics.mjs";
import { openLeaf } from "./leaf-storm.mjs";
import { openClient } from "./raw-client.mjs";

/**
 * @typedef {{ port: number, leafPort: number, httpPort: number, connections: number, leaves: number,
 *   scrapes: number, pauseMs: number }} Job
 */

const AT_A_TIME = 100;

/**
 * @param {Job} job
 * @returns {Promise<Record<string, number>>}
 */
export async function run({ port, leafPort, httpPort, connections, leaves, scrapes, pauseMs }) {
  const buffer = Buffer.alloc(64 * 1024);
  await inBatches(leaves, (i) => openLeaf({ leafPort, subscriptions: 1 }, buffer, String(i)));
  await inBatches(connections, () => openClient(port, {}, buffer));
  const thread = new Worker(new URL("ping-thread.mjs", import.meta.url), { workerData: { port } });
  await once(thread, "message");
  const longest = async () => {
    thread.postMessage("?");
    const [times] = await once(thread, "message");
    return Math.max(0, ...times);
  };
  const [delays, quiet, durations] = /** @type {[number[], number[], number[]]} */ ([[], [], []]);
  for (let i = 0; i < scrapes; i++) {
    await longest();
    await sleep(pauseMs);
    quiet.push(await longest());
    const began = performance.now();
    const body = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).arrayBuffer();
    durations.push(performance.now() - began);
    // Lets a round trip that the end of the scrape delayed finish.
    await sleep(10);
    delays.push(await longest());
    const text = Buffer.from(body).toString();
    const links = text.match(/^gnatsd_leafz_info\{/gm)?.length ?? 0;
    const clients = Number(/^gnatsd_varz_connections\S* (\d+)/m.exec(text)?.[1]);
    if (links !== leaves || clients !== connections + 1) {
      throw new Error(`the scrape reported ${clients} clients and ${links} links`);
    }
  }
  await thread.terminate();
  return {
    delayMs: summarize(delays)?.median ?? NaN,
    worstDelayMs: Math.max(...delays),
    quietMs: summarize(quiet)?.median ?? NaN,
    scrapeMs: summarize(durations)?.median ?? NaN,
  };
}

/**
 * @param {number} count
 * @param {(index: number) => Promise<unknown>} open
 */
async function inBatches(count, open) {
  for (let from = 0; from < count; from += AT_A_TIME) {
    const length = Math.min(AT_A_TIME, count - from);
    await Promise.all(Array.from({ length }, (_, i) => open(from + i)));
  }
}
