/**
 * A burst: one publisher at full speed, which waits for nothing but its own socket, and a receiver in a process of its own.
 * Answers with the messages a second until the last one came, and the share of all that came.
 */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { exactly } from "./blocks.mjs";
import { openClient } from "./raw-client.mjs";

/** @typedef {{ publishPort: number, subscribePort: number, messages: number, receiver: "raw" | "javascript" }} Job */

const PREFIX = "burst";
const INTEREST_MS = 10_000;

/** @param {Job} job */
export async function run(job) {
  const { done } = await start(job);
  const blocks = exactly(PREFIX, job.messages);
  const publisher = await openClient(job.publishPort);
  publisher.guard(() => {});
  await interest(publisher);
  const began = Date.now();
  await publish(publisher, blocks);
  const { count, lastAt } = await done;
  publisher.close();
  return { rate: (1000 * count) / (lastAt - began), arrived: (100 * count) / job.messages };
}

/**
 * Starts the receiver and waits until it has subscribed.
 * @param {Job} job
 * @returns {Promise<{ done: Promise<{ count: number, lastAt: number }> }>}
 */
async function start({ receiver, subscribePort, messages }) {
  const script = fileURLToPath(new URL("receiver.mjs", import.meta.url));
  const args = [script, receiver, subscribePort, `${PREFIX}.>`, messages].map(String);
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  process.once("exit", () => child.kill("SIGKILL"));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const first = await lines.next();
  if (first.value !== "ready") throw new Error(`the ${receiver} receiver did not start`);
  const done = lines.next().then(({ value }) => {
    if (value === undefined) throw new Error(`the ${receiver} receiver ended without a result`);
    return JSON.parse(value);
  });
  return { done };
}

/**
 * Waits until a request is no longer answered with "no responders": interest may have to cross a leaf link.
 * @param {import("./raw-client.mjs").RawClient} publisher
 */
async function interest(publisher) {
  const until = Date.now() + INTEREST_MS;
  await publisher.exchange("SUB inbox 1\r\n");
  for (;;) {
    publisher.reset();
    await publisher.exchange(`PUB ${PREFIX}.probe inbox 0\r\n\r\n`);
    if (publisher.received <= "PONG\r\nPING\r\n".length) return;
    if (Date.now() > until) throw new Error("no interest in the burst's subject");
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/**
 * @param {import("./raw-client.mjs").RawClient} publisher
 * @param {Buffer[]} blocks
 */
async function publish({ socket }, blocks) {
  let goOn = () => {};
  for (const event of ["drain", "close"]) socket.on(event, () => goOn());
  for (const block of blocks) {
    if (socket.destroyed || socket.write(block)) continue;
    await new Promise((resolve) => {
      goOn = () => resolve(undefined);
    });
  }
}
