/** Runs the mosquitto broker for the MQTT rows. */
import { spawn } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { delimiter, join } from "node:path";

const START_TIMEOUT_MS = 15_000;

/** @type {Set<() => void>} */
const running = new Set();
process.on("exit", () => running.forEach((kill) => kill()));

function findMosquitto() {
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"];
  const path = folders.map((folder) => join(folder, "mosquitto")).find((file) => existsSync(file));
  if (path === undefined) throw new Error("mosquitto is missing: install the package mosquitto");
  return path;
}

/**
 * Starts mosquitto, calls `use` with its process ID, and stops it.
 * @template T
 * @param {number} port
 * @param {string} folder for its configuration and its database
 * @param {(pid: number) => Promise<T>} use
 * @param {string[]} [more] further lines of its configuration
 * @returns {Promise<T>}
 */
export async function withMosquitto(port, folder, use, more = []) {
  const config = [
    `user ${userInfo().username}`,
    `listener ${port} 127.0.0.1`,
    "allow_anonymous true",
    "connection_messages false",
    "persistence true",
    `persistence_location ${folder}/`,
    // The default queue of 1,000 drops messages. The window is that of nats-server.
    "max_queued_messages 0",
    "max_inflight_messages 1024",
    ...more,
  ];
  const file = join(folder, "mosquitto.conf");
  writeFileSync(file, `${config.join("\n")}\n`);
  const child = spawn(findMosquitto(), ["-c", file], { stdio: ["ignore", "ignore", "pipe"] });
  const kill = () => void child.kill("SIGKILL");
  running.add(kill);
  const closed = new Promise((resolve) => child.once("close", resolve));
  const timer = setTimeout(kill, START_TIMEOUT_MS);
  try {
    await new Promise((resolve, reject) => {
      let log = "";
      child.stderr.on("data", (/** @type {Buffer} */ chunk) => {
        log += chunk.toString();
        if (/version \S+ running/.test(log)) resolve(undefined);
      });
      child.once("error", reject);
      void closed.then(() => reject(new Error(`mosquitto did not start: ${log}`)));
    }).finally(() => clearTimeout(timer));
    return await use(child.pid ?? 0);
  } finally {
    kill();
    await closed;
    running.delete(kill);
  }
}
