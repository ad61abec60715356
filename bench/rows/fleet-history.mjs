/**
 * Rows for the office of a fleet whose 1,000 devices are all asked every 10 minutes. The history is
 * planted in one nats-server, in the formats of the manager and the devices. Ten devices have slept
 * for the last 17 hours, whose IDs are therefore open. The figures come from /proc, and need Linux.
 */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, headers } from "@nats-io/transport-node";
import { consumerSettings } from "../../dist/src/fleet/contract/settings.js";
import { inParallel } from "../../dist/src/runtime/in-parallel.js";
import { FleetManager } from "../../dist/src/office/manager/index.js";
import { writeNotes } from "../../dist/src/office/manager/requests/records.js";
import { freePort, natsSide } from "../lib/servers.mjs";

/**
 * @typedef {import("./row.mjs").Context} Context
 * @typedef {import("../../dist/src/office/manager/api.js").JetStreamApi} Api
 * @typedef {{ context: Context, port: number, api: Api, names: string[], rounds: number }} Site
 */

const [DEVICES, QUICK_DEVICES, SLEEPING] = [1000, 20, 10];
const SLEPT_ROUNDS = 102;
const STATUS = JSON.stringify({ version: 1, frond: "0.5.0", store: { id: "0123456789" } });
const PRINT_USAGE = `data:text/javascript,process.on("exit",()=>console.error(JSON.stringify(process.resourceUsage())))`;

/** @param {Record<string, string>} fields */
function headersOf(fields) {
  const head = headers();
  for (const [name, value] of Object.entries(fields)) head.set(name, value);
  return head;
}

/** The first round that the sleeping devices have missed. @param {number} rounds */
const firstMissed = (rounds) => Math.max(0, rounds - SLEPT_ROUNDS);

/** Stores one request to all devices, and the results of those that are awake. @param {Pick<Site, "api" | "names" | "rounds">} site @param {number} round */
export async function plant({ api, names, rounds }, round) {
  const [id, seq] = [randomBytes(6).toString("hex"), round * names.length];
  const shared = { id, seq, time: Date.now(), ttl: 0, subject: "report" };
  const digest = randomBytes(8).toString("hex");
  await writeNotes(
    api,
    names.map((name, i) => ({
      name,
      ...shared,
      digest,
      event: "planned",
      consumer: [shared.time - i, round, seq],
    })),
  );
  for (const name of names) {
    const head = headersOf({ "Frond-Request": id, "Nats-Msg-Id": `${id}/${name}/0` });
    if (name === names.at(-1)) await api.publish(`commands.${name}.report`, `${round}`, head);
    else api.nc.publish(`commands.${name}.report`, `${round}`, { headers: head });
  }
  await writeNotes(
    api,
    names.map((name, i) => ({
      name,
      ...shared,
      event: "sent",
      seq: seq + i + 1,
      time: shared.time + (i >> 5),
    })),
  );
  const done = { headers: headersOf({ "Frond-State": "done" }) };
  for (const name of names.slice(round < firstMissed(rounds) ? 0 : SLEEPING))
    api.nc.publish(
      `fleet.result.${name}.${id}`,
      JSON.stringify({ pressure: Math.random(), round }),
      done,
    );
}

/** Adds devices that have taken all commands so far. @param {Api} api @param {string[]} names */
const addAtEnd = (api, names) =>
  inParallel(names, 16, async (name) => {
    const config = { ...consumerSettings(name, [`commands.${name}.>`]), deliver_policy: "new" };
    await api.call(`CONSUMER.CREATE.FLEET_COMMANDS.${name}`, {
      stream_name: "FLEET_COMMANDS",
      config,
    });
    await api.publish(`fleet.status.${name}`, STATUS, headers());
  });

/** The CPU seconds and the peak memory of a running process. @param {number | undefined} pid */
function usageOf(pid) {
  const [user, system] = (readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1] ?? "")
    .split(" ")
    .slice(11);
  const peak = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
  return { cpu: (Number(user) + Number(system)) / 100, megabytes: Number(peak) / 1024 };
}

/** @param {Site} site @param {string[]} args */
function startFleet({ context: { side }, port }, ...args) {
  const login = ["--no-context", "-s", `127.0.0.1:${port}`];
  return spawn(side.command, [
    "--import",
    PRINT_USAGE,
    join(side.root, "dist/bin/frond.js"),
    ...login,
    "fleet",
    ...args,
  ]);
}

/** @param {Site} site @param {string} expected a part of the output @param {string[]} args */
async function runFleet(site, expected, ...args) {
  const child = startFleet(site, ...args);
  const said = (await Promise.all([text(child.stdout), text(child.stderr)])).join("");
  if (!said.includes(expected))
    throw new Error(`frond fleet ${args[0]} said: ${said.slice(-1000)}`);
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(said.slice(said.lastIndexOf("{")));
  return { cpu: (userCPUTime + systemCPUTime) / 1e6, megabytes: maxRSS / 1024 };
}

/** @param {Site} site */
async function measureServe(site) {
  const { names, rounds, context } = site;
  const port = await freePort();
  const serving = startFleet(site, "serve", "--port", `${port}`);
  const get = async (/** @type {string} */ path) =>
    (await fetch(`http://127.0.0.1:${port}${path}`)).text();
  /** Scrapes until the count is right, and resolves with the CPU time so far. */
  const counted = async (/** @type {number} */ count) => {
    const line = `{state="done"} ${count * names.length - (count - firstMissed(rounds)) * SLEEPING}\n`;
    // `serve` reuses a reading for up to 10 s.
    do await sleep(context.quick ? 1100 : 11_000);
    while (!(await get("/metrics")).includes(line));
    return usageOf(serving.pid).cpu;
  };
  try {
    await once(serving.stdout, "data");
    const firstCpu = await counted(rounds);
    await plant(site, rounds);
    const before = await counted(rounds + 1);
    await sleep(context.quick ? 0 : 11_000);
    await get(`/ui/api/device?name=${names.at(-1)}`);
    const { total } = JSON.parse(await get(`/ui/api/results?name=${names.at(-1)}`));
    if (total !== rounds + 1) throw new Error(`the device's page has ${total} requests`);
    const { cpu, megabytes } = usageOf(serving.pid);
    return { firstCpu, refreshCpu: before - firstCpu, pageCpu: cpu - before, serveMb: megabytes };
  } finally {
    serving.kill();
  }
}

/**
 * @param {Context} context @param {number} rounds
 * @param {(site: Site, hubPid: number | undefined) => Promise<Record<string, number>>} measure
 */
async function withSite(context, rounds, measure) {
  if (process.platform !== "linux") return context.skip("it needs /proc");
  const dir = mkdtempSync(join(tmpdir(), "frond-bench-history-"));
  process.once("exit", () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
  const names = Array.from(
    { length: context.quick ? QUICK_DEVICES : DEVICES },
    (_, i) => `pump-${i}`,
  );
  const config = `jetstream { store_dir: ${JSON.stringify(dir)} }`;
  const { port, pid } = await context.start(config, natsSide());
  const nc = await connect({ servers: `127.0.0.1:${port}` });
  try {
    const manager = new FleetManager(nc, { timeout: 60_000 });
    const { api } = manager;
    const site = { context, port, api, names, rounds: context.quick ? 3 : rounds };
    await manager.init();
    // The default window would keep the IDs of a whole planted week in the hub's memory.
    await api.updateStream({
      ...(await api.existingStream("FLEET_COMMANDS")).config,
      duplicate_window: 1e9,
    });
    return await measure(site, pid);
  } finally {
    await nc.close();
  }
}

/** @param {Site} site @param {number | undefined} pid */
async function measureHistory(site, pid) {
  const { api, names, rounds } = site;
  for (let round = 0; round < rounds; round++) {
    if (round === firstMissed(rounds)) await addAtEnd(api, names.slice(0, SLEEPING));
    await plant(site, round);
  }
  await addAtEnd(api, names.slice(SLEEPING));
  const served = await measureServe(site);
  const mistype = async (/** @type {string} */ id) =>
    (await runFleet(site, "has no request", "result", id)).cpu;
  const [searchCpu, repeatCpu] = [await mistype("typo"), await mistype("other-typo")];
  const results = ((rounds + 1 - firstMissed(rounds)) * (names.length - SLEEPING)).toLocaleString(
    "en",
  );
  const pruned = await runFleet(site, `Kept ${results} old results`, "prune", "--results", "0s");
  return {
    ...served,
    searchCpu,
    repeatCpu,
    pruneCpu: pruned.cpu,
    pruneMb: pruned.megabytes,
    hubMb: usageOf(pid).megabytes,
  };
}

/** The oldest request is still open, so each later ID needs a purge of its own. @param {Site} site @param {number | undefined} pid */
async function measureOpenRequest(site, pid) {
  const { api, names, rounds } = site;
  await addAtEnd(api, names.slice(0, SLEEPING));
  await plant({ api, names, rounds: 0 }, 0);
  const awake = names.map((name, i) => (i < SLEEPING ? `spare-${i}` : name));
  for (let round = 1; round <= rounds; round++)
    await plant({ api, names: awake, rounds: Infinity }, round);
  await addAtEnd(api, awake);
  const before = usageOf(pid).cpu;
  const { cpu } = await runFleet(site, `results of ${rounds} requests`, "prune", "--results", "0s");
  return { pruneCpu: cpu, hubCpu: usageOf(pid).cpu - before };
}

/** @param {string} age @param {number} rounds @returns {import("./row.mjs").Row} */
function historyRow(age, rounds) {
  const name = `fleet history of ${age}`;
  /** @type {(label: string, unit: string, below?: number) => import("./row.mjs").Metric} */
  const cost = (label, unit, below) => ({
    label: `${name}: ${label}`,
    unit,
    better: "lower",
    ...(below && { below }),
  });
  return {
    name,
    frondOnly: true,
    timeoutMs: 1_800_000,
    metrics: {
      firstCpu: cost("CPU of the first count", "s"),
      refreshCpu: cost("CPU of a refresh of /metrics", "s", 1),
      pageCpu: cost("CPU of a device's page", "s", 1),
      serveMb: cost("peak memory of serve", "MB", 300),
      searchCpu: cost("CPU of the first mistyped ID", "s"),
      repeatCpu: cost("CPU of a later mistyped ID", "s", 3),
      pruneCpu: cost("CPU of prune --results", "s", 30),
      pruneMb: cost("peak memory of prune --results", "MB", 300),
      hubMb: cost("peak memory of the hub", "MB"),
    },
    run: (context) => withSite(context, rounds, measureHistory),
  };
}

const OPEN_REQUEST = "fleet history of a day behind an open request";
/** @type {import("./row.mjs").Row} */
const openRequestRow = {
  name: OPEN_REQUEST,
  frondOnly: true,
  timeoutMs: 1_800_000,
  metrics: {
    pruneCpu: { label: `${OPEN_REQUEST}: CPU of prune --results`, unit: "s", better: "lower" },
    hubCpu: { label: `${OPEN_REQUEST}: CPU of the hub`, unit: "s", better: "lower" },
  },
  run: (context) => withSite(context, 144, measureOpenRequest),
};

export const fleetHistoryRows = [
  historyRow("17 hours", 102),
  historyRow("a week", 1008),
  openRequestRow,
];
