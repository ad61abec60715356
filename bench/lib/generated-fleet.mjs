/** Makes the fleet `acme` with `frond fleet create`, and installs its hub on reserved loopback ports. */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePort } from "./servers.mjs";

/** Returns a function that runs `frond fleet` in the office's folder. @param {string} build @param {string} dir */
export function fleetCommand(build, dir) {
  const env = { HOME: dir, XDG_CONFIG_HOME: dir, NATS_TIMEOUT: "60s" };
  const command = [join(build, "dist/bin/frond.js"), "fleet"];
  return (/** @type {string[]} */ ...args) =>
    promisify(execFile)(process.execPath, [...command, ...args], {
      cwd: dir,
      env,
      maxBuffer: 2 ** 28,
    });
}

/**
 * @param {string} build the folder of the build whose `frond` makes the files
 * @param {string} dir the office's folder
 * @param {string} hubDir
 */
export async function createFleet(build, dir, hubDir) {
  const fleet = fleetCommand(build, dir);
  const [port, leafPort, monitorPort] = [await freePort(), await freePort(), await freePort()];
  const ports = [`--port=${port}`, `--leaf-port=${leafPort}`, `--monitor-port=${monitorPort}`];
  await fleet("create", "acme", "--hub=localhost", ...ports);
  await fleet("install", "acme/hubs/localhost.tar", `--dir=${hubDir}`);
  const config = readFileSync(join(hubDir, "server.conf"), "utf8").replaceAll(
    "0.0.0.0",
    "127.0.0.1",
  );
  /** Returns the names of the devices. The hub must be running. @param {number} devices */
  const issue = async (devices) => {
    const names = Array.from({ length: devices }, (_, i) => `pump-${i}`);
    writeFileSync(join(dir, "names"), names.join("\n"));
    await fleet("issue", "acme", "--names=names");
    return names;
  };
  return { port, leafPort, monitorPort, config, issue };
}
