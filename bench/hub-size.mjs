/**
 * Measures the unit costs behind "Sizing a hub" in docs/fleets/sizing.md: what nats-server needs for
 * one link, consumer, message ID and request. Memory is the live heap and the stacks after a garbage
 * collection, so the machine need not be quiet. It needs `openssl` and `du`.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, headers } from "@nats-io/transport-node";
import { devicePermissions } from "../dist/src/fleet/contract/names.js";
import { FleetManager } from "../dist/src/office/manager/index.js";
import { startServer as startDevice } from "../dist/src/server/index.js";
import { newToken } from "../dist/src/core/index.js";
import { memory as memoryOf } from "./lib/processes.mjs";
import { freePort, natsSide, startServer } from "./lib/servers.mjs";
import { plant } from "./rows/fleet-history.mjs";

const [ROUNDS, LINKS, CONSUMERS] = [3, 20, 60];
const [ASKED_DEVICES, REQUESTS_EACH] = [1000, 20];
/** The server frees its cache of a stream's block 10 s after the last use. */
const CACHE_MS = 12_000;

const root = mkdtempSync(join(tmpdir(), "frond-bench-size-"));
process.once("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }));
const [cert, key] = [join(root, "cert.pem"), join(root, "key.pem")];
const folder = () => mkdtempSync(join(root, "store-"));
/** @param {number} length */
const namesOf = (length, prefix = "pump") => Array.from({ length }, (_, i) => `${prefix}-${i}`);

/** @param {string} config */
async function startMember(config) {
  const [dir, profiler] = [folder(), await freePort()];
  const own = `prof_port: ${profiler}, jetstream { store_dir: ${JSON.stringify(dir)} }`;
  const server = await startServer(natsSide(), `${own}\n${config}`);
  const collect = async () =>
    (await fetch(`http://127.0.0.1:${profiler}/debug/pprof/heap?gc=1&debug=1`)).text();
  const usage = async () => {
    // Go empties its buffer pools only at the second collection.
    const profile = await collect().then(collect);
    const [heap, stacks] = [/# HeapAlloc = (\d+)/.exec(profile), /# Stack = (\d+)/.exec(profile)];
    const kibibytes = Number.parseInt(execFileSync("du", ["-sk", dir], { encoding: "utf8" }), 10);
    return {
      memory: Number(heap?.[1]) + Number(stacks?.[1]),
      resident: memoryOf(server.pid).residentBytes,
      disk: kibibytes * 1024,
    };
  };
  return { ...server, usage };
}

/** @param {string[]} configs one for each member */
async function startHub(configs) {
  const members = await Promise.all(configs.map(startMember));
  const nc = await connect({ servers: `127.0.0.1:${members[0]?.port}`, user: "office", pass: "p" });
  const manager = new FleetManager(nc, { timeout: 60_000 });
  const init = () => manager.init({ replicas: members.length });
  // A new cluster's election can outlast the manager's own retries.
  await init().catch(init).catch(init);
  const usage = async () =>
    (await Promise.all(members.map((member) => member.usage()))).reduce((a, b) => ({
      memory: a.memory + b.memory,
      resident: a.resident + b.resident,
      disk: a.disk + b.disk,
    }));
  return {
    nc,
    manager,
    /** The growth of all members together, for each unit. @param {number} units @param {() => Promise<unknown>} work */
    async cost(units, work) {
      await sleep(CACHE_MS);
      const before = await usage();
      await work();
      await nc.flush();
      await sleep(CACHE_MS);
      const { memory, resident, disk } = await usage();
      return {
        memory: (memory - before.memory) / units,
        resident: (resident - before.resident) / units,
        disk: (disk - before.disk) / units,
      };
    },
    async stop() {
      await nc.close();
      await Promise.all(members.map((member) => member.stop()));
    },
  };
}

/** Each device has TLS and the usual permissions, and answers one request. @param {"off" | "s2_fast"} compression */
async function link(compression) {
  const [names, port] = [namesOf(LINKS), await freePort()];
  const users = names.map((user) => ({
    user,
    password: "p",
    permissions: devicePermissions(user),
  }));
  const hub = await startHub([
    `accounts { APP { jetstream: enabled, users: ${JSON.stringify([...users, { user: "office", password: "p" }])} } }
    leafnodes { host: 127.0.0.1, port: ${port}, compression: ${compression}
      tls ${JSON.stringify({ cert_file: cert, key_file: key, timeout: 60 })} }`,
  ]);
  await hub.manager.add(names);
  /** @type {Awaited<ReturnType<typeof startDevice>>[]} */
  const devices = [];
  const cost = await hub.cost(LINKS, async () => {
    for (const name of names) {
      const url = `tls://${name}:p@127.0.0.1:${port}`;
      const remotes = [{ url, tls: { caFile: cert }, compression, fleet: true }];
      const device = await startDevice({ port: null, storeDir: folder(), leafnodes: { remotes } });
      device.subscribe(`commands.${name}.valve`, (message) => void message.respond("closed"));
      devices.push(device);
    }
    await hub.manager.results((await hub.manager.request(names, "valve")).id, { wait: true });
  });
  await Promise.all(devices.map((device) => device.stop()));
  await hub.stop();
  return cost;
}

/** The cost is that of one replica. @param {number} replicas */
async function consumer(replicas) {
  const ports = [await freePort(), await freePort(), await freePort()];
  const routes = JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
  const hub = await startHub(
    ports.map(
      (port) =>
        `server_name: n${port}, cluster { name: hub, host: 127.0.0.1, port: ${port}, routes: ${routes} }`,
    ),
  );
  const cost = await hub.cost(CONSUMERS * replicas, () =>
    hub.manager.add(namesOf(CONSUMERS), { replicas }),
  );
  await hub.stop();
  return cost;
}

/** The stream keeps only one message, so that the IDs alone remain. @param {number} count */
async function messageId(count) {
  const hub = await startHub([""]);
  const { api } = hub.manager;
  const kept = { storage: "memory", max_msgs: 1, duplicate_window: 3600e9 };
  await api.call("STREAM.CREATE.READINGS", { name: "READINGS", subjects: ["level"], ...kept });
  const token = newToken(Math.random);
  const cost = await hub.cost(count, async () => {
    for (let i = 1; i <= count; i++) {
      const head = headers();
      head.set("Nats-Msg-Id", `${token}${i}`);
      if (i % 2000 === 0) await api.publish("level", "4.2", head);
      else hub.nc.publish("level", "4.2", { headers: head });
    }
  });
  await hub.stop();
  return cost;
}

/** One device's command, records and result. */
async function request() {
  const hub = await startHub([""]);
  const { api } = hub.manager;
  const { config } = await api.existingStream("FLEET_COMMANDS");
  // The IDs of old commands have left the window.
  await api.updateStream({ ...config, duplicate_window: 1e9 });
  const site = { api, names: namesOf(ASKED_DEVICES), rounds: REQUESTS_EACH };
  const cost = await hub.cost(ASKED_DEVICES * REQUESTS_EACH, async () => {
    for (let round = 0; round < REQUESTS_EACH; round++) await plant(site, round);
  });
  await hub.stop();
  return cost;
}

/** @param {number[]} values */
function spread(values) {
  const sorted = values.map(Math.round).toSorted((a, b) => a - b);
  return `${sorted[sorted.length >> 1]} B (${sorted[0]} to ${sorted.at(-1)})`;
}

const KINDS = /** @type {const} */ (["memory", "resident", "disk"]);
const UNITS = {
  "link, uncompressed": () => link("off"),
  "link, compressed": () => link("s2_fast"),
  "consumer with one replica": () => consumer(1),
  "replica of a consumer with three": () => consumer(3),
  "ID in a duplicate window of 100,000": () => messageId(100_000),
  "ID in a duplicate window of 2 million": () => messageId(2_000_000),
  "request with its result": request,
};

const SELF_SIGNED =
  "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=hub -addext subjectAltName=IP:127.0.0.1";
execFileSync("openssl", [...SELF_SIGNED.split(" "), "-keyout", key, "-out", cert], {
  stdio: "pipe",
});
console.log(`nats-server ${natsSide().version}, median and range of ${ROUNDS} rounds`);
for (const [name, measure] of Object.entries(UNITS)) {
  if (!name.includes(process.argv[2] ?? "")) continue;
  // Each round has servers of its own, and mostly waits.
  const rounds = await Promise.all(Array.from({ length: ROUNDS }, measure));
  const figures = KINDS.map((kind) => `${kind} ${spread(rounds.map((one) => one[kind]))}`);
  console.log(`${name}: ${figures.join(", ")}`);
}
