/** Runs in a thread of its own beside an attack: one PING after the other, and how long each PONG took. */
import { performance } from "node:perf_hooks";
import { parentPort, workerData } from "node:worker_threads";
import { openClient } from "./raw-client.mjs";

const parent = /** @type {import("node:worker_threads").MessagePort} */ (parentPort);
const client = await openClient(workerData.port, workerData.login, Buffer.alloc(64 * 1024));
/** @type {number[]} */
let times = [];
let sent = 0;
const send = () => {
  sent = performance.now();
  client.socket.write("PING\r\n");
};
client.onChunk = (/** @type {Buffer} */ chunk) => {
  if (!chunk.includes("PONG")) {
    client.socket.write("PONG\r\n");
    return;
  }
  times.push(performance.now() - sent);
  setTimeout(send, 1);
};
// Answers with the times since it was asked last, also of the PING that is under way.
parent.on("message", () => {
  parent.postMessage(times);
  times = [];
});
send();
parent.postMessage([]);
