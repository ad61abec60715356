/** What the server tells systemd, with a script in place of `systemd-notify`. */
import { equal, match } from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { closeSync, fstatSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { directory } from "../../src/testing/servers/directory.ts";
import { until } from "../support/until.ts";

const PROGRAM = fileURLToPath(new URL("../../bin/frond-server.js", import.meta.url));
const LINUX = { skip: process.platform !== "linux" && "systemd is for Linux" };
const SOUND = 'listen: "127.0.0.1:-1"\n';

function unit() {
  const cwd = directory();
  writeFileSync(join(cwd, "systemd-notify"), '#!/bin/sh\necho "$@" >>notified\n', { mode: 0o755 });
  writeFileSync(join(cwd, "notified"), "");
  const env = { PATH: cwd, NOTIFY_SOCKET: "unused", RUNTIME_DIRECTORY: cwd };
  const read = (name: string) => readFileSync(join(cwd, name), "utf8");
  const configure = (config: string) => writeFileSync(join(cwd, "a.conf"), config);
  const run = (config: string, ...args: string[]) => {
    configure(config);
    const options = { cwd, env, encoding: "utf8", timeout: 120_000 } as const;
    return spawnSync(process.execPath, [PROGRAM, "-c", "a.conf", ...args], options);
  };
  return { cwd, env, read, configure, run };
}

test("only a fault that needs an edit has the exit code that ends the restarts", LINUX, () => {
  const { run, read } = unit();
  equal(run("typo: 1").status, 78);
  match(read("notified"), /^--status=.*unknown field "typo"/);
  equal(run('include "later.conf"').status, 1);
  equal(run('listen: "192.0.2.1:4222"').status, 1);
  equal(read("notified").includes("--ready"), false);
});

test("a server reports readiness, priorities and the result of each reload", LINUX, async (t) => {
  const { cwd, env, read, configure, run } = unit();
  configure(SOUND);
  const journal = openSync(join(cwd, "journal"), "w");
  const { dev, ino } = fstatSync(journal, { bigint: true });
  const child = spawn(process.execPath, [PROGRAM, "-c", "a.conf"], {
    cwd,
    env: { ...env, JOURNAL_STREAM: `${dev}:${ino}` },
    stdio: ["ignore", "ignore", journal],
  });
  closeSync(journal);
  t.after(() => child.kill("SIGKILL"));
  await until("readiness", () => read("notified").includes("--ready"));
  match(read("journal"), /^<6>.*Server is ready$/m);
  const reload = (config: string) => run(config, "-t", "--signal", `reload=${child.pid}`);
  equal(reload(`${SOUND}ping_interval: 20`).status, 0);
  match(read("journal"), /Reloaded server configuration/);
  equal(reload(`${SOUND}typo: 1`).status, 1);
  const refused = reload(`${SOUND}server_name: other`);
  equal(refused.status, 1);
  match(refused.stderr, /keeps its old configuration: config reload not supported/);
  match(read("journal"), /^<3>.*Failed to reload/m);
});
