/** `--healthcheck`, and the files of examples/deploy as far as they run without a container engine. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { healthcheck } from "../../../src/cli/server/healthcheck.ts";
import { startServer } from "../../../src/server/index.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { issue, saved } from "../transports/x509.ts";
import { run, ServerProcess, until } from "./server-process.ts";
import { reservePorts } from "../../support/ports.ts";
import { repoPath } from "../../support/root.ts";

const example = (name: string): string => repoPath(`examples/deploy/${name}`);
const check = (server: ServerProcess, flag = "--healthcheck") =>
  run([flag, "-c", "server.conf"], server.dir);

test("--healthcheck finds the monitoring port, or else the client port", async (t) => {
  const { certFile, keyFile } = saved(issue({ subject: "/CN=elsewhere" }));
  const files = `cert_file: ${JSON.stringify(certFile)}, key_file: ${JSON.stringify(keyFile)}`;
  for (const rest of [
    "",
    `tls { ${files}, handshake_first: true }`,
    'http_base_path: "/m", http_port: MONITOR',
    `tls { ${files} }, https_port: MONITOR`,
  ]) {
    const [port, monitor] = await reservePorts(2);
    const configFile = join(directory(), "server.conf");
    writeFileSync(
      configFile,
      `listen: 127.0.0.1:${port}\n${rest.replace("MONITOR", `${monitor}`)}`,
    );
    const server = await startServer({ configFile });
    t.after(() => server.stop());
    equal(await healthcheck(configFile, {}, false), 0, rest);
    await server.stop();
    const { code, err } = run(["--healthcheck", "-c", configFile]);
    equal(code, 1, rest);
    match(err, /^unhealthy: connect ECONNREFUSED 127\.0\.0\.1:\d+\n$/);
  }
});

test("the image's health check finds a server whose flags open no monitoring port", async (t) => {
  const dockerfile = readFileSync(repoPath("Dockerfile"), "utf8");
  const [, variable = ""] = /^ENV (\w+)=\/dev\/shm\//m.exec(dockerfile) ?? [];
  const [, command = ""] = /^HEALTHCHECK [^[]*(\[.*)/m.exec(dockerfile) ?? [];
  const probe = () => run(JSON.parse(command).slice(1));
  process.env[variable] = join(directory(), "health.json");
  t.after(() => delete process.env[variable]);
  const [port] = await reservePorts(1);
  const server = ServerProcess.start(t, ["-a", "127.0.0.1", "-p", `${port}`]);
  await server.ready();
  deepEqual(probe(), { code: 0, out: "", err: "" });
  server.signal("SIGTERM");
  await server.exited();
  equal(probe().err, `unhealthy: connect ECONNREFUSED 127.0.0.1:${port}\n`);
});

test("--healthcheck does not take another program for a server", async (t) => {
  const [port = 0] = await reservePorts(1);
  const other = createServer((socket) => socket.end("SSH-2.0\r\n")).listen(port, "127.0.0.1");
  t.after(() => other.close());
  const probe = ServerProcess.start(t, ["--healthcheck", "-p", `${port}`]);
  await probe.logged(/does not answer as a NATS server/);
  equal(await until("the exit", () => probe.child.exitCode), 1);
  match(run(["--healthcheck=links", "-p", `${port}`]).err, /needs a fixed monitoring port/);
});

test("the leaf of compose.yaml is alive without its hub, and ready with it", async (t) => {
  const ports = await reservePorts(5);
  const config = (name: string, first: number): string =>
    readFileSync(example(name), "utf8")
      .replace(/4222$/m, `${ports[first]}`)
      .replace("8222", `${ports[first + 1]}`)
      .replace("7422", `${ports[4]}`);
  process.env["LEAF_PASSWORD"] = '"123"';
  process.env["HUB_URL"] = `"nats://edge:123@127.0.0.1:${ports[4]}"`;
  const leaf = ServerProcess.start(t, [], config("leaf.conf", 0));
  await leaf.ready();
  deepEqual(check(leaf), { code: 0, out: "", err: "" });
  const alone = check(leaf, "--healthcheck=links");
  equal(alone.code, 1);
  match(alone.err, /answers 503.*connection refused/);
  await ServerProcess.start(t, [], config("hub.conf", 2)).ready();
  await until("the link", () => check(leaf, "--healthcheck=links").code === 0);
});

const noSystemd = spawnSync("systemd-analyze", ["--version"]).status !== 0;

test(
  "systemd accepts the unit and rates it as hardened",
  { skip: noSystemd && "systemd-analyze is missing" },
  () => {
    const analyze = (...args: string[]) =>
      spawnSync("systemd-analyze", [...args, example("frond.service")], { encoding: "utf8" });
    const verified = analyze("verify");
    ok(!verified.stderr.includes("frond.service"), verified.stderr);
    const rated = analyze("security", "--offline=true", "--threshold=20");
    equal(rated.status, 0, rated.stdout + rated.stderr);
  },
);
