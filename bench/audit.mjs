/**
 * Measures `frond fleet audit` for one real device of a generated fleet, whose readings pass through its spool.
 * Each round is a whole command, with its start and login.
 *
 *     node bench/audit.mjs [--hub nats-server] [READINGS...]     1,000,000 and 10,000,000 by default
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connect } from "@nats-io/transport-node";
import { cpuSecondsOf, until } from "./lib/generated-cluster.mjs";
import { cell, machine } from "./lib/report.mjs";
import { freePort } from "./lib/servers.mjs";
import { summarize } from "./lib/statistics.mjs";

const ROUNDS = 3;
/** The device's backlog stays far below its limit. */
const PART = 100_000;
const PORTS = [
  "port",
  "leaf-port",
  "monitor-port",
  "device-port",
  "device-mqtt-port",
  "device-monitor-port",
];
const { values, positionals } = parseArgs({
  options: { hub: { type: "string" } },
  allowPositionals: true,
});
const sizes = positionals.length > 0 ? positionals.map(Number) : [1e6, 1e7];
const bin = (/** @type {string} */ name) => join(import.meta.dirname, "../dist/bin", name);
const dir = mkdtempSync(join(tmpdir(), "frond-audit-"));
const env = { PATH: process.env["PATH"], HOME: dir, NATS_TIMEOUT: "60s" };
/** @type {import("node:child_process").ChildProcess[]} */
const servers = [];

/** Returns the command's CPU time in seconds, and its peak memory in MB. @param {string[]} words */
function frond(...words) {
  const probe = join(dir, "usage.cjs");
  writeFileSync(
    probe,
    'process.on("exit", () => console.error(JSON.stringify(process.resourceUsage())));',
  );
  const args = ["--require", probe, bin("frond.js"), ...words];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: dir,
    env,
    encoding: "utf8",
  });
  if (status !== 0) throw new Error(`frond ${words.join(" ")}: ${stdout}${stderr}`);
  /** @type {NodeJS.ResourceUsage} */
  const usage = JSON.parse(stderr.trim().split("\n").at(-1) ?? "");
  return { cpu: (usage.userCPUTime + usage.systemCPUTime) / 1e6, memory: usage.maxRSS / 1024 };
}

/** @param {string} folder @param {number} monitorPort */
async function start(folder, monitorPort, command = [process.execPath, bin("frond-server.js")]) {
  const [program = "", ...args] = command;
  const child = spawn(program, [...args, "-c", "server.conf"], {
    cwd: join(dir, folder),
    env,
    stdio: "ignore",
  });
  servers.push(child);
  const isReady = () =>
    fetch(`http://127.0.0.1:${monitorPort}/healthz`).then(
      ({ ok }) => ok,
      () => false,
    );
  await until(`${folder} has started`, 60, isReady);
  return { pid: child.pid ?? 0 };
}

try {
  const ports = await Promise.all(PORTS.map(() => freePort()));
  const [, , hubMonitor = 0, devicePort = 0, , deviceMonitor = 0] = ports;
  frond(
    "fleet",
    "create",
    "acme",
    "--hub=localhost",
    ...PORTS.map((name, i) => `--${name}=${ports[i]}`),
  );
  frond("fleet", "install", "acme/hubs/localhost.tar", "--dir=hub");
  const hub = await start("hub", hubMonitor, values.hub === undefined ? undefined : [values.hub]);
  frond("fleet", "issue", "acme", "pump");
  frond("fleet", "install", "acme/devices/pump.tar", "--dir=pump");
  await start("pump", deviceMonitor);
  const sensor = await connect({ port: devicePort });
  const isDrained = async () => {
    const links = await fetch(`http://127.0.0.1:${deviceMonitor}/linkz`).then((answer) =>
      answer.text(),
    );
    return JSON.parse(links).remotes[0].spool.msgs === 0;
  };
  console.log(machine());
  let sent = 0;
  for (const size of sizes) {
    while (sent < size) {
      for (const end = Math.min(size, sent + PART); sent < end; sent++)
        sensor.publish(`tank.${sent % 10}`, "4.2");
      await sensor.flush();
      await until("the readings are delivered", 600, isDrained);
    }
    const rounds = Array.from({ length: ROUNDS }, () => {
      const [began, before] = [performance.now(), cpuSecondsOf([hub])];
      const usage = frond("--context=acme", "fleet", "audit", "--since=1d");
      return {
        ...usage,
        seconds: (performance.now() - began) / 1000,
        hub: cpuSecondsOf([hub]) - before,
      };
    });
    const of = (/** @type {(round: (typeof rounds)[number]) => number} */ pick) =>
      cell(summarize(rounds.map(pick)));
    console.log(
      `${size.toLocaleString("en")} readings: ${of((one) => one.seconds)} s, ${of((one) => size / one.seconds)} a second`,
    );
    console.log(
      `  CPU time of the command ${of((one) => one.cpu)} s, and of the hub ${of((one) => one.hub)} s`,
    );
    console.log(`  peak memory of the command ${of((one) => one.memory)} MB`);
  }
  await sensor.close();
} finally {
  await Promise.all(servers.filter((child) => child.kill()).map((child) => once(child, "exit")));
  rmSync(dir, { recursive: true });
}
