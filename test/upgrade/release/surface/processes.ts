/** What the two commands really do: their exit codes, signals, log lines and CSV columns. */
import { spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { formatLine } from "../../../../src/runtime/logger.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { testServer } from "../../../../src/testing/servers/servers.ts";
import { Desk, Running } from "../../../unit/cli/frond-helpers.ts";
import { repoPath } from "../../../support/root.ts";
import { PATIENT } from "../../../support/until.ts";
import { type Cleanup, membersOf } from "./running.ts";

const NOWHERE = "nats://127.0.0.1:1";
const CONFIGS = {
  "good.conf": 'listen: "127.0.0.1:-1"',
  "restart.conf": 'listen: "127.0.0.1:-1", server_name: other',
  "json.conf": 'listen: "127.0.0.1:-1", log_format: json',
  "bad.conf": "no_such_option: 1",
  "closed-port.conf": 'listen: "127.0.0.1:1"',
};

function frondServer(t: Cleanup, line: string, env = {}): Running {
  const cwd = directory();
  for (const [name, text] of Object.entries(CONFIGS)) writeFileSync(join(cwd, name), text);
  const args = [repoPath("dist/bin/frond-server.js"), ...line.split(" ")];
  const child = spawn(process.execPath, args, { cwd, env });
  t.after(() => child.kill("SIGKILL"));
  return new Running(child);
}

/** A hub whose fleet has one offline device with one reading. `frond` runs a command against it. */
async function office(t: Cleanup) {
  const after = (cleanup: () => unknown) => t.after(cleanup);
  const hub = await testServer(after, {
    http: "127.0.0.1:-1",
    jetstream: { storeDir: directory() },
    leafnodes: { port: -1 },
  });
  const desk = new Desk(t as TestContext);
  const frond = (line: string) =>
    desk.run(line.replace("MONITOR", hub.monitoringUrl).split(" "), { NATS_URL: hub.clientUrl });
  await frond("fleet init");
  await frond("fleet add pump");
  const stream = { name: "READINGS", subjects: ["telemetry.>"] };
  await hub.request("$JS.API.STREAM.CREATE.READINGS", JSON.stringify(stream), PATIENT);
  await hub.request("telemetry.pump.level", "1", PATIENT);
  for (const [name, text] of Object.entries(CONFIGS)) writeFileSync(join(desk.home, name), text);
  return { frond, home: desk.home };
}

const SERVER_LINES = [
  "--version",
  "--help",
  "--no-such-flag",
  "-c good.conf -t",
  "-c bad.conf -t",
  "-c bad.conf",
  "-c missing.conf",
  "-c good.conf -t --test_reload good.conf",
  "-c good.conf -t --test_reload restart.conf",
  "-c good.conf -t --test_reload bad.conf",
  "-c closed-port.conf --healthcheck",
  "--signal reload=missing.pid",
];

/** `signals.slow.test.ts` has the exit codes of `frond links` for each state of a link. */
const FROND_LINES = [
  "--version",
  "no-such-verb",
  "pub a 1",
  `pub a 1 -s ${NOWHERE}`,
  "request nobody 1",
  "rtt 1",
  `rtt 1 -s ${NOWHERE}`,
  "server check connection --connect-warn 1h --connect-critical 2h --rtt-warn 1h --rtt-critical 2h --req-warn 1h --req-critical 2h",
  "server check connection --connect-warn 1ns --connect-critical 2h --rtt-critical 2h --req-critical 2h",
  `server check connection -s ${NOWHERE}`,
  `server check connection -s ${NOWHERE} --format prometheus`,
  "doctor -c good.conf",
  "doctor -c bad.conf",
  "links -s MONITOR",
  "fleet ls",
  "fleet ls --online",
  "fleet request pump open --id one --no-wait",
  "fleet result one",
  "fleet result unknown",
  "fleet cancel one",
];

export async function exitCodes(t: Cleanup): Promise<string[]> {
  const lines: string[] = [];
  for (const line of SERVER_LINES)
    lines.push(`frond-server ${line}: ${(await frondServer(t, line).ended).code}`);
  const unit = frondServer(t, "-c bad.conf", { NOTIFY_SOCKET: join(directory(), "socket") });
  lines.push(`frond-server -c bad.conf under systemd: ${(await unit.ended).code}`);
  const { frond } = await office(t);
  for (const line of FROND_LINES) lines.push(`frond ${line}: ${(await frond(line)).code}`);
  return lines;
}

/** The columns by their position, because programs read CSV in either way. */
export async function csvColumns(t: Cleanup): Promise<string[]> {
  const { frond, home } = await office(t);
  await frond("bench pub a --msgs 10 --no-progress --csv bench.csv");
  const files = {
    "frond fleet readings": (await frond("fleet readings pump --csv")).out,
    "frond bench": readFileSync(join(home, "bench.csv"), "utf8"),
  };
  return Object.entries(files).flatMap(([command, text]) =>
    (text.split("\n")[0] ?? "").split(",").map((name, i) => `${command} ${i + 1} ${name}`),
  );
}

const SIGNALS = ["SIGHUP", "SIGUSR1", "SIGUSR2", "SIGINT", "SIGTERM"] as const;

/** Replaces what differs between runs and releases. */
const patternOf = (line: string): string =>
  line
    .replaceAll(/\b[A-Z2-7]{56}\b|\(sha256:\w+\)|\S*good\.conf/g, "*")
    .replaceAll(/\d+/g, "0")
    .replaceAll(/ +/g, " ");

/** A line of each level about a connection, in both formats. */
function levelFormats(): string[] {
  const format = { pid: 1, time: "none", colours: false } as const;
  return (["fatal", "error", "warn", "notice", "debug", "trace"] as const).flatMap((level) => {
    const entry = { level, label: "LINK", text: "TEXT" };
    const members = Object.entries(JSON.parse(formatLine(entry, { ...format, json: true })));
    const json = members.map(([name, value]) => `${level} as JSON: ${name} ${String(value)}`);
    return [`${level}: ${formatLine(entry, format)}`, ...json];
  });
}

/** A server's log from its start to its end, in both formats, and what each signal makes it do. */
export async function logLines(t: Cleanup): Promise<string[]> {
  const lines: string[] = [];
  for (const signal of SIGNALS) {
    const server = frondServer(t, "-c good.conf -m -1 -a 127.0.0.1");
    await server.says("Server is ready");
    const started = server.err.length;
    server.signal(signal);
    const ends = { SIGHUP: "Reloaded server configuration", SIGUSR1: "re-open" };
    if (signal === "SIGHUP" || signal === "SIGUSR1") await server.says(ends[signal]);
    else lines.push(`${signal}: exit code ${(await server.ended).code}`);
    for (const [label, text] of [
      ["start", server.err.slice(0, started)],
      [signal, server.err.slice(started)],
    ]) {
      // The lines that name Frond or its runtime are not those of nats-server.
      const shared = text?.split("\n").filter((line) => line !== "" && !/frond|node/i.test(line));
      lines.push(...(shared ?? []).map((line) => `${label}: ${patternOf(line)}`));
    }
  }
  const json = frondServer(t, "-c json.conf");
  await json.says("Server is ready");
  const first = JSON.parse(json.err.split("\n")[0] ?? "");
  return [...lines, ...levelFormats(), ...membersOf(first, "JSON member ")];
}
