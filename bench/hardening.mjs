/**
 * What attacks cost a server, Frond beside nats-server: CPU time and memory for each kilobyte sent. CPU time is the
 * process' own, so a busy machine matters little. Writes `bench/hardening.md`.
 *
 *   node bench/hardening.mjs [WORDS…]     only attacks whose name holds one of these; other rows stay as they are
 *
 * To add a row: one entry in `attacks/index.mjs`.
 */
import { connect } from "node:net";
import { readFileSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { ATTACKS } from "./attacks/index.mjs";
import { cpuSeconds, memory } from "./lib/processes.mjs";
import { machine } from "./lib/report.mjs";
import { freePort, frondSide, natsSide, startServer } from "./lib/servers.mjs";

/**
 * @typedef {import("./attacks/index.mjs").Attack} Attack
 * @typedef {import("./lib/servers.mjs").Side} Side
 * @typedef {{ cpu: number, memory: number, sent: number, ended: boolean }} Cost ms and bytes per KB, and KB
 */

/** An attack's connection lasts no longer, whatever the server does. */
const MAX_MS = 20_000;
/** The server has done its work when it used no CPU for so long. */
const QUIET_MS = 300;
const WARM_UP = 3;
/** Allowed: twice the reference's, or this. */
const FREE_MS = 1;

/** @param {Attack} attack @param {number} port @returns {Promise<number>} bytes sent */
async function strike(attack, port) {
  const socket = connect(port, "127.0.0.1");
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.on("error", () => {});
  const began = Date.now();
  const answer = () => Promise.race([new Promise((done) => socket.once("data", done)), closed]);
  if (attack.port === "client" || attack.port === "leaf") await answer();
  if (attack.opening !== undefined) {
    socket.write(attack.opening);
    await answer();
  }
  const before = socket.bytesWritten;
  if (attack.reads === false) socket.pause();
  else socket.on("data", () => {});
  const sent = new Promise((done) => socket.write(attack.send(), done));
  await Promise.race([sent, closed, sleep(MAX_MS - (Date.now() - began), null, { ref: false })]);
  const bytes = socket.bytesWritten - socket.writableLength - before;
  await Promise.race([closed, sleep(QUIET_MS)]);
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

/** @param {Side} side @param {Attack} attack @returns {Promise<Cost>} */
async function measure(side, attack) {
  const ports = { leaf: await freePort(), websocket: await freePort(), monitor: await freePort() };
  const server = await startServer(
    side,
    `${attack.accounts ?? "authorization { user: u, password: p }"}
http: "127.0.0.1:${ports.monitor}"
leafnodes { host: 127.0.0.1, port: ${ports.leaf}, compression: s2_fast, authorization { user: u, password: p } }
websocket { host: 127.0.0.1, port: ${ports.websocket}, no_tls: true, compression: true }`,
  );
  const port = attack.port === "client" ? server.port : ports[attack.port];
  try {
    const times = attack.times ?? 1;
    // Code that runs for the first time is slow in any runtime with a compiler of its own.
    for (let i = times > 1 ? WARM_UP : 0; i > 0; i--) await strike(attack, port);
    await quiet(server.pid);
    const cpu = cpuSeconds(server.pid);
    const { residentBytes } = memory(server.pid);
    let sent = 0;
    for (let i = 0; i < times; i++) sent += await strike(attack, port);
    await quiet(server.pid);
    const kilobytes = sent / 1024;
    const used = (cpuSeconds(server.pid) - cpu) * 1000;
    const grown = Math.max(0, memory(server.pid).residentBytes - residentBytes);
    return {
      cpu: used / kilobytes,
      memory: grown / kilobytes,
      sent: kilobytes,
      ended: used !== used,
    };
  } finally {
    await server.stop();
  }
}

const file = fileURLToPath(new URL("results/hardening.md", import.meta.url));
const words = process.argv.slice(2);
const isChosen = (/** @type {Attack} */ { name }) =>
  words.length === 0 || words.some((word) => name.includes(word));
const before = readFileSync(file, "utf8").split("\n");
const ours = frondSide(process.execPath, []);
const theirs = natsSide();
const lines = [
  "| attack | sent | CPU, Frond | CPU, nats-server | allowed | memory, Frond | memory, nats-server |",
  "| --- | --- | --- | --- | --- | --- | --- |",
];
let isMet = true;
for (const attack of ATTACKS) {
  if (!isChosen(attack)) {
    lines.push(...before.filter((line) => line.startsWith(`| ${attack.name} `)));
    continue;
  }
  const [frond, nats] = [await measure(ours, attack), await measure(theirs, attack)];
  const allowed = Math.max(FREE_MS, 2 * (nats.ended ? 0 : nats.cpu));
  const isFine = !frond.ended && frond.cpu <= allowed;
  isMet &&= isFine;
  const cpu = (/** @type {Cost} */ cost) => (cost.ended ? "ended" : `${cost.cpu.toFixed(2)} ms`);
  const ram = (/** @type {Cost} */ cost) =>
    cost.ended ? "" : `${(cost.memory / 1024).toFixed(1)} KB`;
  const size = `${Math.round(frond.sent)} KB`;
  const limit = `${allowed.toFixed(2)} ms${isFine ? "" : " **missed**"}`;
  const cells = [attack.name, size, cpu(frond), cpu(nats), limit, ram(frond), ram(nats)];
  lines.push(`| ${cells.join(" | ")} |`);
  console.log(lines.at(-1));
}
const text = `# What attacks cost

\`node bench/hardening.mjs\` sends what a stranger or a user with few rights may send, and reads what it cost the server for
each kilobyte sent: CPU time of the process, and memory that it still held afterwards. Frond may use twice what \`nats-server\`
uses, or ${FREE_MS} ms, whichever is more.

Frond ${ours.version}, nats-server ${theirs.version}; ${machine()}.

${lines.join("\n")}
`;
writeFileSync(file, text);
process.exitCode = isMet ? 0 : 1;
