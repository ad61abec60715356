/**
 * Starts and stops the servers under test. A side is how one of the two is run; a server is one process of
 * it, up once its port has said INFO. Every process started here ends with this one.
 */
import { spawn, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { fileURLToPath } from "node:url";
import { referenceServer } from "../../scripts/checks/reference.mjs";
import { reservePorts } from "../../dist/test/support/ports.js";

/**
 * @typedef {{ name: "frond" | "nats-server" | "before", command: string, args: string[], version: string,
 *             overridden: boolean, root: string, cores?: string | undefined, env?: Record<string, string> }} Side
 *   `root`: the folder of the build, for loads that import it; "" for nats-server. `before`: another commit of Frond.
 *   `cores`: its servers run only on these. `env`: further variables for them.
 * @typedef {{ pid: number, port: number, msToInfo: number, stop: () => Promise<void> }} Server
 */

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 5_000;
const root = fileURLToPath(new URL("../..", import.meta.url));

/** @type {Set<import("node:child_process").ChildProcess>} */
const running = new Set();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

/**
 * Frond on the given Node; FROND_SERVER_CMD replaces the whole command (`-c file` is appended).
 * @param {string} node
 * @param {string[]} nodeArgs
 * @returns {Side}
 */
export function frondSide(node, nodeArgs) {
  const override = process.env["FROND_SERVER_CMD"];
  if (override !== undefined) {
    const [command = "", ...args] = override.split(" ");
    return { name: "frond", command, args, version: override, overridden: true, root };
  }
  return buildSide("frond", root, node, nodeArgs);
}

/**
 * Frond as it was at a commit, built apart from this checkout; a build is kept for the next time.
 * @param {string} commit anything that git understands
 * @param {string} node
 * @param {string[]} nodeArgs
 * @returns {Side}
 */
export function commitSide(commit, node, nodeArgs) {
  const id = run(root, "git", "rev-parse", "--verify", `${commit}^{commit}`).trim();
  const folder = join(root, ".reference", "builds", id);
  const done = join(folder, "built");
  if (!existsSync(done)) {
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    const archive = join(folder, "source.tar");
    run(root, "git", "archive", "--output", archive, id);
    run(folder, "tar", "-xf", archive);
    // Without its scripts, which would build it for the first time.
    run(folder, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund");
    run(folder, "npm", "run", "build");
    writeFileSync(done, "");
  }
  const side = buildSide("before", folder, node, nodeArgs);
  return { ...side, version: `${side.version} at ${id.slice(0, 7)}` };
}

/**
 * @param {string} folder
 * @param {string} command
 * @param {...string} args
 * @returns {string} what it printed
 */
function run(folder, command, ...args) {
  const done = spawnSync(command, args, { cwd: folder, encoding: "utf8" });
  if (done.status === 0) return done.stdout;
  throw new Error(`${command} ${args.join(" ")} failed: ${done.stdout}${done.stderr}`);
}

/**
 * @param {"frond" | "before"} name
 * @param {string} folder
 * @param {string} node
 * @param {string[]} nodeArgs
 * @returns {Side}
 */
function buildSide(name, folder, node, nodeArgs) {
  // Before there were bundles, the compiled module was what people ran.
  const places = ["dist/bin/frond-server.js", "dist/src/cli/frond-server.js"];
  const script = places.map((place) => join(folder, place)).find((path) => existsSync(path));
  if (script === undefined) throw new Error(`${folder} is not built: run npm run build first`);
  const { version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const label = `${version} on Node ${run(folder, node, "--version").trim().slice(1)}`;
  const args = [...nodeArgs, script];
  return { name, command: node, args, version: label, overridden: false, root: folder };
}

/** @type {Side | undefined} */
let nats;

/** @returns {Side} */
export function natsSide() {
  if (nats !== undefined) return nats;
  const command = referenceServer({ install: true });
  if (command === null) throw new Error("nats-server is missing");
  const said = spawnSync(command, ["--version"], { encoding: "utf8" }).stdout.trim();
  const version = said.replace(/^nats-server: v/, "");
  return (nats = { name: "nats-server", command, args: [], version, overridden: false, root: "" });
}

/** @returns {Promise<number>} a port that is reserved for this process. */
export async function freePort() {
  const [port = 0] = await reservePorts(1);
  return port;
}

/**
 * One attempt to read INFO from a port.
 * @param {number} port
 * @returns {Promise<boolean>}
 */
function saysInfo(port, host = "127.0.0.1") {
  return new Promise((resolve) => {
    const socket = connect(port, host);
    socket.once("data", (/** @type {Buffer} */ data) => {
      socket.destroy();
      resolve(data.toString("latin1", 0, 5) === "INFO ");
    });
    socket.once("error", () => resolve(false));
    socket.once("close", () => resolve(false));
  });
}

/**
 * Starts one server; `config` is its configuration without the client port.
 * @param {Side} side
 * @param {string} config
 * @param {{ port: number, dir: string, host?: string }} [installed] for a configuration with a client port and relative
 *   paths. The server runs in that folder, which is removed when it stops.
 * @returns {Promise<Server>}
 */
export async function startServer(side, config, installed) {
  const port = installed?.port ?? (await freePort());
  const dir = installed?.dir ?? mkdtempSync(join(tmpdir(), "frond-bench-"));
  const configFile = join(dir, "server.conf");
  const logFile = join(dir, "log.txt");
  writeFileSync(configFile, installed ? config : `host: 127.0.0.1\nport: ${port}\n${config}\n`);
  const log = openSync(logFile, "w");
  const began = performance.now();
  const pinned = side.cores === undefined ? [] : ["taskset", "-c", side.cores];
  const [command, ...args] = [...pinned, side.command, ...side.args, "-c", configFile];
  const child = spawn(command, args, {
    cwd: installed?.dir,
    env: { ...process.env, ...side.env },
    stdio: ["ignore", log, log],
  });
  running.add(child);
  const exited = new Promise((resolve) => child.once("exit", resolve));
  child.once("error", () => {});
  void exited.then(() => running.delete(child));
  const stop = async () => {
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
    if (running.has(child)) await exited;
    clearTimeout(timer);
    rmSync(dir, { recursive: true, force: true });
  };
  while (!(await saysInfo(port, installed?.host))) {
    const late = performance.now() - began > START_TIMEOUT_MS;
    if (late || child.exitCode !== null || child.pid === undefined) {
      const tail = readFileSync(logFile, "utf8").slice(-1500);
      await stop();
      throw new Error(`${side.name} ${late ? "did not say INFO" : "ended at start"}: ${tail}`);
    }
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
  return { pid: child.pid ?? 0, port, msToInfo: performance.now() - began, stop };
}
