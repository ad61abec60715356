/** A generated fleet on this machine, on whose device `code-cache.mjs` trains the code cache. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const command = (/** @type {string} */ name) =>
  fileURLToPath(new URL(`../../dist/bin/${name}.js`, import.meta.url));
const PORT_FLAGS = [
  "device-port",
  "monitor-port",
  "port",
  "leaf-port",
  "device-mqtt-port",
  "device-monitor-port",
];

/** @param {number} count */
async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => Number(Object(server.address()).port));
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

/** Starts the hub in its folder, on the loopback address alone. @param {string} cwd */
function startHub(cwd) {
  const file = join(cwd, "server.conf");
  writeFileSync(file, readFileSync(file, "utf8").replaceAll("0.0.0.0", "127.0.0.1"));
  const hub = spawn(process.execPath, [command("frond-server"), "-c", file], { cwd, env: {} });
  const ended = once(hub, "close");
  let log = "";
  const ready = new Promise((resolve, reject) => {
    hub.stderr.on("data", (text) => (log += text).includes("Server is ready") && resolve(null));
    ended.then(() => reject(new Error(`the hub for the code cache has ended:\n${log}`)), reject);
  });
  return { ready, stop: () => (hub.kill("SIGKILL"), ended) };
}

/**
 * Runs `use` while the hub runs. It gets the folder of an installed device that has not started yet.
 * @param {(fleet: { device: string, devicePort: number, hubMonitor: string }) => Promise<void>} use
 */
export async function withTrainingFleet(use) {
  const cwd = mkdtempSync(join(tmpdir(), "frond-training-"));
  const fleet = (/** @type {string[]} */ ...args) =>
    promisify(execFile)(process.execPath, [command("frond"), "fleet", ...args], {
      cwd,
      env: { HOME: cwd },
    });
  let hub;
  try {
    const ports = await freePorts(PORT_FLAGS.length);
    const flags = PORT_FLAGS.map((flag, i) => `--${flag}=${ports[i]}`);
    await fleet("create", "fleet", "--hub=127.0.0.1", ...flags);
    await fleet("install", "fleet/hubs/127.0.0.1.tar", "--dir=hub");
    hub = startHub(join(cwd, "hub"));
    await hub.ready;
    await fleet("issue", "fleet", "device");
    await fleet("install", "fleet/devices/device.tar", "--dir=device");
    const [devicePort = 0, monitorPort] = ports;
    const hubMonitor = `http://127.0.0.1:${monitorPort}`;
    await use({ device: join(cwd, "device"), devicePort, hubMonitor });
  } finally {
    await hub?.stop();
    rmSync(cwd, { recursive: true, force: true });
  }
}
