/** `frond-server` as others meet it: output, exit codes, signals, files. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  existsSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { connect } from "node:net";
import { basename, join } from "node:path";
import { ServerProcess, run, until } from "./server-process.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { slowTest } from "../../support/slow.ts";

const LOCAL = ["-a", "127.0.0.1", "-p", "-1"];

/** Command lines that end at once. */
const ENDS: readonly {
  readonly name: string;
  readonly args: readonly string[];
  readonly code: number;
  readonly out?: RegExp;
  readonly err?: RegExp;
}[] = [
  {
    name: "-v",
    args: ["-v"],
    code: 0,
    out: /^nats-server: v2\.15\.4\nfrond-server: v\d+\.\d+\.\d+\n$/,
  },
  { name: "--version", args: ["--version"], code: 0, out: /^nats-server: v2/ },
  { name: "the word version", args: ["Version"], code: 0, out: /^nats-server: v2/ },
  { name: "-h", args: ["-h"], code: 0, out: /Usage: frond-server/ },
  { name: "the word help", args: ["HELP"], code: 0, out: /Usage: frond-server/ },
  { name: "--help_tls", args: ["--help_tls"], code: 0, out: /TLS_AES_128_GCM_SHA256[^]*CurveP256/ },
  {
    name: "an unknown word",
    args: ["-D", "go"],
    code: 1,
    err: /^nats-server: unrecognized command: "go"\n$/,
  },
  {
    name: "an unknown flag",
    args: ["--wibble"],
    code: 1,
    out: /Usage: frond-server/,
    err: /^flag provided but not defined: -wibble\n$/,
  },
  {
    name: "-t without a file",
    args: ["-t"],
    code: 1,
    err: /^nats-server: must specify \[-c, --config\] option to check configuration file syntax\n$/,
  },
  {
    name: "no such file",
    args: ["-c", "no.conf"],
    code: 1,
    err: /^nats-server: open no\.conf: no such file or directory\n$/,
  },
  {
    name: "half of --tls",
    args: ["--tls"],
    code: 1,
    err: /^nats-server: TLS Server certificate must be/,
  },
  {
    name: "a log file that cannot be",
    args: ["-l", "/nonexistent/x.log"],
    code: 1,
    err: /^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d error opening file: open \/nonexistent\/x\.log: no such file or directory\n$/,
  },
  {
    name: "a pid file that cannot be",
    args: [...LOCAL, "-P", "/nonexistent/x.pid"],
    code: 1,
    err: /\[FTL\] Could not write pidfile: open \/nonexistent\/x\.pid: no such file or directory\n$/,
  },
  {
    name: "an unknown signal",
    args: ["-sl", "go=999999"],
    code: 1,
    err: /^nats-server: unknown signal "go"\n$/,
  },
  {
    name: "too much of a signal",
    args: ["-sl", "quit=1=2"],
    code: 1,
    err: /^nats-server: invalid signal parameters: \[2\]\n$/,
  },
  {
    name: "a URL in place of an address",
    args: ["-a", "nats://u:hunter2@h", "-p", "-1"],
    code: 1,
    err: /^(?![^]*hunter2)[^]*\[FTL\] Error listening on port/,
  },
  {
    name: "a file whose name speaks to the terminal",
    args: ["-c", "\u001b[31m"],
    code: 1,
    err: /^nats-server: open \\x1b\[31m: no such file or directory\n$/,
  },
  { name: "no pid", args: ["-sl", "quit=abc"], code: 1, err: /^nats-server: invalid pid: abc\n$/ },
  {
    name: "a group of processes",
    args: ["-sl", "quit=-1"],
    code: 1,
    err: /^nats-server: invalid pid: -1\n$/,
  },
  {
    name: "a process that is gone",
    args: ["-sl", "quit=99999999"],
    code: 1,
    err: /^nats-server: \nsignal "quit" 99999999: no such process\n$/,
  },
];

for (const { name, args, code, out = /^$/, err = /^$/ } of ENDS) {
  slowTest(`${name} ends with ${code}`, () => {
    const outcome = run(args);
    assert.match(outcome.err, err);
    assert.match(outcome.out, out);
    assert.equal(outcome.code, code);
  });
}

/** What `-t` says. */
const CHECKS: readonly (readonly [string, string, number, RegExp])[] = [
  [
    "a valid file",
    "{ port: 4222 }",
    0,
    /^nats-server: configuration file t\.conf is valid \(sha256:797533eb[0-9a-f]{56}\)\n$/,
  ],
  [
    "an unknown field",
    "port: 1\n  wibble: 1\n",
    1,
    /^nats-server: t\.conf:2:3: unknown field "wibble"\n$/,
  ],
  ["an empty file", "", 1, /^nats-server: t\.conf: config has no values or is empty\n$/],
  [
    "what only a start refuses",
    "max_payload: 100\nmax_pending: 10",
    1,
    /^nats-server: max_payload \(100\) cannot be higher than max_pending \(10\)\n$/,
  ],
];

for (const [name, config, code, err] of CHECKS) {
  slowTest(`-t: ${name}`, () => {
    const dir = directory();
    writeFileSync(join(dir, "t.conf"), config);
    const outcome = run(["-t", "-c", "t.conf"], dir);
    assert.match(outcome.err, err);
    assert.equal(outcome.code, code);
  });
}

const RELOADS: readonly [name: string, next: string, code: number, err: RegExp][] = [
  [
    "a reload does it",
    "port: 1\ndebug: true",
    0,
    /^nats-server: .* is valid .*\n.* next\.conf can be reloaded\n$/,
  ],
  [
    "it takes a restart",
    "port: 2",
    3,
    /^nats-server: config reload not supported for Port: old=1, new=2\n$/,
  ],
  [
    "warnings do not stand in the way",
    "port: 1\nping_interval: 5",
    0,
    /next\.conf can be reloaded\n$/,
  ],
  [
    "a pinned account is missing",
    "port: 1\ncluster { accounts: [A] }",
    1,
    /^nats-server: unable to add account "A" to the list of dedicated routes: account missing\n$/,
  ],
  ["the new file is wrong", "port: 1\nwibble: 1", 1, /^nats-server: next\.conf:2:1: unknown field/],
  ["a reload would fail", 'port: 1\nclient_advertise: "a:b:c"', 1, /invalid ClientAdvertise value/],
  [
    "a password is not shown",
    'port: 1\nclient_advertise: "nats://u:p w@h:1"',
    1,
    /^[^w]*u:xxxxx@h[^w]*$/,
  ],
  ["no server would start with it", "max_pending: 1", 1, /cannot be higher than max_pending/],
];

for (const [name, next, code, err] of RELOADS) {
  slowTest(`-t --test_reload: ${name}`, () => {
    const dir = directory();
    writeFileSync(join(dir, "now.conf"), "port: 1");
    writeFileSync(join(dir, "next.conf"), next);
    const outcome = run(["-t", "-c", "now.conf", "--test_reload", "next.conf"], dir);
    assert.match(outcome.err, err);
    assert.equal(outcome.code, code);
  });
}

for (const config of ['client_advertise: "a:b:c"', "https_port: 1"]) {
  slowTest(`-t fails for ${config}, with which no server starts`, () => {
    const dir = directory();
    writeFileSync(join(dir, "now.conf"), config);
    const outcome = run(["-t", "-c", "now.conf"], dir);
    assert.match(outcome.err, /a:b:c|TLS cert and key required for HTTPS/);
    assert.doesNotMatch(outcome.err, /is valid/);
    assert.equal(outcome.code, 1);
    writeFileSync(join(dir, "plain.conf"), "port: 1");
    assert.equal(run(["-t", "-c", "plain.conf", "--test_reload", "now.conf"], dir).code, 1);
  });
}

slowTest("the first lines come in order", async (t) => {
  const config =
    "authorization { user: u, password: p }\nfeature_flags { js_ack_fc_v2: true, z: true }";
  const server = ServerProcess.start(t, [...LOCAL, "-n", "me", "-T=false"], config);
  await server.ready();
  const expected = [
    /^\[\d+\] \[INF\] Starting nats-server$/,
    /\[INF\] {3}Version: {2}2\.15\.4$/,
    /\[INF\] {3}Git: {6}\[not set\]$/,
    /\[INF\] {3}Frond: {4}\d+\.\d+\.\d+$/,
    /\[INF\] {3}Name: {5}me$/,
    /\[INF\] {3}ID: {7}N[A-Z2-7]{55}$/,
    /\[INF\] {3}Feature flags:$/,
    /\[INF\] {5}Configured: {4}js_ack_fc_v2 \(opt-in\)$/,
    /\[INF\] {5}Unsupported: {3}z$/,
    /\[WRN\] Plaintext passwords detected, use nkeys or bcrypt$/,
    /\[INF\] Using configuration file: server\.conf \(sha256:[0-9a-f]{64}\)$/,
    /\[INF\] Listening for client connections on 127\.0\.0\.1:\d+$/,
    /\[INF\] Server is ready$/,
  ];
  const lines = server.text.trim().split("\n");
  for (const [i, pattern] of expected.entries()) assert.match(lines[i] ?? "", pattern);
});

for (const [signal, name] of [
  ["SIGINT", "interrupt"],
  ["SIGTERM", "terminated"],
] as const) {
  slowTest(`${signal} ends the server in order`, async (t) => {
    const server = ServerProcess.start(t, LOCAL);
    await server.ready();
    server.signal(signal);
    assert.equal(await server.exited(), 0);
    const end = server.text.slice(server.text.indexOf("Trapped"));
    assert.match(
      end,
      new RegExp(
        `^Trapped "${name}" signal\n.*Initiating Shutdown\\.\\.\\.\n[^]*Server Exiting\\.\\.\n$`,
      ),
    );
  });
}

slowTest("a start loads no part of Node that its options do not need", async (t) => {
  const dir = directory();
  const list = `require("node:fs").writeFileSync("loaded", process.moduleLoadList.join("\\n"))`;
  writeFileSync(join(dir, "list.cjs"), `process.on("exit", () => ${list});`);
  const server = ServerProcess.start(t, LOCAL, null, dir, ["-r", "./list.cjs"]);
  await server.ready();
  const [, port] = await server.logged(/client connections on 127\.0\.0\.1:(\d+)/);
  const socket = connect(Number(port), "127.0.0.1");
  t.after(() => socket.destroy());
  socket.write("CONNECT {}\r\nPING\r\n");
  await new Promise((resolve) => socket.once("data", resolve));
  server.signal("SIGTERM");
  await server.exited();
  const loaded = server.read("loaded");
  assert.match(loaded, /^NativeModule net$/m);
  assert.doesNotMatch(loaded, /^NativeModule (tls|https?|zlib)$/m);
});

slowTest("lame duck mode ends the process", async (t) => {
  const server = ServerProcess.start(t, LOCAL);
  await server.ready();
  server.signal("SIGUSR2");
  assert.equal(await server.exited(), 0);
  assert.match(server.text, /Trapped "user defined signal 2" signal\n.*Entering lame duck mode/);
});

slowTest("SIGTERM does not cut lame duck mode short, SIGINT does", async (t) => {
  const server = ServerProcess.start(t, LOCAL);
  await server.ready();
  const [, port] = await server.logged(/client connections on 127\.0\.0\.1:(\d+)/);
  const socket = connect(Number(port), "127.0.0.1");
  t.after(() => socket.destroy());
  socket.on("error", () => {});
  await new Promise((resolve) => socket.once("data", resolve));
  server.signal("SIGUSR2");
  await server.logged(/Entering lame duck mode/);
  server.signal("SIGTERM");
  await server.logged(/Trapped "terminated" signal/);
  assert.doesNotMatch(server.text, /Initiating Shutdown/);
  server.signal("SIGINT");
  assert.equal(await server.exited(), 0);
});

slowTest("SIGHUP reads the file again, and flags still win", async (t) => {
  const server = ServerProcess.start(
    t,
    [...LOCAL, "-n", "flag"],
    "port: 1\nserver_name: file\nmax_payload: 100",
  );
  await server.ready();
  server.configure("port: 2\nserver_name: other\nmax_payload: 200");
  server.signal("SIGHUP");
  await server.logged(
    /Reloaded: max_payload = 200\n[^]*Reloaded server configuration \(sha256:[0-9a-f]{64}\)\n/,
  );
});

slowTest("each of many requests to reload is answered", async (t) => {
  const config =
    "accounts { S { users: [{ user: s, password: s }] } }\nsystem_account: S\nno_auth_user: s";
  const server = ServerProcess.start(t, LOCAL, config);
  await server.ready();
  const [, port] = await server.logged(/client connections on 127\.0\.0\.1:(\d+)/);
  const socket = connect(Number(port), "127.0.0.1").setEncoding("utf8");
  t.after(() => socket.destroy());
  let text = "";
  socket.on("data", (chunk: string) => (text += chunk)).on("error", () => {});
  const id = await until("INFO", () => /"server_id":"(\w+)"/.exec(text)?.[1] ?? null);
  const ask = `PUB $SYS.REQ.SERVER.${id}.RELOAD box 0\r\n\r\n`;
  socket.write(`CONNECT {"verbose":false}\r\nSUB box 1\r\n${ask.repeat(200)}`);
  await until("all answers", () => text.split("MSG box").length === 201);
  assert.doesNotMatch(text, /"error"/);
});

slowTest("signals that come while the configuration is read wait for the start", async (t) => {
  const dir = directory();
  const file = join(dir, "server.conf");
  if (spawnSync("mkfifo", [file]).status !== 0) return t.skip("mkfifo is not installed");
  const server = ServerProcess.start(t, [...LOCAL, "-c", file], null, dir);
  // It opens once the server reads.
  const pipe = await open(file, "w");
  server.signal("SIGHUP");
  server.signal("SIGUSR1");
  rmSync(file);
  server.configure("max_payload: 200");
  await pipe.writeFile("max_payload: 100");
  await pipe.close();
  await server.logged(/Reloaded: max_payload = 200\n/);
  await server.logged(/Trapped "user defined signal 1"/);
  assert.doesNotMatch(server.text, /Debugger/);
});

slowTest("a reload that is refused changes nothing, not even the log", async (t) => {
  const server = ServerProcess.start(t, LOCAL, "server_name: a\ndebug: false");
  await server.ready();
  server.configure("server_name: b\ndebug: true\nlog_file: moved.log");
  server.signal("SIGHUP");
  await server.logged(
    /\[ERR\] Failed to reload server configuration: config reload not supported for ServerName: old=a, new=b/,
  );
  server.configure("wibble: 1");
  server.signal("SIGHUP");
  await server.logged(
    /\[ERR\] Failed to reload server configuration: server\.conf:1:0: unknown field "wibble"/,
  );
  assert.doesNotMatch(server.text, /\[DBG\]/);
});

slowTest("a reload moves the log to a file", async (t) => {
  const server = ServerProcess.start(t, LOCAL, "logtime: true");
  await server.ready();
  server.configure("log_file: server.log");
  server.signal("SIGHUP");
  await server.logged(/Reloaded server configuration/, "server.log");
});

slowTest("without a file there is nothing to reload", async (t) => {
  const server = ServerProcess.start(t, LOCAL);
  await server.ready();
  server.signal("SIGHUP");
  await server.logged(
    /\[ERR\] Failed to reload server configuration: can only reload config when a file is provided using -c or --config/,
  );
});

slowTest("SIGUSR1 opens the log file anew", async (t) => {
  const server = ServerProcess.start(t, [...LOCAL, "-l", "server.log"]);
  await server.ready("server.log");
  renameSync(server.path("server.log"), server.path("old.log"));
  server.signal("SIGUSR1");
  await server.logged(/\[INF\] File log re-opened/, "server.log");
  assert.match(server.read("old.log"), /Trapped "user defined signal 1" signal\n$/);
  assert.equal(statSync(server.path("server.log")).mode & 0o777 & ~0o640, 0);
});

slowTest("SIGUSR1 without a log file is ignored", async (t) => {
  const server = ServerProcess.start(t, LOCAL);
  await server.ready();
  server.signal("SIGUSR1");
  await server.logged(/File log re-open ignored, not a file logger/);
});

slowTest("the log file rotates", async (t) => {
  const server = ServerProcess.start(
    t,
    LOCAL,
    "log_file: x.log\nlog_size_limit: 300\nlog_max_num: 2",
  );
  await until(
    "one backup",
    () => readdirSync(server.dir).filter((f) => f.startsWith("x.log.")).length === 1,
  );
  await server.logged(/Rotated log, backup saved as "x\.log\./, "x.log");
});

slowTest("the pid file holds the process id, and stays", async (t) => {
  const server = ServerProcess.start(t, [...LOCAL, "-P", "server.pid"]);
  await server.ready();
  assert.equal(server.read("server.pid"), String(server.pid));
  assert.equal(statSync(server.path("server.pid")).mode & 0o777, 0o600);
  server.signal("SIGINT");
  await server.exited();
  assert.ok(existsSync(server.path("server.pid")));
});

slowTest("--signal finds a server by its pid file", async (t) => {
  const server = ServerProcess.start(t, [...LOCAL, "-P", "server.pid"]);
  await server.ready();
  assert.deepEqual(run(["--signal", "reopen=server.pid"], server.dir), {
    code: 0,
    out: "",
    err: "",
  });
  await server.logged(/Trapped "user defined signal 1" signal/);
  // Written by hand, with a line end.
  writeFileSync(server.path("server.pid"), `${server.pid}\n`);
  assert.equal(run(["-sl", "quit=server.pid"], server.dir).code, 0);
  assert.equal(await server.exited(), 0);
});

slowTest("the ports file names the listeners while they are open", async (t) => {
  const server = ServerProcess.start(t, [...LOCAL, "--ports_file_dir", "."]);
  await server.ready();
  const path = server.path(`frond-server_${server.pid}.ports`);
  const text = await until("the ports file", () => server.read(basename(path)) || null);
  const [, port] = await server.logged(/client connections on 127\.0\.0\.1:(\d+)/);
  assert.deepEqual(JSON.parse(text), { nats: [`nats://127.0.0.1:${port}`] });
  server.signal("SIGTERM");
  await server.exited();
  assert.ok(!existsSync(path));
});

slowTest("a ports file that cannot be written is no reason to stop", async (t) => {
  const server = ServerProcess.start(t, [...LOCAL, "--ports_file_dir", "/nonexistent"]);
  await server.logged(
    /\[ERR\] Error writing ports file \(\/nonexistent\/frond-server_\d+\.ports\): open \/nonexistent\/\S+: no such file or directory/,
  );
});

slowTest("a port in use is fatal", async (t) => {
  const first = ServerProcess.start(t, LOCAL);
  await first.ready();
  const [, port = ""] = await first.logged(/client connections on 127\.0\.0\.1:(\d+)/);
  const { code, err } = run(["-a", "127.0.0.1", "-p", port]);
  assert.equal(code, 1);
  assert.match(
    err,
    /\[FTL\] Error listening on port: 127\.0\.0\.1:\d+, "listen tcp .*address already in use"\n$/,
  );
});

slowTest("option errors are printed before any log line", () => {
  const dir = directory();
  writeFileSync(join(dir, "t.conf"), "max_payload: 100\nmax_pending: 10");
  const { code, err } = run(["-c", "t.conf"], dir);
  assert.equal(code, 1);
  assert.equal(err, "nats-server: max_payload (100) cannot be higher than max_pending (10)\n");
});

slowTest("warnings of a file do not keep a server from starting", async (t) => {
  const server = ServerProcess.start(t, LOCAL, "# nothing\n");
  await server.ready();
  assert.match(server.text, /^server\.conf: config has no values or is empty\n/);
});

slowTest("monitoring shows the command line without passwords", async (t) => {
  const flags = ["--pass", "secret", "-m", "-1", "--routes", "nats://r:secret@127.0.0.1:1"];
  const server = ServerProcess.start(t, [
    ...LOCAL,
    "--user",
    "u",
    "--cluster",
    "nats://127.0.0.1:-1",
    ...flags,
  ]);
  await server.ready();
  const [url = ""] =
    /http:\S+/.exec(server.text.replace(/.*Starting http monitor on (\S+)/s, "http://$1 ")) ?? [];
  const shown = await (await fetch(`${url}/debug/vars`)).text();
  assert.match(shown, /--pass/);
  assert.doesNotMatch(shown, /secret/);
});

slowTest("process lists show no passwords", { skip: process.platform !== "linux" }, async (t) => {
  const server = ServerProcess.start(t, [...LOCAL, "--user", "u", "--pass", "secret"]);
  await server.ready();
  const shown = readFileSync(`/proc/${server.pid}/cmdline`, "utf8");
  assert.match(shown, /^frond-server /);
  assert.doesNotMatch(shown, /secret/);
  assert.equal(readFileSync(`/proc/${server.pid}/comm`, "utf8").slice(0, 12), "frond-server");
});
