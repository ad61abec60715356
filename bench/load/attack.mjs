/** Sends one case of `attack-cases.mjs`, and answers with the server's CPU time and memory for each KB. */
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { cpuSeconds, memory } from "../lib/processes.mjs";
import { ATTACKS } from "./attack-cases.mjs";

/** @typedef {import("./attack-cases.mjs").Attack} Attack */

/** The limit for one connection, whatever the server does. */
const MAX_MS = 20_000;
/** The server has done its work when it has used no CPU for this long. */
const QUIET_MS = 300;
const WARM_UP = 3;

/** @param {{ index: number, port: number, pid: number, quick: boolean }} job */
export async function run({ index, port, pid, quick }) {
  const attack = /** @type {Attack} */ (ATTACKS[index]);
  const times = quick ? 1 : (attack.times ?? 1);
  for (let i = times > 1 ? WARM_UP : 0; i > 0; i--) await strike(attack, port, QUIET_MS);
  if (!quick) await quiet(pid);
  const [cpu, { residentBytes }] = [cpuSeconds(pid), memory(pid)];
  let sent = 0;
  for (let i = 0; i < times; i++) sent += await strike(attack, port, quick ? 20 : QUIET_MS);
  if (!quick) await quiet(pid);
  const grown = memory(pid).residentBytes - residentBytes;
  if (Number.isNaN(grown)) throw new Error("the server has ended");
  const cpuMs = (1000 * (cpuSeconds(pid) - cpu)) / (sent / 1024);
  return { cpuMs, kilobytes: Math.max(0, grown) / sent };
}

/** Returns the bytes sent. @param {Attack} attack @param {number} port @param {number} lingerMs */
async function strike(attack, port, lingerMs) {
  const socket = connect(port, "127.0.0.1").on("error", () => {});
  const closed = new Promise((resolve) => socket.once("close", resolve));
  const answer = () => Promise.race([new Promise((done) => socket.once("data", done)), closed]);
  if (attack.port === "client" || attack.port === "leaf") await answer();
  if (attack.opening !== undefined) {
    socket.write(attack.opening);
    await answer();
  }
  const before = socket.bytesWritten;
  if (attack.reads === false) socket.pause();
  else socket.resume();
  const sent = new Promise((done) => socket.write(attack.send(), done));
  await Promise.race([sent, closed, sleep(lingerMs < QUIET_MS ? 1000 : MAX_MS)]);
  const bytes = socket.bytesWritten - socket.writableLength - before;
  await Promise.race([closed, sleep(lingerMs)]);
  socket.destroy();
  return bytes;
}

/** @param {number} pid */
async function quiet(pid) {
  const end = Date.now() + MAX_MS;
  for (let last = -1, now = cpuSeconds(pid); now - last > 0.01 && Date.now() < end;) {
    last = now;
    await sleep(QUIET_MS);
    now = cpuSeconds(pid);
  }
}
