/** Rows for the single executable on a device: its memory and its start, with the environment of its unit. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createServer } from "node:tls";
import { fileURLToPath, pathToFileURL } from "node:url";
import { OWN_TARGET, pinnedNode } from "../../scripts/pinned-node.mjs";
import { exactCpuSeconds, memory } from "../lib/processes.mjs";
import { freePort, natsSide, startServer } from "../lib/servers.mjs";
import { certificates, tlsBlocks } from "./row.mjs";
import { summarize } from "../lib/statistics.mjs";

/** @typedef {import("../lib/servers.mjs").Side} Side */

const CONNECT_TIMEOUT_MS = 30_000;
const STARTS_PER_ROUND = 5;

const CHECKOUT = fileURLToPath(new URL("../..", import.meta.url));

/** The folders of executables, by source tree. @type {Map<string, Promise<string>>} */
const built = new Map();

/** With `--against`, the other commit has executables and a unit of its own. @param {Side} side */
const treeOf = ({ name, root }) => (name === "before" ? root : CHECKOUT);

/** @param {Side} side */
function executablesOf(side) {
  const tree = treeOf(side);
  const folder = built.get(tree) ?? build(tree);
  built.set(tree, folder);
  return folder;
}

/** Builds `frond-server` and two executables without Frond into a temporary folder. @param {string} tree */
async function build(tree) {
  /** @type {typeof import("../../scripts/package/executables.mjs")} */
  const { buildExecutables } = await import(
    pathToFileURL(join(tree, "scripts/package/executables.mjs")).href
  );
  const folder = mkdtempSync(join(tmpdir(), "frond-bench-executables-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  await buildExecutables(process.arch, folder);
  const programs = {
    empty: "",
    socket: `require("tls").connect(+process.argv[2], "127.0.0.1", { ca: process.argv[3] }).resume();`,
  };
  for (const [output, code] of Object.entries(programs)) {
    writeFileSync(join(folder, "main.js"), code);
    const config = { main: "main.js", output, disableExperimentalSEAWarning: true };
    writeFileSync(join(folder, "sea.json"), JSON.stringify(config));
    execFileSync(pinnedNode(OWN_TARGET), ["--build-sea", "sea.json"], {
      cwd: folder,
      stdio: "pipe",
    });
  }
  // Linux maps a file that was just written in large pieces, which inflates the resident set.
  for (const name of ["frond-server", ...Object.keys(programs)]) {
    const args = [
      `of=${name}`,
      "oflag=nocache",
      "conv=notrunc,fdatasync",
      "count=0",
      "status=none",
    ];
    execFileSync("dd", args, { cwd: folder });
  }
  return folder;
}

/** @param {Side} side @param {string} folder */
function packaged(side, folder) {
  if (side.name === "nats-server" || side.overridden) return side;
  const unit = readFileSync(join(treeOf(side), "examples/deploy/frond.service"), "utf8");
  const variables = unit.match(/(?<=^Environment=)\S+/gm) ?? [];
  return { ...side, command: "env", args: [...variables, join(folder, "frond-server")] };
}

/**
 * Starts a hub, which is nats-server for both sides. Returns it with the configuration of a device
 * that has a compressed TLS link, a spool, MQTT, JetStream and monitoring.
 * @param {import("./row.mjs").Context} context
 * @param {string} folder
 */
async function hubAndDevice({ side, start }, folder) {
  const [hubTls, leafTls] = tlsBlocks();
  const leafPort = await freePort();
  const jetstream = (/** @type {string} */ domain) =>
    `server_name: ${domain}\njetstream { domain: ${domain}, store_dir: ${JSON.stringify(mkdtempSync(join(folder, "store-")))} }`;
  const hub = await start(
    `${jetstream("hub")}\nleafnodes { listen: "127.0.0.1:${leafPort}", compression: s2_fast, ${hubTls} }`,
    natsSide(),
  );
  const spool = side.name === "nats-server" ? "" : 'spool { subjects: "telemetry.>" }';
  const remote = `url: "tls://127.0.0.1:${leafPort}", compression: s2_fast\n${leafTls}\n${spool}`;
  const ports = 'http: "127.0.0.1:-1"\nmqtt { listen: "127.0.0.1:-1" }';
  return {
    hub,
    config: `${jetstream("device")}\n${ports}\nleafnodes { remotes: [{ ${remote} }] }`,
  };
}

/** @param {import("./row.mjs").Context} context */
async function afterBacklog(context) {
  const { side, start, load, quick } = context;
  const folder = await executablesOf(side);
  const { hub, config } = await hubAndDevice(context, folder);
  const { port, pid } = await start(config, packaged(side, folder));
  // The flood exceeds the default `max_pending` and the sockets' buffers.
  const size = quick
    ? { readings: 2000, idleMs: 0, floodBytes: 1e6 }
    : { readings: 100_000, idleMs: 60_000, floodBytes: 80e6 };
  const hasSpool = side.name !== "nats-server";
  return load("device-memory", { devicePort: port, hubPort: hub.port, pid, hasSpool, ...size });
}

/** @param {import("./row.mjs").Context} context */
async function startCost(context) {
  const { side, quick } = context;
  const folder = await executablesOf(side);
  const { config } = await hubAndDevice(context, folder);
  const cost = async (/** @type {string} */ text) => {
    const server = await startServer(packaged(side, folder), text);
    const ms = 1000 * exactCpuSeconds(server.pid);
    await server.stop();
    return ms;
  };
  const [device, empty] = /** @type {[number[], number[]]} */ ([[], []]);
  for (let i = 0; i < (quick ? 1 : STARTS_PER_ROUND); i++) {
    device.push(await cost(config));
    empty.push(await cost(""));
  }
  return { device: Number(summarize(device)?.median), empty: Number(summarize(empty)?.median) };
}

/** @param {import("./row.mjs").Context} context */
async function idleLeaf({ side, start, quick }) {
  const folder = await executablesOf(side);
  const [hubTls, leafTls] = tlsBlocks();
  const [leafPort, tlsPort] = [await freePort(), await freePort()];
  const httpPort = await freePort();
  await start(
    `http: "127.0.0.1:${httpPort}"\nleafnodes { listen: "127.0.0.1:${leafPort}", ${hubTls} }`,
  );
  const dir = JSON.stringify(mkdtempSync(join(folder, "spool-")));
  const spool = side.name === "nats-server" ? "" : `spool { subjects: "telemetry.>", dir: ${dir} }`;
  const remote = `url: "tls://127.0.0.1:${leafPort}"\n${leafTls}\n${spool}`;
  const leaf = await startServer(packaged(side, folder), `leafnodes { remotes: [{ ${remote} }] }`);
  const { ca, serverCert, serverKey } = certificates();
  const peer = createServer({ cert: readFileSync(serverCert), key: readFileSync(serverKey) });
  peer.on("secureConnection", (socket) => socket.on("error", () => {}).resume());
  await once(peer.listen(tlsPort, "127.0.0.1"), "listening");
  const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS);
  const node = spawn(join(folder, "socket"), [String(tlsPort), readFileSync(ca, "utf8")]);
  try {
    await Promise.all([once(node, "spawn"), once(peer, "secureConnection", { signal })]);
    const leafz = async () =>
      (await fetch(`http://127.0.0.1:${httpPort}/leafz`, { signal })).text();
    while (JSON.parse(await leafz()).leafnodes === 0) await sleep(50);
    await sleep(quick ? 300 : 4000);
    const megabytes = memory(leaf.pid).residentBytes / 1e6;
    const aboveNode = megabytes - memory(Number(node.pid)).residentBytes / 1e6;
    return side.name === "nats-server" ? { megabytes } : { megabytes, aboveNode };
  } finally {
    node.kill();
    peer.close();
    await leaf.stop();
  }
}

/** @param {import("./row.mjs").Context} context */
async function startTime({ side }) {
  const folder = await executablesOf(side);
  const [own, empty] = /** @type {[number[], number[]]} */ ([[], []]);
  for (let i = 0; i < STARTS_PER_ROUND; i++) {
    const server = await startServer(packaged(side, folder), "");
    own.push(server.msToInfo);
    await server.stop();
    const began = performance.now();
    execFileSync(join(folder, "empty"));
    empty.push(performance.now() - began);
  }
  const ms = Number(summarize(own)?.median);
  return side.name === "nats-server"
    ? { ms }
    : { ms, aboveNode: ms - Number(summarize(empty)?.median) };
}

const MB = /** @type {const} */ ({ unit: "MB", better: "lower" });
const MS = /** @type {const} */ ({ unit: "ms", better: "lower" });

/** @type {import("./row.mjs").Row[]} */
export const deviceRows = [
  {
    name: "executable, idle leaf",
    metrics: {
      megabytes: { label: "executable, idle leaf with TLS and a spool", ...MB },
      aboveNode: { label: "executable, idle leaf: above Node with a TLS socket", ...MB },
    },
    run: idleLeaf,
  },
  {
    name: "executable, start",
    metrics: {
      ms: { label: "executable, start to INFO", ...MS },
      aboveNode: { label: "executable, start: above an empty executable", ...MS },
    },
    run: startTime,
  },
  {
    name: "executable, cost of a start",
    metrics: {
      device: { label: "executable, a device's start: CPU", ...MS },
      empty: { label: "executable, start with an empty configuration: CPU", ...MS },
    },
    run: startCost,
  },
  {
    name: "executable, device's memory",
    idles: true,
    timeoutMs: 900_000,
    metrics: {
      during: { label: "executable, a device's anonymous memory during a backlog", ...MB },
      later: {
        label: "executable, a device's anonymous memory, a minute after a backlog",
        ...MB,
      },
      fullQueue: { label: "executable, a device's anonymous memory with a full queue", ...MB },
    },
    run: afterBacklog,
  },
];
