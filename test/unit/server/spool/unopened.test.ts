/** Spools and command queues whose files cannot be opened. */
import { deepEqual, equal, match, ok, rejects } from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, join } from "node:path";
import { beforeEach, test, type TestContext } from "node:test";
import { jetstreamManager } from "@nats-io/jetstream";
import { type LinkzReport, linkHealth } from "../../../../src/monitoring/index.ts";
import type { Server } from "../../../../src/server/index.ts";
import { FolderRetries } from "../../../../src/server/spool/folder-retries.ts";
import { predictSpoolStart } from "../../../../src/server/spool/prediction.ts";
import {
  knownDirectories,
  rememberDirectory,
} from "../../../../src/server/spool/known-directories.ts";
import { openNodeDisk } from "../../../../src/storage/node/index.ts";
import { FaultProxy } from "../../../../src/testing/index.ts";
import { directory } from "../../../../src/testing/servers/directory.ts";
import { start, until } from "../peers.ts";
import { Hub } from "./fleet.ts";

// `test/simulated/lines/passing-faults.test.ts` tests the wait at the start.
beforeEach((t) => {
  (t as TestContext).mock.method(FolderRetries.prototype, "atStart", () => Promise.resolve());
});

const systemError = (code: string, errno: number) => (): Error =>
  Object.assign(new Error(`${code}: injected`), { code, errno: -errno });
const [EIO, LOST_INODE] = [systemError("EIO", 5), systemError("Unknown system error -117", 117)];
const BUG = (): Error => new TypeError("injected");
const CALLS = ["statSync", "openSync", "readdirSync", "mkdirSync", "readFileSync"] as const;
type Call = (typeof CALLS)[number];

/** Fails the system calls on a path and below it, until the returned function is called. */
function fail(t: TestContext, path: string, error: () => Error, calls: readonly Call[] = CALLS) {
  const mocks = calls.map((name) => {
    const real = fs[name] as (...args: unknown[]) => never;
    return t.mock.method(fs, name, (given: string, ...rest: unknown[]) => {
      if (`${given}/`.startsWith(`${path}/`))
        throw Object.assign(error(), { syscall: name.slice(0, -4) });
      return real(given, ...rest);
    });
  });
  const repair = () => {
    for (const { mock } of mocks) mock.restore();
    syncBuiltinESMExports();
  };
  syncBuiltinESMExports();
  t.after(repair);
  return repair;
}

const filesIn = (folder: string) =>
  fs.readdirSync(folder).map((name) => [name, fs.readFileSync(join(folder, name), "hex")]);
const segmentIn = (folder: string): string =>
  join(folder, fs.readdirSync(folder).find((name) => /^\d|\.log$/.test(name)) as string);

/** A leaf node with two remotes. Each has one message in its spool, and the server is stopped. */
async function twoSpools(t: TestContext) {
  const jetstream = { storeDir: directory() };
  const { server: hub } = await start(t, { jetstream, leafnodes: { port: -1 } });
  const manager = await jetstreamManager(await hub.connect());
  await manager.streams.add({ name: "T", subjects: ["north.>"], storage: "memory" });
  const line = await FaultProxy.start({ port: Number(new URL(hub.leafUrl).port) });
  t.after(() => line.close());
  line.refuse(true);
  const dir = join(directory(), "spool");
  const remote = (name: string, url: string, spool = {}) => ({
    url,
    reconnectMax: 20,
    spool: { subjects: [`${name}.>`], dir, confirm: "stream", ...spool },
  });
  const [north, south] = [
    remote("north", `nats://127.0.0.1:${line.port}`),
    remote("south", "nats://127.0.0.1:1"),
  ];
  const options = (remotes = [north, south], serverName = "site") =>
    ({ serverName, httpPort: -1, leafnodes: { reconnect: 20, remotes } }) as never;
  const { server } = await start(t, options());
  for (const subject of ["north.a", "south.a"]) server.publish(subject, "old");
  await server.flush();
  const folder = server.spools[0]?.path as string;
  await server.stop();
  const stored = async (count: number) => {
    await until(
      "the stream",
      async () => (await manager.streams.info("T")).state.messages >= count,
    );
    const { state } = await manager.streams.info("T");
    const seqs = Array.from({ length: state.messages }, (_, i) => i + 1);
    return Promise.all(
      seqs.map(async (seq) => (await manager.streams.getMessage("T", { seq }))?.string()),
    );
  };
  return { dir, folder, line, north, south, remote, options, stored };
}

const counts = (server: Server) =>
  server.spools.map(({ msgs, error }) => (error === "" ? msgs : "failed"));
const get = (server: Server, path: string) => fetch(`${server.monitoringUrl}${path}`);

async function healthOf(server: Server): Promise<string> {
  const { remotes, now } = (await (await get(server, "/linkz")).json()) as LinkzReport;
  return remotes[0] ? linkHealth(remotes[0], now).text : "";
}

const PLACES: Record<string, (site: { dir: string; folder: string }) => [string, Call[]?]> = {
  "a segment": ({ folder }) => [segmentIn(folder)],
  "the opening of a segment": ({ folder }) => [segmentIn(folder), ["openSync"]],
  "spool.json": ({ folder }) => [join(folder, "spool.json")],
  "the opening of spool.json": ({ folder }) => [join(folder, "spool.json"), ["openSync"]],
  "the listing of the folder": ({ folder }) => [folder, ["readdirSync"]],
  "the folder": ({ folder }) => [folder],
  "the listing of the directory": ({ dir }) => [dir, ["readdirSync"]],
  "the directory": ({ dir }) => [dir],
};

for (const [place, locate] of Object.entries(PLACES)) {
  for (const [kind, error] of Object.entries({ "an I/O error": EIO, "an exception": BUG })) {
    test(`after ${kind} in ${place}, a spool forwards from memory and keeps its backlog`, async (t) => {
      const site = await twoSpools(t);
      const before = filesIn(site.folder);
      const [path, calls] = locate(site);
      const repair = fail(t, path, error, calls);
      const { server } = await start(t, site.options());
      deepEqual(counts(server), ["failed", place.endsWith("directory") ? "failed" : 1]);
      match(await healthOf(server), /^The spool cannot be written .*injected/);
      equal((await get(server, "/healthz?links=true")).status, 503);
      server.publish("north.a", "new");
      await server.flush();
      site.line.refuse(false);
      deepEqual(await site.stored(1), ["new"]);
      await server.stop();
      repair();
      deepEqual(filesIn(site.folder), before);
      const repaired = await start(t, site.options());
      deepEqual(await site.stored(2), ["new", "old"]);
      equal(repaired.server.spools[1]?.msgs, 1);
    });
  }
}

for (const [place, locate] of Object.entries(PLACES))
  test(`after an I/O error in ${place} has passed, a reload returns to the folder`, async (t) => {
    const site = await twoSpools(t);
    const [path, calls] = locate(site);
    const repair = fail(t, path, EIO, calls);
    const { server } = await start(t, site.options());
    await server.update({});
    equal(counts(server)[0], "failed");
    repair();
    await server.update({});
    deepEqual(counts(server), [1, 1]);
    server.publish("north.a", "new");
    await server.flush();
    await server.stop();
    site.line.refuse(false);
    await start(t, site.options());
    deepEqual(await site.stored(2), ["old", "new"]);
  });

test("a stand-in with messages stays while its neighbour returns to their directory", async (t) => {
  const site = await twoSpools(t);
  const before = filesIn(site.folder);
  const repair = fail(t, site.dir, EIO);
  const { server } = await start(t, site.options());
  server.publish("north.a", "new");
  repair();
  await server.update({});
  deepEqual([counts(server), filesIn(site.folder)], [["failed", 1], before]);
  site.line.refuse(false);
  deepEqual(await site.stored(2), ["new", "old"]);
});

test("a folder that turns out to be another server's keeps its stand-in and its files", async (t) => {
  const site = await twoSpools(t);
  editOwner(site.folder, { server: "other" });
  const before = filesIn(site.folder);
  const repair = fail(t, site.dir, EIO, ["readdirSync"]);
  const { server, log } = await start(t, site.options());
  repair();
  for (let reload = 0; reload < 2; reload++) await server.update({});
  equal(log.filter((line) => line.includes("belongs to another server")).length, 1);
  server.publish("north.a", "new");
  site.line.refuse(false);
  deepEqual([await site.stored(1), filesIn(site.folder)], [["new"], before]);
});

test("a spool whose mark is lost works, with all its messages", async (t) => {
  const site = await twoSpools(t);
  const repair = fail(t, join(site.folder, "mark"), LOST_INODE);
  const { server } = await start(t, site.options());
  server.publish("north.a", "new");
  await server.flush();
  deepEqual(counts(server), [2, 1]);
  await server.stop();
  repair();
  site.line.refuse(false);
  await start(t, site.options());
  deepEqual(await site.stored(2), ["old", "new"]);
});

test("a failing purge request, and lost+found, cost a spool nothing", async (t) => {
  const site = await twoSpools(t);
  for (const parent of [site.dir, site.folder]) {
    fs.mkdirSync(join(parent, "lost+found"));
    fail(t, join(parent, "purge"), LOST_INODE);
  }
  fail(t, join(site.dir, "lost+found"), systemError("EACCES", 13));
  deepEqual(counts((await start(t, site.options())).server), [1, 1]);
});

test("a remote whose hub has moved gets no second folder while its own is unreadable", async (t) => {
  const site = await twoSpools(t);
  const moved = site.options([site.remote("north", "nats://127.0.0.1:2"), site.south]);
  const repair = fail(t, site.folder, LOST_INODE);
  const { server } = await start(t, moved);
  deepEqual(counts(server), ["failed", 1]);
  await server.stop();
  repair();
  deepEqual(counts((await start(t, moved)).server), [1, 1]);
});

test("an unreadable folder of a removed remote costs the others nothing", async (t) => {
  const site = await twoSpools(t);
  fail(t, site.folder, LOST_INODE);
  const { server, log } = await start(t, site.options([site.south]));
  deepEqual(counts(server), [1]);
  ok(log.some((line) => line.startsWith("warn") && line.includes(site.folder)));
});

test("a reload keeps a failed spool with its messages, and changes none of its files", async (t) => {
  const site = await twoSpools(t);
  const before = filesIn(site.folder);
  const repair = fail(t, site.folder, EIO);
  const { server } = await start(t, site.options());
  server.publish("north.a", "new");
  repair();
  const north = { ...site.north, spool: { ...site.north.spool, maxMsgs: 5 } };
  await server.update({ leafnodes: { reconnect: 20, remotes: [north, site.south] } } as never);
  deepEqual([counts(server), server.spools[0]?.msgs], [["failed", 1], 1]);
  await server.update({ leafnodes: { reconnect: 20, remotes: [site.south] } } as never);
  deepEqual(filesIn(site.folder), before);
});

test("a reload that would move a working spool to a failing directory is refused", async (t) => {
  const site = await twoSpools(t);
  const remotes = (dir: string) => [site.remote("east", "nats://127.0.0.1:2", { dir })];
  const [good, bad] = [directory(), directory()];
  const { server } = await start(t, site.options(remotes(good)));
  fail(t, bad, EIO);
  await rejects(
    server.update({ leafnodes: { reconnect: 20, remotes: remotes(bad) } } as never),
    /injected/,
  );
  deepEqual(counts(server), [0]);
});

test("the prediction warns about a spool that the start cannot open", async (t) => {
  const site = await twoSpools(t);
  const { server } = await start(t, site.options());
  const { options } = server.inner;
  await server.stop();
  for (const path of [segmentIn(site.folder), site.folder]) {
    const repair = fail(t, path, LOST_INODE);
    const { failure, faults = [] } = predictSpoolStart(options, "");
    deepEqual([failure, faults.map((text) => text.startsWith(site.folder))], [null, [true]]);
    repair();
  }
});

const editOwner = (folder: string, changes: object): void => {
  const path = join(folder, "spool.json");
  const owner = JSON.parse(fs.readFileSync(path, "utf8"));
  fs.writeFileSync(path, JSON.stringify({ ...owner, ...changes }));
};

/** What makes any folder unusable. */
const REFUSALS = {
  locked: async (t: TestContext, root: string) => {
    const disk = await openNodeDisk(root);
    t.after(() => disk.close());
    return /in use by another server/;
  },
  forbidden: (t: TestContext, root: string) => (fail(t, root, systemError("EACCES", 13)), /EACCES/),
  "forbidden in one file": (t: TestContext, _root: string, segment: string) => (
    fail(t, segment, systemError("EACCES", 13), ["openSync"]),
    /EACCES/
  ),
  "behind a link to a missing mount": (_t: TestContext, root: string) => {
    fs.rmSync(root, { recursive: true });
    fs.symlinkSync(`${root}-missing/data`, root);
    return /mount or create the target/;
  },
  "on a device that is not there": (t: TestContext, root: string) => (
    fail(t, root, systemError("ENODEV", 19)),
    /ENODEV/
  ),
  "out of descriptors": (t: TestContext, _root: string, segment: string) => (
    fail(t, segment, systemError("EMFILE", 24), ["openSync"]),
    /EMFILE/
  ),
};

const SPOOL_REFUSALS = {
  ...REFUSALS,
  newer: (_t: TestContext, _root: string, segment: string) => (
    editOwner(join(segment, ".."), { version: 99 }),
    /newer Frond/
  ),
  foreign: (_t: TestContext, _root: string, segment: string) => (
    editOwner(join(segment, ".."), { server: "other" }),
    /belongs to another server/
  ),
};

for (const [state, cause] of Object.entries(SPOOL_REFUSALS)) {
  test(`a spool that is ${state} stops a start, and a reload is refused`, async (t) => {
    const site = await twoSpools(t);
    const message = await cause(t, site.dir, segmentIn(site.folder));
    await rejects(start(t, site.options()), { code: "STORE_FAILED", message });
    const { server } = await start(t, site.options([]));
    const leafnodes = { reconnect: 20, remotes: [site.north] };
    await rejects(server.update({ leafnodes } as never), message);
    deepEqual([server.spools.length, server.remotes.list().length], [0, 0]);
  });
}

async function stoppedDevice(t: TestContext) {
  const dir = directory();
  const remotes = [{ url: "nats://127.0.0.1:1", fleet: { name: "pump", dir } }];
  const options = { serverName: "pump", httpPort: -1, leafnodes: { remotes } };
  await (await start(t, options)).server.stop();
  const folder = join(dir, fs.readdirSync(dir)[0] as string);
  return { dir, options, folder, segment: segmentIn(join(folder, "commands")) };
}

for (const [state, cause] of Object.entries(REFUSALS)) {
  test(`a command queue that is ${state} stops a start`, async (t) => {
    const { options, folder, segment } = await stoppedDevice(t);
    const message = await cause(t, folder, segment);
    await rejects(start(t, options), { code: "STORE_FAILED", message });
  });
}

for (const place of ["dir", "folder", "segment"] as const) {
  test(`a command queue whose ${place} is lost is reported while the link is down`, async (t) => {
    const device = await stoppedDevice(t);
    const before = filesIn(join(device.folder, "commands"));
    const repair = fail(t, device[place], LOST_INODE);
    const { server } = await start(t, device.options);
    match(await healthOf(server), /The device cannot store commands: .*injected/);
    await server.stop();
    repair();
    deepEqual(filesIn(join(device.folder, "commands")), before);
  });
}

for (const place of ["dir", "folder", "segment"] as const)
  test(`a reload opens a command queue whose ${place} can be read again`, async (t) => {
    const device = await stoppedDevice(t);
    const repair = fail(t, device[place], EIO);
    const { server } = await start(t, device.options);
    repair();
    await server.update({});
    const { remotes } = (await (await get(server, "/linkz")).json()) as LinkzReport;
    deepEqual([remotes[0]?.fleet !== undefined, remotes[0]?.fleet?.error], [true, undefined]);
  });

test("a command queue opens without its owner.json, and beside lost+found", async (t) => {
  const { dir, options, folder } = await stoppedDevice(t);
  fs.mkdirSync(join(dir, "lost+found"));
  fail(t, join(folder, "owner.json"), LOST_INODE);
  const { server } = await start(t, options);
  const { remotes } = (await (await get(server, "/linkz")).json()) as LinkzReport;
  equal(remotes[0]?.fleet?.error, undefined);
});

for (const user of ["b", "pümp@site"]) {
  test(`a hub serves its other devices while the spool of ${user} is unreadable`, async (t) => {
    const hub = await Hub.start(t, undefined, ["a", user]);
    await hub.visit("a", user);
    for (const name of ["a", user]) await hub.command(name, "old");
    const { path } = hub.spool(user);
    await hub.server.stop();
    fs.rmSync(join(hub.storeDir, "roster"), { recursive: true });
    const before = filesIn(path);
    const repair = fail(t, join(path, "spool.json"), LOST_INODE);
    await hub.restart();
    deepEqual(await (await hub.logIn("a")).bodies(1), ["old"]);
    const device = await hub.logIn(user);
    await hub.command(user, "new");
    deepEqual(await device.bodies(1), ["new"]);
    await hub.server.stop();
    repair();
    deepEqual(filesIn(path), before);
    await hub.restart();
    deepEqual(await (await hub.logIn(user)).bodies(1), ["old"]);
  });
}

test("a hub finds the spools of absent devices once their directory can be listed", async (t) => {
  const hub = await Hub.start(t, undefined, ["a", "b", "c"]);
  await hub.visit("a", "b");
  for (const name of ["a", "b"]) await hub.command(name, "old");
  const { path } = hub.spool("a");
  await hub.server.stop();
  const repair = fail(t, join(path, ".."), EIO, ["readdirSync"]);
  await hub.restart();
  const connected = await hub.logIn("a");
  await hub.visit("c");
  repair();
  await hub.server.update({});
  deepEqual(await connected.bodies(1), ["old"]);
  for (const name of ["b", "c"]) await hub.command(name, "new");
  await hub.restart();
  deepEqual(await (await hub.logIn("b")).bodies(2), ["old", "new"]);
  deepEqual(await (await hub.logIn("c")).bodies(1), ["new"]);
});

test("an unreadable record in spool-dirs hides no other", (t) => {
  const state = directory();
  const { env } = process;
  process.env = { ...env, STATE_DIRECTORY: state };
  t.after(() => void (process.env = env));
  const [file, use] = [join(directory(), "a.conf"), { isIdentifiedByFile: true, cwd: "" }];
  const [lost, kept] = [directory(), directory()];
  rememberDirectory(file, lost, use);
  const records = join(state, "spool-dirs");
  fail(t, join(records, basename(fs.readdirSync(records)[0] as string)), EIO);
  fs.mkdirSync(join(records, "lost+found"));
  rememberDirectory(file, kept, use);
  deepEqual([...knownDirectories(file).keys()], [kept]);
});
