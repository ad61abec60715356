/**
 * Measures the office's commands for a fleet behind two fronts, of which most devices sleep. The linked
 * devices are the imitations of `load/imitation` and one real device, whose program answers.
 *
 *     node bench/sleeping-fleet.mjs [LINKED] [SLEEPING]     10,000 and 90,000 by default
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { addDevices, calm, createCluster, startCluster, until } from "./lib/generated-cluster.mjs";
import { memory } from "./lib/processes.mjs";
import { cell, machine, short } from "./lib/report.mjs";
import { freePort, frondSide, startServer } from "./lib/servers.mjs";
import { summarize } from "./lib/statistics.mjs";
import { imitatedDevices } from "./load/real-fleet/imitations.mjs";
import { FULL } from "./load/real-fleet/return.mjs";
import { buildImitation, keptFolder } from "./rows/large-fleet.mjs";

const ROUNDS = 3;
/** Each `frond fleet add` takes this many names. */
const PART = 10_000;
/** The servers of a large fleet may never be calm. */
const CALM_SECONDS = 15;
const SERVE_REUSE = 11_000;
const [linked = 10_000, sleeping = 90_000] = process.argv.slice(2).map(Number);

const imitation = buildImitation();
if (imitation instanceof Error) throw imitation;
const side = frondSide(process.execPath, []);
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

/**
 * Prints each round at once. A failed round is printed too, and the others still run.
 * @param {string} title @param {(round: number) => Promise<unknown>} work
 */
async function measure(title, work, pause = 0) {
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all([calm([...members, ...fronts], CALM_SECONDS), sleep(pause)]);
    try {
      rounds.push(await secondsOf(() => work(round)));
      console.log(`  round ${round + 1}: ${rounds.at(-1)?.toFixed(1)} s`);
    } catch (error) {
      console.log(`  round ${round + 1} has failed: ${String(error)}`);
      process.exitCode = 1;
    }
  }
  console.log(`${title}, in s: ${cell(summarize(rounds))}`);
}

/** @param {string} title @param {string} pattern @param {number} count the imitations that it matches */
function measureRequest(title, pattern, count) {
  const delivered = async () => (await devices.counts())["requests"] ?? 0;
  return measure(title, async (round) => {
    const before = await delivered();
    await office("request", pattern, "valve", "close", "--no-wait", `--id=to-${count}-${round}`);
    await until("all have the request", 300, async () => (await delivered()) >= before + count);
  });
}

/** Each scrape comes after `serve` has stopped reusing the last list. @param {string} title */
async function measureScrape(title) {
  const port = await freePort();
  const serving = office("serve", `--port=${port}`);
  const { child } = serving;
  const end = () => child.kill();
  process.on("exit", end);
  const url = `http://127.0.0.1:${port}`;
  await until("serve listens", 60, () =>
    fetch(`${url}/ui/`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  const scrape = async () => {
    const text = await (await fetch(`${url}/metrics`)).text();
    const series = text.split("\n").filter((line) => line.startsWith("frond_")).length;
    console.log(`  ${series} series in ${short(text.length / 1e6)} MB`);
    if (!/^frond_fleet_complete 1$/m.test(text)) throw new Error("the metrics are incomplete");
  };
  await measure(title, scrape, SERVE_REUSE);
  console.log(`Peak MB of serve: ${short(memory(Number(child.pid)).peakBytes / 1e6)}`);
  end();
  await serving;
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
  program.subscribe("valve", { callback: (_, request) => void request.respond("closed") });
}

console.log(`Frond ${side.version}; ${machine()}; medians of ${ROUNDS} rounds`);
await fleet("issue", "acme", "real");
const names = await addDevices(cluster, "pump", linked);
await fleet("issue", "acme", "--names=pump");
const shape = { ...FULL, backlog: 1 };
const devices = await imitatedDevices({ imitation, dir, names, leafPort }, shape, cluster.fronts);
await devices.comeBack();
await startRealDevice();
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
await measureRequest(
  "A request to a tenth of the linked devices, until each has it",
  "pump-*0",
  Math.ceil(linked / 10),
);
await measureScrape("A scrape of serve");
// Once device.conf has changed, `issue` also reads all statuses.
const conf = join(dir, "acme/device.conf");
writeFileSync(conf, readFileSync(conf, "utf8").replace("linger: 1s", "linger: 2s"));
await measure("Issuing one device", (round) => fleet("issue", "acme", `new-${round}`));
await measureRequest("A request to all, until each linked device has it", "*", linked);
showMemory("after the requests");
await measureScrape("A scrape while the sleeping devices' requests wait");
showMemory("at the end");
await devices.stop();
await stop();
process.exit();
