/**
 * A row for a fleet in the streams of three nats-server members. Every device has its consumer and a
 * status, and one of them is a running Frond with the usual permissions. The others are offline,
 * and the benchmark publishes their results.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, headers } from "@nats-io/transport-node";
import { devicePermissions } from "../../dist/src/fleet/contract/names.js";
import { inParallel } from "../../dist/src/runtime/in-parallel.js";
import { FleetManager } from "../../dist/src/office/manager/index.js";
import { freePort, natsSide } from "../lib/servers.mjs";

/** @typedef {import("./row.mjs").Context} Context */

const DEVICES = 10_000;
const QUICK_DEVICES = 20;
const COMMAND = JSON.stringify({ valve: "close", reason: "maintenance" }).padEnd(50);
const ANSWER = JSON.stringify({ valve: "closed", pressure: 4.2 }).padEnd(50);
const STATUS = JSON.stringify({
  version: 1,
  frond: "0.4.0",
  uptime: 86_400,
  backlog: { msgs: 0, bytes: 0, oldest_age: 0 },
  discards: {},
  store: { id: "0123456789abcdef" },
});
const NAME = "fleet in streams, 10,000 devices";

/** @param {Context} context @param {string} dir */
async function startHub({ start }, dir) {
  const routes = [await freePort(), await freePort(), await freePort()];
  const leafPort = await freePort();
  const device = `{ user: d0, password: p, permissions: ${JSON.stringify(devicePermissions("d0"))} }`;
  const members = [];
  for (const [i, route] of routes.entries()) {
    const config = `server_name: n${i}, jetstream { store_dir: ${JSON.stringify(join(dir, `n${i}`))} }
      accounts { APP { jetstream: enabled, users: [{ user: office, password: p }, ${device}] } }
      leafnodes { host: 127.0.0.1, port: ${i === 0 ? leafPort : await freePort()}, no_advertise: true }
      cluster { name: hub, host: 127.0.0.1, port: ${route}
        routes: ${JSON.stringify(routes.map((port) => `nats://127.0.0.1:${port}`))} }`;
    members.push(await start(config, natsSide()));
  }
  return { server: `127.0.0.1:${members[0]?.port}`, leafPort };
}

/**
 * Resolves with the output of `frond fleet`, whose exit code is 1 while devices are offline.
 * @param {Context} context @param {string} server @param {string[]} args
 * @returns {Promise<string>}
 */
function fleet({ side }, server, ...args) {
  const login = ["--no-context", "-s", server, "--user", "office", "--password", "p"];
  const command = [join(side.root, "dist/bin/frond.js"), ...login, "fleet", ...args];
  return new Promise((resolve, reject) => {
    execFile(side.command, command, { maxBuffer: 2 ** 26 }, (_, out, err) =>
      err.replaceAll(/^.*: \d+ %\n/gm, "") === "" ? resolve(out) : reject(new Error(err)),
    );
  });
}

/** The TCP payload of the device's link, in both directions. @param {number} port */
async function wireBytes(port) {
  const { remotes } = /** @type {any} */ (
    await (await fetch(`http://127.0.0.1:${port}/linkz`)).json()
  );
  return Number(remotes[0].in?.wire_bytes) + Number(remotes[0].out.wire_bytes);
}

/**
 * @param {Context} context
 * @param {{ server: string, httpPort: number, names: string[] }} site
 * @param {import("@nats-io/transport-node").NatsConnection} office
 */
async function measureRequests(context, { server, httpPort, names }, office) {
  const manager = new FleetManager(office);
  const count = context.quick ? 2 : 50;
  const before = await wireBytes(httpPort);
  for (let left = count; left > 0; left--)
    await manager.results((await manager.request("d0", "motor", COMMAND)).id, { wait: true });
  const requestBytes = ((await wireBytes(httpPort)) - before) / count;
  const sentAt = performance.now();
  await fleet(context, server, "request", "d*", "motor", COMMAND, "--id", "all", "--no-wait");
  const requestMs = performance.now() - sentAt;
  const readMs = async (/** @type {string} */ summary) => {
    const readAt = performance.now();
    const last = (await fleet(context, server, "result", "all")).split("\n").at(-2);
    if (last?.replaceAll(",", "") !== summary) throw new Error(`frond fleet result said: ${last}`);
    return performance.now() - readAt;
  };
  await manager.results("all", { devices: ["d0"], wait: true });
  const waitingMs = await readMs(`1 done ${names.length - 1} waiting`);
  const done = headers();
  done.set("Frond-State", "done");
  await inParallel(names.slice(1), 100, async (name) => {
    await office.request(`fleet.result.${name}.all`, ANSWER, { headers: done, timeout: 10_000 });
  });
  return { requestBytes, requestMs, waitingMs, resultsMs: await readMs(`${names.length} done`) };
}

/** @param {Context} context @param {string} dir */
async function measure(context, dir) {
  const names = Array.from({ length: context.quick ? QUICK_DEVICES : DEVICES }, (_, i) => `d${i}`);
  const { server, leafPort } = await startHub(context, dir);
  const init = () => fleet(context, server, "init", "--replicas", "3");
  // After a split vote, a new cluster's election outlasts the command's own retries.
  await init().catch(init).catch(init);
  const addedAt = performance.now();
  await fleet(context, server, "add", ...names);
  const addMs = performance.now() - addedAt;
  const office = await connect({ servers: server, user: "office", pass: "p" });
  // The real device, d0, would take an earlier status for that of a replaced disk, and report it.
  await inParallel(names.slice(1), 100, async (name) => {
    await office.request(`fleet.status.${name}`, STATUS, { timeout: 10_000 });
  });
  const httpPort = await freePort();
  const device =
    await context.start(`http: "127.0.0.1:${httpPort}", store_dir: ${JSON.stringify(join(dir, "d0"))}
    leafnodes { remotes: [{ url: "nats://d0:p@127.0.0.1:${leafPort}", fleet: true }] }`);
  const program = await connect({ servers: `127.0.0.1:${device.port}` });
  const commands = program.subscribe("commands.d0.valve")[Symbol.asyncIterator]();
  const command = async () => {
    const sentAt = performance.now();
    office.publish("commands.d0.valve", COMMAND);
    await commands.next();
    const delay = performance.now() - sentAt;
    // The next command must not wait for this one's acknowledgement.
    await sleep(50);
    return delay;
  };
  await command();
  await sleep(context.quick ? 0 : 5000);
  const connectBytes = await wireBytes(httpPort);
  const delays = [];
  for (let left = context.quick ? 3 : 101; left > 0; left--) delays.push(await command());
  const commandBytes = ((await wireBytes(httpPort)) - connectBytes) / delays.length;
  const listedAt = performance.now();
  const [title] = (await fleet(context, server)).split("\n", 1);
  const listMs = performance.now() - listedAt;
  program.subscribe("commands.d0.motor", { callback: (_, m) => void m.respond(ANSWER) });
  const requests = await measureRequests(context, { server, httpPort, names }, office);
  await Promise.all([office.close(), program.close()]);
  if (!title?.startsWith("1 online")) throw new Error(`frond fleet said: ${title}`);
  const delayMs = delays.toSorted((a, b) => a - b)[delays.length >> 1] ?? Number.NaN;
  return { listMs, addMs, delayMs, commandBytes, connectBytes, ...requests };
}

/** @type {(label: string, unit: string, more?: object) => import("./row.mjs").Metric} */
const cost = (label, unit, more) => ({
  label: `${NAME}: ${label}`,
  unit,
  better: "lower",
  ...more,
});

/** @type {import("./row.mjs").Row[]} */
export const fleetStreamRows = [
  {
    name: NAME,
    frondOnly: true,
    timeoutMs: 900_000,
    metrics: {
      listMs: cost("frond fleet", "ms", { below: 5000 }),
      addMs: cost("frond fleet add", "ms"),
      requestMs: cost("a request to all", "ms", { below: 5000 }),
      waitingMs: cost("reading all waiting states", "ms", { below: 5000 }),
      resultsMs: cost("reading all results", "ms", { below: 5000 }),
      requestBytes: cost("bytes for a request and an answer of 50 B", "B", { below: 700 }),
      delayMs: cost("a command's delay", "ms"),
      commandBytes: cost("bytes for a command of 50 B", "B"),
      connectBytes: cost("bytes for a login, a status and a command", "B"),
    },
    run: async (context) => {
      const dir = mkdtempSync(join(tmpdir(), "frond-bench-streams-"));
      try {
        return await measure(context, dir);
      } finally {
        // The servers still run, and may add files.
        process.once("exit", () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
      }
    },
  },
];
