/**
 * Measures the office's commands for a fleet behind two fronts, of which most devices sleep. The linked
 * devices are the imitations of `load/imitation` and one real device, whose program answers.
 *
 *     node bench/sleeping-fleet.mjs [LINKED] [SLEEPING]     10,000 and 90,000 by default
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { newestNode } from "../scripts/newest-node.mjs";
import { addDevices, calm, createCluster, startCluster } from "./lib/generated-cluster.mjs";
import { memory } from "./lib/processes.mjs";
import { machine } from "./lib/report.mjs";
import { freePort, frondSide, startServer } from "./lib/servers.mjs";
import { summarize } from "./lib/statistics.mjs";
import { FULL, imitatedDevices } from "./load/real-fleet/return.mjs";
import { buildImitation, keptFolder } from "./rows/large-fleet.mjs";

const ROUNDS = 3;
/** Each `frond fleet add` takes this many names. */
const PART = 10_000;
const [linked = 10_000, sleeping = 90_000] = process.argv.slice(2).map(Number);

const imitation = buildImitation();
if (imitation instanceof Error) throw imitation;
const side = frondSide(newestNode({ install: true }) ?? process.execPath, []);
const cluster = await createCluster(side, keptFolder(), true);
const { dir, fleet, leafPort } = cluster;
const { members, fronts, stop } = await startCluster(cluster, join(dir, "stores"));
const office = (/** @type {string[]} */ ...words) => fleet("--context=acme", ...words);

/** @param {() => Promise<unknown>} work */
async function secondsOf(work) {
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}

/** @param {string} title @param {(round: number) => Promise<unknown>} work */
async function measure(title, work) {
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++) {
    await calm([...members, ...fronts]);
    rounds.push(await secondsOf(() => work(round)));
  }
  const { median = 0, least = 0, most = 0 } = summarize(rounds) ?? {};
  console.log(`${title}: ${median.toFixed(1)} s (${least.toFixed(1)} to ${most.toFixed(1)})`);
}

/** @param {string} when */
function showMemory(when) {
  const peaks = (/** @type {{ pid: number }[]} */ some) =>
    some.map(({ pid }) => Math.round(memory(pid).peakBytes / 1e6)).join(", ");
  console.log(`Peak MB ${when}: members ${peaks(members)}; fronts ${peaks(fronts)}`);
}

async function startRealDevice() {
  const [port, folder] = [await freePort(), join(dir, "real")];
  await fleet("install", "acme/devices/real.tar", `--dir=${folder}`);
  const config = readFileSync(join(folder, "server.conf"), "utf8")
    .replace(":4222", `:${port}`)
    .replace(/^(?:http|mqtt)\b.*/gm, "");
  await startServer(side, config, { port, dir: folder });
  const program = await connect({ port });
  return program.subscribe("valve", { callback: (_, request) => void request.respond("closed") });
}

console.log(`Frond ${side.version}; ${machine()}; medians of ${ROUNDS} rounds`);
await fleet("issue", "acme", "real");
const names = await addDevices(cluster, "pump", linked);
await fleet("issue", "acme", "--names=pump");
const shape = { ...FULL, backlog: 1 };
const devices = await imitatedDevices({ imitation, dir, names, leafPort }, shape, cluster.fronts);
await devices.comeBack();
const valve = await startRealDevice();
showMemory(`with ${linked} linked devices`);

const parts = [];
for (let added = 0; added < sleeping; added += PART) {
  const count = Math.min(PART, sleeping - added);
  parts.push(await secondsOf(() => addDevices(cluster, `sleeper${parts.length}`, count)));
  console.log(`Adding up to ${added + count} sleeping devices: ${parts.at(-1)?.toFixed(1)} s`);
}
showMemory(`with ${sleeping} sleeping ones too`);

await measure("The list", async () => {
  // The exit code is not 0 while a device is offline.
  const { stdout, stderr } = await office("ls", "--json").catch((error) => error);
  if (stdout === "") throw new Error(`the list has failed: ${stderr}`);
  /** @type {{ state: string }[]} */
  const rows = JSON.parse(stdout);
  const online = rows.filter(({ state }) => state === "online").length;
  if (rows.length !== linked + sleeping + 1 || online !== linked + 1)
    throw new Error(`the list has ${rows.length} devices, and ${online} are online`);
});
await measure("A request to one device, until its answer", () =>
  office("request", "real", "valve", "close"),
);
await measure("A request to all, until each linked device has it", async (round) => {
  await office("request", "*", "valve", "close", "--no-wait", `--id=all-${round}`);
  const isDelivered = async () =>
    valve.getReceived() > ROUNDS + round &&
    Number((await devices.counts())["requests"]) >= linked * (round + 1);
  while (!(await isDelivered())) await sleep(250);
});
showMemory("at the end");
await devices.stop();
await stop();
process.exit(0);
