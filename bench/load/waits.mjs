/** Plays each case of `wait-cases.mjs`, and answers with the longest wait of another account for a PONG. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { openClient } from "./raw-client.mjs";
import { manySubscriptions, SUBSCRIPTIONS, WAITS } from "./wait-cases.mjs";

/** @param {{ port: number, leaf: number, monitor: number, quick: boolean }} job */
export async function run({ quick, ...ports }) {
  const client = await openClient(ports.port, { user: "a", pass: "a" });
  await client.exchange(manySubscriptions(SUBSCRIPTIONS));
  const system = await openClient(ports.port, { user: "s", pass: "s" });
  const workerData = { port: ports.port, login: { user: "b", pass: "b" } };
  const thread = new Worker(new URL("ping-thread.mjs", import.meta.url), { workerData });
  await once(thread, "message");
  /** @type {Record<string, number>} */
  const longest = {};
  for (const wait of WAITS) {
    // The first time compiles the code.
    for (let times = quick ? 1 : 2; times > 0; times--) {
      await wait.run({ ...ports, client, system });
      await sleep(quick ? 10 : 200);
      thread.postMessage("?");
      longest[wait.name] = Math.max(0, ...(await once(thread, "message"))[0]);
    }
  }
  return longest;
}
