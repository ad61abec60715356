/** A server reports and counts the runs that ended without a stop. */
import { deepEqual, equal, match } from "node:assert/strict";
import fs, {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Status } from "../../../../src/fleet/contract/status.ts";
import { type StartOptions, startServer } from "../../../../src/server/index.ts";
import { RunRecord } from "../../../../src/server/program/run-record.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { reservePorts } from "../../../support/ports.ts";
import { fleetHub } from "../fleet/hub.ts";

const [closedPort] = await reservePorts(1);
const VERSION_1 = '{"version":1,"unclean_stops":6,"started":1767225600000,"sync":5000}';
const withSpool = (dir: string, sync: number | "always" = 5000): StartOptions => ({
  leafnodes: {
    remotes: [{ url: `nats://127.0.0.1:${closedPort}`, spool: { subjects: ["a"], dir, sync } }],
  },
});

/** Returns the count and the report of one run. With `crashIn`, that folder keeps the run's record. */
async function run(options: StartOptions, crashIn?: string): Promise<[number, string]> {
  const lines: string[] = [];
  const log = (...parts: unknown[]): void => void lines.push(JSON.stringify(parts));
  const server = await startServer({ ...options, httpPort: -1, log });
  const response = await fetch(`${server.inner.ports().monitoring[0]}/linkz`);
  const { unclean_stops } = (await response.json()) as { unclean_stops: number };
  const record = crashIn && readFileSync(join(crashIn, "running.lock"));
  await server.stop();
  if (crashIn && record) writeFileSync(join(crashIn, "running.lock"), record);
  return [unclean_stops, lines.filter((line) => line.includes("unclean")).join()];
}

for (const store of ["a spool", "streams"])
  test(`a server with ${store} counts each unclean stop once, and keeps the count`, async () => {
    const storeDir = directory();
    const dir = join(storeDir, store === "streams" ? "jetstream" : "spool");
    const options =
      store === "streams" ? { jetstream: { storeDir, syncInterval: 5000 } } : withSpool(dir);
    deepEqual(await run(options), [0, ""]);
    deepEqual(await run(options, dir), [0, ""]);
    equal((await run(options, dir))[0], 1);
    match((await run(options))[1], /2 so far.*may be missing, between/);
    deepEqual(await run(options), [2, ""]);
  });

test("a spool directory holds only spools and lock files", async () => {
  const dir = directory();
  await run(withSpool(dir), dir);
  await run(withSpool(dir), dir);
  const files = readdirSync(dir, { withFileTypes: true }).filter((entry) => !entry.isDirectory());
  deepEqual(files.map(({ name }) => name).toSorted(), ["running.lock", "stopped.lock"]);
});

test("the period begins one sync interval before the last write that survived", async () => {
  const dir = directory();
  await run(withSpool(dir));
  const written = new Date("2026-01-02T08:00:00Z");
  for (const name of readdirSync(dir, { recursive: true, encoding: "utf8" }))
    utimesSync(join(dir, name), written, written);
  writeFileSync(join(dir, "running.lock"), VERSION_1);
  match(
    (await run(withSpool(dir)))[1],
    /7 so far.*last 5s may be missing, \w+ 2026-01-02T07:59:55Z/,
  );
});

test("with default settings no acknowledged message is reported as lost", async () => {
  const storeDir = directory();
  const remotes = [{ url: `nats://127.0.0.1:${closedPort}`, spool: { subjects: ["a"] } }];
  const options = { jetstream: { storeDir }, leafnodes: { remotes } };
  await run(options, join(storeDir, "jetstream"));
  match((await run(options))[1], /1 so far.*had synced all acknowledged messages/);
});

test("with sync always only messages in memory are lost, and a damaged record still counts", async () => {
  const dir = directory();
  await run(withSpool(dir, "always"), dir);
  match((await run(withSpool(dir)))[1], /on disk had synced all.*in memory are lost/);
  writeFileSync(join(dir, "running.lock"), '{"vers');
  equal((await run(withSpool(dir)))[0], 2);
});

test("a second server that fails to start on the same store counts nothing", async () => {
  const options = { jetstream: { storeDir: directory() } };
  const first = await startServer(options);
  match(await run(options).then(String, String), /in use/);
  await first.stop();
  deepEqual(await run(options), [0, ""]);
});

test("a device's status has the count, and no problem", async (t) => {
  const { hub, device } = await fleetHub(t);
  const storeDir = directory();
  mkdirSync(join(storeDir, "fleet"));
  writeFileSync(join(storeDir, "fleet/running.lock"), VERSION_1);
  const text = new Promise<string>((resolve) =>
    hub.subscribe("fleet.status.pump", (message) => resolve(message.string())),
  );
  await device({ storeDir });
  const { unclean_stops, problem } = JSON.parse(await text) as Status;
  deepEqual([unclean_stops, problem], [7, undefined]);
});

test("the record is in the spool's directory if nothing creates store_dir", async () => {
  const [dir, storeDir] = [directory(), join(directory(), "unused")];
  await run({ ...withSpool(dir), storeDir }, dir);
  equal((await run({ ...withSpool(dir), storeDir }))[0], 1);
  equal(existsSync(storeDir), false);
});

test(
  "the count stays right without room for a new file",
  { skip: !existsSync("/dev/full") },
  async (t) => {
    const dir = directory();
    writeFileSync(join(dir, "stopped.lock"), VERSION_1);
    const { openSync } = fs;
    t.mock.method(fs, "openSync", (...args: Parameters<typeof openSync>) =>
      args[0] === join(dir, "running.lock.part") ? openSync("/dev/full", "w") : openSync(...args),
    );
    for (const [crashIn, count] of [
      [dir, 6],
      [undefined, 7],
      [undefined, 7],
    ] as const) {
      equal((await run(withSpool(dir), crashIn))[0], count);
    }
  },
);

test("a server that starts while its predecessor stops counts nothing", async () => {
  const first = await startServer(withSpool(directory()));
  const next = new RunRecord({ options: first.inner.options, log() {} });
  next.read();
  await first.stop();
  next.write();
  equal(next.uncleanStops, 0);
});

test("a reload that moves the stores keeps the count and leaves no record behind", async () => {
  const [from, to] = [directory(), directory()];
  const fleetIn = (dir: string): StartOptions => ({
    leafnodes: { remotes: [{ url: `nats://pump:p@127.0.0.1:${closedPort}`, fleet: { dir } }] },
  });
  writeFileSync(join(from, "stopped.lock"), VERSION_1);
  const server = await startServer(fleetIn(from));
  await server.reload(fleetIn(to));
  await server.stop();
  deepEqual(
    readdirSync(from).filter((name) => name.endsWith(".lock")),
    [],
  );
  deepEqual(await run(fleetIn(to)), [6, ""]);
});
