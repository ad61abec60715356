/** Other platforms and failing system calls, by injection. */
import assert from "node:assert/strict";
import os from "node:os";
import { posix, win32 } from "node:path";
import { Writable } from "node:stream";
import { test } from "node:test";
import { includePaths } from "../../../../src/platform/host.ts";
import { openLoggerCommand } from "../../../../src/platform/logging/logger-command.ts";
import { ProcessMeter } from "../../../../src/platform/meters/process-meter.ts";
import { start } from "../peers.ts";

const fail = () => assert.fail("blocked");

test("include paths use the separators of the platform", () => {
  const include = (platform: typeof posix, file: string, name: string) => {
    const paths = includePaths(platform);
    return paths.join(paths.dirname(file), name);
  };
  assert.equal(include(win32, "C:\\nats\\conf\\a.conf", "../b.conf"), "C:\\nats\\b.conf");
  assert.equal(include(win32, "\\\\host\\share\\a.conf", "x/b"), "\\\\host\\share\\x\\b");
  assert.equal(include(posix, "/nats/conf/a.conf", "../b.conf"), "/nats/b.conf");
});

function logWith(version: string): string[] {
  const started: string[] = [];
  const command = openLoggerCommand("frond", 7, {
    version: () => version,
    start(args) {
      const at = started.push(`${args.join(" ")}: `) - 1;
      return new Writable({
        write(chunk: Buffer, _, done) {
          started[at] += chunk.toString();
          done();
        },
      });
    },
  });
  command?.send(29, "a");
  command?.send(27, "b");
  command?.send(29, "c");
  return started;
}

test("only the logger of util-linux gets its long options", () => {
  assert.deepEqual(logWith("logger from util-linux 2.38"), [
    "--prio-prefix --tag frond --id=7: <29>a\n<27>b\n<29>c\n",
  ]);
  assert.deepEqual(logWith("logger: illegal option -- -"), [
    "-t frond[7] -p daemon.notice: a\nc\n",
    "-t frond[7] -p daemon.err: b\n",
  ]);
});

test("a server starts where network interfaces cannot be listed", async (t) => {
  t.mock.method(os, "networkInterfaces", fail);
  const cluster = { name: "C", host: "0.0.0.0", port: -1 };
  const { server } = await start(t, { host: "0.0.0.0", cluster });
  assert.match(server.clientUrl, /^nats:\/\/127\.0\.0\.1:\d+$/);
});

test("memory is estimated when the process cannot read its own statistics", (t) => {
  t.mock.method(process, "memoryUsage", fail);
  t.mock.method(process, "cpuUsage", fail);
  const { memory, heapUsed } = new ProcessMeter([]).read();
  assert.ok(memory > 0 && heapUsed > 0);
});
