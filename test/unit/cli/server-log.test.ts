/** The log: how lines look, files that rotate, system logs. */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { readFileSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ServerLog } from "../../../src/cli/server/server-log.ts";
import { loadConfigText } from "../../../src/config/index.ts";
import { nodeHost } from "../../../src/platform/host.ts";
import { LogFile } from "../../../src/platform/logging/log-file.ts";
import { type LineFormat, SinkLogger, StreamLogger } from "../../../src/runtime/logger.ts";
import { openSyslog } from "../../../src/platform/logging/syslog.ts";
import { until } from "./server-process.ts";
import { directory } from "../../../src/testing/servers/directory.ts";

const PLAIN: LineFormat = { pid: 7, time: "none", colours: false };
const ALL = { debug: true, trace: true };

function lines(format: LineFormat, levels = ALL): { logger: StreamLogger; written: string[] } {
  const written: string[] = [];
  return {
    logger: new StreamLogger({ write: (line) => written.push(line) }, format, levels),
    written,
  };
}

test("every level has its tag", () => {
  const { logger, written } = lines(PLAIN);
  for (const level of ["fatal", "error", "warn", "notice", "debug", "trace"] as const) {
    logger.log(level, "", "x");
  }
  assert.deepEqual(
    written,
    ["FTL", "ERR", "WRN", "INF", "DBG", "TRC"].map((tag) => `[7] [${tag}] x\n`),
  );
});

test("the label of a link comes before the text", () => {
  const { logger, written } = lines(PLAIN);
  logger.log("error", "127.0.0.1:1 - cid:5", "gone");
  assert.deepEqual(written, ["[7] [ERR] 127.0.0.1:1 - cid:5 - gone\n"]);
});

test("debug and trace are written only where wanted", () => {
  const { logger, written } = lines(PLAIN, { debug: false, trace: true });
  logger.log("debug", "", "d");
  logger.log("trace", "", "t");
  assert.deepEqual(written, ["[7] [TRC] t\n"]);
});

test("a terminal gets colours", () => {
  const { logger, written } = lines({ ...PLAIN, colours: true });
  logger.log("notice", "", "x");
  logger.log("warn", "", "x");
  const [notice, warn] = written;
  assert.equal(notice, "[7] [\u001b[32mINF\u001b[0m] x\n");
  assert.equal(warn, "[7] [\u001b[0;93mWRN\u001b[0m] x\n");
});

test("lines begin with the time", () => {
  const { logger, written } = lines({ ...PLAIN, time: "utc" });
  const before = Date.now();
  logger.log("notice", "", "x");
  const pattern = /^\[7\] (\d{4})\/(\d\d)\/(\d\d) (\d\d:\d\d:\d\d\.\d{3})\d{3} \[INF\] x\n$/;
  const [, year, month, day, time] = pattern.exec(written[0] ?? "") ?? [];
  const at = Date.parse(`${year}-${month}-${day}T${time}Z`);
  // The line's clock has microseconds, and may be a little behind.
  assert.ok(at >= before - 10 && at <= Date.now() + 10, written[0]);
});

test("a program's function gets whole entries", () => {
  const seen: unknown[] = [];
  const logger = new SinkLogger((entry) => seen.push(entry));
  logger.log("debug", "", "unwanted");
  logger.log("warn", "l", "t");
  assert.deepEqual(seen, [{ level: "warn", label: "l", text: "t" }]);
});

function backups(dir: string): readonly string[] {
  return readdirSync(dir)
    .filter((name) => name !== "x.log")
    .sort();
}

test("a log file is rotated when it exceeds its size limit", () => {
  const dir = directory();
  const path = join(dir, "x.log");
  writeFileSync(path, "older\n");
  const file = new LogFile(path, { sizeLimit: 300, maxFiles: 0, format: PLAIN });
  const long = `${"-".repeat(300)}\n`;
  file.write("one\n");
  file.write(long);
  file.write("after\n");
  file.close();
  const [backup = ""] = backups(dir);
  assert.match(backup, /^x\.log\.\d{4}(\.\d\d){5}\.\d{9}$/);
  assert.equal(readFileSync(join(dir, backup), "utf8"), `older\none\n${long}`);
  const said = `[7] [INF] Rotated log, backup saved as "${join(dir, backup)}"\r\n`;
  assert.equal(readFileSync(path, "utf8"), `${said}after\n`);
});

test("an oversized log file is rotated at the start", () => {
  const dir = directory();
  const path = join(dir, "x.log");
  writeFileSync(path, "x".repeat(600));
  new LogFile(path, { sizeLimit: 500, maxFiles: 0, format: PLAIN }).close();
  const [backup = ""] = backups(dir);
  assert.match(readFileSync(join(dir, backup), "utf8"), /x\[7\] \[INF\] Rotating logfile\.\.\.\n$/);
});

test("only the configured number of newest log files is kept", () => {
  const dir = directory();
  const file = new LogFile(join(dir, "x.log"), { sizeLimit: 300, maxFiles: 3, format: PLAIN });
  for (let i = 0; i < 5; i++) file.write(`${i}${"-".repeat(300)}\n`);
  file.close();
  const kept = backups(dir).map(
    (name) => /(\d)---/.exec(readFileSync(join(dir, name), "utf8"))?.[1],
  );
  assert.deepEqual(kept, ["3", "4"]);
  assert.match(readFileSync(join(dir, "x.log"), "utf8"), /Purged log file "/);
});

test("keeping one file leaves no backup", () => {
  const dir = directory();
  const file = new LogFile(join(dir, "x.log"), { sizeLimit: 5, maxFiles: 1, format: PLAIN });
  file.write("long enough\n");
  file.close();
  assert.deepEqual(backups(dir), []);
});

test("a file that was moved away is opened anew", () => {
  const dir = directory();
  const path = join(dir, "x.log");
  const file = new LogFile(path, { sizeLimit: 0, maxFiles: 0, format: PLAIN });
  file.write("one\n");
  renameSync(path, join(dir, "moved"));
  file.write("two\n");
  file.reopen();
  file.write("three\n");
  file.close();
  assert.equal(readFileSync(join(dir, "moved"), "utf8"), "one\ntwo\n");
  assert.equal(readFileSync(path, "utf8"), "three\n");
});

test("a file that cannot be opened says why", () => {
  const open = (): LogFile =>
    new LogFile("/nonexistent/x.log", { sizeLimit: 0, maxFiles: 0, format: PLAIN });
  assert.throws(open, { message: "open /nonexistent/x.log: no such file or directory" });
});

const SYSLOG = { debug: true, trace: false, tag: "frond-server", pid: 7 };
const REMOTE = /^<(\d+)>\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ \S+ frond-server\[7\]: (.*)$/;

async function receiver(
  t: TestContext,
  at: string | number,
): Promise<{ text: string; port: number }> {
  const received = { text: "", port: 0 };
  const server = createServer((socket) => {
    socket.setEncoding("utf8").on("data", (chunk: string) => (received.text += chunk));
  });
  t.after(() => server.close());
  await new Promise<void>((resolve) => server.listen(at, resolve));
  if (typeof at === "number") received.port = (server.address() as AddressInfo).port;
  return received;
}

test("a system log is reached by tcp", async (t) => {
  const received = await receiver(t, 0);
  const log = await openSyslog({ ...SYSLOG, remote: `tcp://127.0.0.1:${received.port}` });
  log.logger.log("notice", "a", "b");
  log.logger.log("error", "", "c");
  log.logger.log("debug", "", "d");
  log.logger.log("trace", "", "unwanted");
  await log.close();
  await until("three lines", () => received.text.split("\n").length === 4);
  const seen = received.text
    .trim()
    .split("\n")
    .map((line) => REMOTE.exec(line)?.slice(1));
  assert.deepEqual(seen, [
    ["5", "a - b"],
    ["3", "c"],
    ["7", "d"],
  ]);
});

test("a system log is reached by a path", async (t) => {
  const path = join(directory(), "log");
  const received = await receiver(t, path);
  const log = await openSyslog({ ...SYSLOG, remote: `unix://${path}` });
  log.logger.log("fatal", "", "end");
  await log.close();
  await until("the line", () => received.text.includes("end"));
  assert.match(received.text, /^<2>[A-Z][a-z]{2} [ \d]\d \d\d:\d\d:\d\d frond-server\[7\]: end\n$/);
});

test("a system log is reached by udp", async (t) => {
  const socket = createSocket("udp4");
  t.after(() => socket.close());
  let text = "";
  socket.on("message", (message) => (text += message.toString()));
  await new Promise<void>((resolve) => socket.bind(0, "127.0.0.1", resolve));
  const log = await openSyslog({ ...SYSLOG, remote: `udp://127.0.0.1:${socket.address().port}` });
  log.logger.log("warn", "", "careful");
  await log.close();
  await until("the datagram", () => text !== "");
  assert.deepEqual(REMOTE.exec(text.trimEnd())?.slice(1), ["4", "careful"]);
  assert.ok(text.endsWith("careful\n"));
});

const UNREACHABLE: readonly (readonly [string, RegExp])[] = [
  ["foo://x", /^error invalid network type: "foo"$/],
  [
    "tcp://127.0.0.1:1",
    /^error connecting to syslog: "dial tcp 127\.0\.0\.1:1: connect: connection refused"$/,
  ],
  ["tcp://u:123SECRET@127.0.0.1:1", /"dial tcp 127\.0\.0\.1:1: connect: connection refused"$/],
  ["tcp://u:1/SECRET@127.0.0.1:1", /"dial tcp 127\.0\.0\.1:1: connect: connection refused"$/],
  ["unix://u:SECRET@/x", /^(?!.*SECRET).*"dial unix \/x: connect: /],
  ["udp://nope.invalid:514", /"dial udp nope\.invalid:514: /],
  ["udp:///u:SECRET@h", /^(?!.*SECRET).*missing port/],
  ["udp://h?token=SECRET", /^(?!.*SECRET).*missing port/],
  ["udp://nowhere", /^error connecting to syslog: ".*missing port in address"$/],
  ["udp://u:p@h", /^error connecting to syslog: "dial udp: address h: missing port in address"$/],
];

for (const [remote, message] of UNREACHABLE) {
  test(`a system log at ${remote} is refused`, async () => {
    await assert.rejects(openSyslog({ ...SYSLOG, remote }), { message });
  });
}

test("the JSON format writes one object per line", () => {
  const { logger, written } = lines({ pid: 7, time: "local", colours: true, json: true });
  logger.log("notice", "", "ready\n");
  logger.log("error", "127.0.0.1:1 - cid:5", 'a "b"\nc');
  assert.ok(written.every((line) => line.indexOf("\n") === line.length - 1));
  const [{ time, ...first }, second] = written.map((line) => JSON.parse(line));
  assert.equal(new Date(time).toISOString(), time);
  assert.deepEqual(first, { level: "info", pid: 7, msg: "ready" });
  assert.deepEqual(
    [second.level, second.conn, second.msg],
    ["error", "127.0.0.1:1 - cid:5", 'a "b"\nc'],
  );
});

test("log_format applies to rotation notices too, and a reload changes it", async () => {
  const dir = directory();
  const file = join(dir, "log");
  const optionsOf = (text: string) =>
    loadConfigText(nodeHost(), `log_file: "${file}", log_size_limit: 200, ${text}`).options;
  assert.throws(() => optionsOf("log_format: xml"), /log_format must be 'nats' or 'json'/);
  const log = await ServerLog.open(optionsOf("log_format: json, logtime: false"));
  log.write("warn", "x".repeat(200));
  const entries = readdirSync(dir)
    .toSorted()
    .map((name) => JSON.parse(readFileSync(join(dir, name), "utf8")));
  assert.match(entries[0].msg, /^Rotated log/);
  assert.deepEqual(entries[1], { level: "warn", pid: process.pid, msg: "x".repeat(200) });
  await log.change(optionsOf("logtime: false"));
  log.write("warn", "y");
  await log.close();
  assert.ok(
    readdirSync(dir).some((name) => readFileSync(join(dir, name), "utf8").includes("[WRN] y")),
  );
});
