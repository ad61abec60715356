/** Every example runs as its first lines say, and says what it should. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { ROOT } from "./tree.ts";
import { reservePorts } from "../support/ports.ts";
import { slowTest } from "../support/slow.ts";

const LIMIT = 300_000;

function run(...args: string[]): { readonly code: number | null; readonly lines: string[] } {
  // Without the runner's variable, so that a `node --test` inside is a run of its own.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const node = spawnSync(process.execPath, args, {
    cwd: ROOT,
    encoding: "utf8",
    timeout: LIMIT,
    env,
  });
  equal(node.stderr, "");
  return { code: node.status, lines: node.stdout.trimEnd().split("\n") };
}

test("embed.mjs: a server in this program", () => {
  deepEqual(run("examples/embed.mjs"), {
    code: 0,
    lines: ["hello, world", "clients of other processes: nats://127.0.0.1:<port>"],
  });
});

slowTest("leaf-node.mjs: only some messages cross, and the leaf works without its hub", () => {
  const { code, lines } = run("examples/leaf-node.mjs");
  equal(code, 0);
  deepEqual(lines.toSorted(), [
    "hub hears orders.new",
    "leaf hears local.temperature",
    "leaf hears local.temperature",
    "noted",
  ]);
});

slowTest("jetstream.mjs: an outbox and a mirrored bucket work without the link", () => {
  deepEqual(run("examples/jetstream.mjs"), {
    code: 0,
    lines: [
      "offline: 2 orders in the outbox",
      "hub has tea",
      "hub has coffee",
      "online: the outbox is empty",
      "offline: the currency is EUR",
    ],
  });
});

slowTest("mqtt-sensor.mjs: readings reach the hub after an outage", () => {
  deepEqual(run("examples/mqtt-sensor.mjs"), {
    code: 0,
    lines: [
      "offline: 6 messages in the spool",
      "hub receives sensors.cellar.temperature: 11.5 °C",
      "hub receives sensors.cellar.temperature: 11.8 °C",
      "hub receives sensors.cellar.temperature: 12.1 °C",
    ],
  });
});

slowTest("fleet-requests.ts: a request waits for two devices, of which one fails", () => {
  deepEqual(run("examples/fleet-requests.ts"), {
    code: 0,
    lines: [
      "pump-1: waiting (no answer yet)",
      "pump-2: waiting (no answer yet)",
      "pump-1: done (closed)",
      "pump-2: failed (the valve is jammed)",
    ],
  });
});

slowTest("leaf-with-spool.ts: readings wait through an outage, and events report the link", () => {
  const { code, lines } = run("examples/leaf-with-spool.ts");
  equal(code, 0);
  deepEqual(lines.toSorted(), [
    "hub receives 21",
    "hub receives 22",
    "link to hub is down",
    "link to hub is down",
    "link to hub is up",
    "link to hub is up",
    "offline: 2 readings wait",
  ]);
});

slowTest("cluster.mjs: a service that goes on when its server stops", () => {
  deepEqual(run("examples/cluster.mjs"), { code: 0, lines: ["42", "42 from n2"] });
});

slowTest("global-service.mjs: a new account gets an answer through its leaf node", () => {
  deepEqual(run("examples/global-service.mjs"), {
    code: 0,
    lines: ["plan Free: 10 connections, 1 leaf node, 1 GB of data a month", "42"],
  });
});

slowTest("one-port.mjs: a web server's port for pages, clients and leaf nodes", () => {
  deepEqual(run("examples/one-port.mjs"), { code: 0, lines: ["hello, world", "a page"] });
});

slowTest("watch-and-filter.mjs: links that come and go, and what a filter lets through", () => {
  const { code, lines } = run("examples/watch-and-filter.mjs");
  equal(code, 0);
  deepEqual(lines, ["link.up", "hub hears plant7.sensor.heat: 21", "hub hears end: ", "link.down"]);
});

slowTest("test-with-frond.mjs: its tests pass", () => {
  const { code, lines } = run("--test", "examples/test-with-frond.mjs");
  equal(code, 0, lines.join("\n"));
});

test("demo.mjs: answers 42 through the leaf, stays up with URLs that work, and ends at Ctrl-C", async (t) => {
  const ports = await reservePorts(4);
  const flags = ["hub", "link", "leaf", "http"].map((name, i) => `--${name}-port=${ports[i]}`);
  const demo = spawn(process.execPath, ["examples/demo.mjs", ...flags], {
    cwd: ROOT,
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => demo.kill("SIGKILL"));
  const ended = once(demo, "exit");
  const lines: string[] = [];
  for await (const line of createInterface({ input: demo.stdout })) {
    lines.push(line);
    if (line.startsWith("Ctrl-C")) break;
  }
  ok(lines.includes("The answer that came through the leaf: 42"));
  const readings = [
    ...lines.join("\n").matchAll(/(\S+) +published [\d:.]{12}, arrived [\d:.]{12}/g),
  ];
  deepEqual(
    readings.map(([, value]) => value),
    ["20.5", "21.0", "21.5"],
  );
  match(lines.join("\n"), /The request is waiting\.\n.*answered "closed"\. The request is done\./);
  const leaf = lines
    .map((line) => /^ {2}leaf +(\S+)/.exec(line)?.[1])
    .find((url) => url !== undefined);
  equal(leaf, `nats://127.0.0.1:${ports[2]}`);
  match(lines.join("\n"), new RegExp(`hub .*:${ports[0]}\\n[^]*:${ports[3]}/ui/`));
  for (const [args, error] of [
    [[`--hub-port=${ports[1]}`, `--link-port=${ports[0]}`], /in use/],
    [["--hub-port=x"], /--hub-port must be a port/],
  ] as const) {
    const options = { cwd: ROOT, encoding: "utf8", timeout: LIMIT } as const;
    const refused = spawnSync(process.execPath, ["examples/demo.mjs", ...args], options);
    equal(refused.status, 1);
    match(refused.stderr, error);
  }
  const asked = run(
    "dist/bin/frond.js",
    "--server",
    leaf ?? "",
    "--no-context",
    "request",
    "--raw",
    "q",
    "",
  );
  deepEqual(asked, { code: 0, lines: ["42"] });
  const dashboard = await fetch(lines.find((line) => line.endsWith("/ui/")) ?? "");
  match(await dashboard.text(), /<title>Frond/);
  demo.kill("SIGINT");
  deepEqual(await ended, [0, null]);
});
