/** What the server tells systemd, with a script in place of `systemd-notify`. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { fileFailure } from "../../../src/cli/server/systemd.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../support/ports.ts";
import { until } from "../../support/until.ts";
import { repoPath, repoUrl } from "../../support/root.ts";

const PROGRAM = repoPath("dist/bin/frond-server.js");
const OPERATOR = repoUrl("test/upgrade/release/0.1.0/resolver/operator.jwt");
const UNIT = repoUrl("examples/deploy/frond.service");
const LINUX = { skip: process.platform !== "linux" && "systemd is for Linux" };
const SOUND = 'listen: "127.0.0.1:-1"\n';

/** The words of a setting in the shipped unit's `[Service]` section. */
function setting(name: string): string[] {
  const sections = readFileSync(UNIT, "utf8").split(/^(?=\[)/m);
  const lines = sections.find((one) => one.startsWith("[Service]"))?.split(/\r?\n/) ?? [];
  const line = lines.findLast((one) => one.startsWith(`${name}=`));
  return line?.slice(name.length + 1).split(" ") ?? [];
}

/** `state` and `stoppedAt` are what `systemctl` says about the machine and the unit's last stop. */
function unit({ state = "starting", stoppedAt = 0 }: Record<string, string | number> = {}) {
  const cwd = directory();
  const systemctl = `#!/bin/sh\n[ $1 = show ] && echo ${stoppedAt} || echo ${state}\n`;
  writeFileSync(join(cwd, "systemctl"), systemctl, { mode: 0o755 });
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
  const begin = (t: TestContext, config: string) => {
    configure(config);
    const child = spawn(process.execPath, [PROGRAM, "-c", "a.conf"], { cwd, env, stdio: "ignore" });
    t.after(() => child.kill("SIGKILL"));
    return child;
  };
  return { cwd, env, read, configure, run, begin };
}

test("the shipped unit waits for readiness, and restarts after an early SIGHUP", () => {
  deepEqual(setting("Type"), ["notify"]);
  // The notification comes from `systemd-notify`, which is not the main process.
  deepEqual(setting("NotifyAccess"), ["all"]);
  ok(setting("RestartForceExitStatus").includes("SIGHUP"));
});

test("only a fault that needs an edit has the exit code that ends the restarts", LINUX, () => {
  const { run, read } = unit();
  equal(run("typo: 1").status, 78);
  // The Debian package returns to the previous version only after this code.
  equal(run("authorization { token: t }, cluster { port: -1 }").status, 78);
  match(read("notified"), /^--status=.*unknown field "typo"/);
  equal(run('tls { cert_file: "a.conf", key_file: "a.conf" }').status, 1);
  equal(run('typo: 1, tls { cert_file: "later", key_file: "later" }').status, 1);
  equal(read("notified").includes("--ready"), false);
});

test("a server waits for each temporary fault, and shows it in its status", LINUX, async (t) => {
  const { cwd, read, begin } = unit();
  const [port] = await reservePorts(1);
  const other = createServer().listen(port, "127.0.0.1").unref();
  const child = begin(
    t,
    `listen: "127.0.0.1:${port}", log_file: "disk/log", jetstream { store_dir: data }, include "later.conf"`,
  );
  const shows = (pattern: RegExp) =>
    until(
      () => `${pattern} in ${read("notified")}`,
      () => pattern.test(read("notified")),
    );
  await shows(/^--status=Waiting to start: .*later\.conf/m);
  child.kill("SIGHUP");
  writeFileSync(join(cwd, "later.conf"), "");
  await shows(/^--status=Waiting to start: .*disk\/log/m);
  mkdirSync(join(cwd, "disk"));
  await shows(/^--status=Waiting to start: .*in use/m);
  other.close();
  await shows(/--ready/);
  child.kill("SIGTERM");
  equal((await once(child, "exit"))[0], 0);
  equal(read("disk/log").match(/Trapped/g)?.length, 1);
});

test("a server waits for a certificate or a resolver, and stops cleanly", LINUX, async (t) => {
  for (const config of [
    'tls { cert_file: "later", key_file: "later" }',
    `operator: "${fileURLToPath(OPERATOR)}", resolver: "URL(http://127.0.0.1:1/)"`,
  ]) {
    const { read, begin } = unit();
    const child = begin(t, config);
    await until("the status", () => read("notified").includes("Waiting"));
    child.kill("SIGTERM");
    equal((await once(child, "exit"))[0], 0);
  }
});

for (const [when, machine, waits] of [
  ["during the boot", { state: "starting", uptime: 9000 }, true],
  ["after the boot", { state: "degraded", uptime: 60 }, false],
  ["in a restart during the boot", { state: "starting", stoppedAt: 5, uptime: 60 }, false],
  ["without D-Bus, soon after power-on", { state: "", uptime: 60 }, true],
  ["without D-Bus, later", { state: "", uptime: 9000 }, false],
] as const) {
  test(`after 50 s, a start ${waits ? "still waits" : "fails"} ${when}`, LINUX, async (t) => {
    const { cwd, env, read, run, begin } = unit(machine);
    const clocks = `process.uptime = () => 50; require("os").uptime = () => ${machine.uptime};`;
    writeFileSync(join(cwd, "clocks.cjs"), clocks);
    Object.assign(env, { NODE_OPTIONS: "--require ./clocks.cjs" });
    if (waits) begin(t, 'include "misspelt.conf"');
    else equal(run('include "misspelt.conf"').status, 1);
    await until("the cause", () => read("notified").includes("misspelt.conf"));
    equal(read("notified").includes("Waiting to start"), waits);
  });
}

test("the child of another service does not wait", LINUX, () => {
  const { run, env, read } = unit();
  Object.assign(env, { SYSTEMD_EXEC_PID: "1" });
  equal(run('include "later.conf"').status, 1);
  equal(run('listen: "192.0.2.1:4222"').status, 1);
  equal(read("notified").includes("--ready"), false);
});

test("a log file that may not be written is a temporary fault only at a mount point", LINUX, () => {
  for (const code of ["EACCES", "EROFS"]) {
    const error = Object.assign(new Error(code), { code });
    equal(fileFailure(join(directory(), "log"), error).kind, "temporary");
    equal(fileFailure(join(unit().cwd, "log"), error).kind, "lasting");
  }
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
  // The shipped unit's reload command is its start command with more flags.
  const [start, command] = [setting("ExecStart"), setting("ExecReload")];
  deepEqual(command.slice(0, start.length), start);
  const flags = command
    .slice(start.length)
    .map((word) => word.replace(/\$\{MAINPID\}/, `${child.pid}`));
  const reload = (config: string) => run(config, ...flags);
  equal(reload(`${SOUND}ping_interval: 20`).status, 0);
  match(read("journal"), /Reloaded server configuration/);
  equal(reload(`${SOUND}typo: 1`).status, 1);
  const refused = reload(`${SOUND}server_name: other`);
  equal(refused.status, 1);
  match(refused.stderr, /keeps its old configuration: config reload not supported/);
  match(read("journal"), /^<3>.*Failed to reload/m);
});
