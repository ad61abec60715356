/** The log on real files, and the lock on their folder. */
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import fs, { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import { Log, RecordView, type Disk } from "../../../src/storage/index.ts";
import { differsFromDevice } from "../../../src/storage/node/direct-read.ts";
import { NodeDisk, nodeHost, openNodeDisk } from "../../../src/storage/node/index.ts";
import { ReadLatency } from "../../../src/storage/node/read-latency.ts";
import { slowTest } from "../../support/slow.ts";
import { moduleUrl } from "../../support/root.ts";

function folder(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), "frond-storage-"));
  t.after(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

const open = (disk: Disk, segmentBytes: number): Log =>
  new Log({
    disk,
    host: nodeHost(() => {}),
    folder: "a/b",
    label: "",
    syncInterval: "always",
    segmentBytes,
  });

slowTest("records survive in many private files", async (t) => {
  const root = folder(t);
  const disk = await openNodeDisk(root);
  t.after(() => disk.close());
  // The large record is written by the thread pool.
  const records = [
    Buffer.alloc(3_000_000, 7),
    ...Array.from({ length: 300 }, (_, i) => Buffer.from(`record ${i}`)),
  ];
  const log = open(disk, 1);
  for (const record of records) log.append(record);
  equal(await new Promise((resolve) => log.close(resolve)), null);
  const again = open(disk, 1);
  const view = new RecordView();
  for (const [i, record] of records.entries()) {
    ok(again.read(i + 1, view) && record.equals(view.bytes.subarray(view.start, view.end)));
  }
  await new Promise((resolve) => again.close(resolve));
  if (process.platform === "win32") return;
  deepEqual(
    ["a/b", "a/b/mark"].map((path) => statSync(join(root, path)).mode & 0o777),
    [0o700, 0o600],
  );
});

test("a torn tail is cut off and synced before the log opens", async (t) => {
  const root = folder(t);
  const disk = await openNodeDisk(root);
  const log = open(disk, 1000);
  log.append(Buffer.from("record"));
  await new Promise((resolve) => log.close(resolve));
  const path = join(root, log.index.segments[0]?.path ?? "");
  const { size } = statSync(path);
  fs.appendFileSync(path, "torn tail");
  const sync = t.mock.method(fs, "fdatasyncSync");
  syncBuiltinESMExports();
  t.after(() => {
    sync.mock.restore();
    syncBuiltinESMExports();
    disk.close();
  });
  const again = open(disk, 1000);
  deepEqual([sync.mock.callCount(), statSync(path).size, again.index.count], [1, size, 1]);
  await new Promise((resolve) => again.close(resolve));
});

test("a path cannot leave the folder", async (t) => {
  const disk = await openNodeDisk(join(folder(t), "store"));
  t.after(() => disk.close());
  throws(() => disk.list("../store2"), /outside the store directory/);
});

test("a folder has one user at a time, however long its path is", async (t) => {
  const root = join(folder(t), "x".repeat(150));
  const first = await openNodeDisk(root);
  await rejects(openNodeDisk(root), { code: "locked", message: /is in use by another server/ });
  first.close();
  (await openNodeDisk(root)).close();
  deepEqual(readdirSync(root), []);
});

slowTest("the lock of a killed process is taken over", async (t) => {
  const root = folder(t);
  const module = JSON.stringify(moduleUrl("src/storage/node/index"));
  const program = `import(${module}).then((m) => m.openNodeDisk(process.argv[1]))
    .then(() => setInterval(() => console.log("locked"), 10))`;
  const child = spawn(process.execPath, ["-e", program, root]);
  t.after(() => child.kill("SIGKILL"));
  await once(child.stdout, "data");
  await rejects(openNodeDisk(root), { code: "locked" });
  child.kill("SIGKILL");
  await once(child, "exit");
  (await openNodeDisk(root)).close();
  deepEqual(readdirSync(root), []);
});

test("a sync waits for a free file descriptor instead of failing", async (t) => {
  const disk = await openNodeDisk(folder(t));
  const opening = t.mock.method(fs, "openSync");
  opening.mock.mockImplementationOnce(() => {
    throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
  });
  syncBuiltinESMExports();
  t.after(() => {
    opening.mock.restore();
    syncBuiltinESMExports();
    disk.close();
  });
  equal(await new Promise((resolve) => disk.syncFolder("", resolve)), null);
  equal(opening.mock.callCount(), process.platform === "win32" ? 0 : 2);
});

for (const [threads, syncs] of [
  ["1", 1],
  ["4", 3],
  ["32", 28],
] as const)
  test(`a pool of ${threads} threads runs ${syncs} syncs at once, and reads beside them`, async (t) => {
    const { env } = process;
    const root = folder(t);
    process.env = { ...env, UV_THREADPOOL_SIZE: threads };
    const disk = new NodeDisk(root, () => {});
    process.env = env;
    const sync = t.mock.method(fs, "fdatasync", () => {});
    syncBuiltinESMExports();
    t.after(() => {
      sync.mock.restore();
      syncBuiltinESMExports();
      disk.close();
    });
    for (let n = 0; n < 40; n++) {
      disk.write(`${n}`, 0, Uint8Array.of(n), () => {}, true);
      disk.sync(`${n}`, () => {});
    }
    const into = new Uint8Array(1);
    await new Promise((resolve) => disk.readInBackground("39", 0, into, resolve));
    deepEqual([sync.mock.callCount(), into[0]], [syncs, 39]);
  });

test("a file with unsynced writes has no dropped ones", async (t) => {
  const disk = await openNodeDisk(folder(t));
  t.after(() => disk.close());
  for (const size of [1, 4096, 2_500_001]) {
    disk.write(`${size}`, 0, new Uint8Array(size).fill(7), () => {}, true);
    equal(disk.hasDroppedWrites(`${size}`), false);
  }
});

const failure = (code: string): Error => Object.assign(new Error(code), { code });

/** Makes a function of `node:fs` throw until the test ends. */
function failing(
  t: TestContext,
  name: "accessSync" | "openSync" | "readSync" | "writeSync",
  code: string,
): void {
  const { mock } = t.mock.method(fs, name, () => {
    throw failure(code);
  });
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
}

for (const call of ["openSync", "readSync"] as const)
  for (const code of ["EINVAL", "ENOTSUP", "ENOSYS"])
    test(`a direct ${call} that fails with ${code} reports no dropped writes`, (t) => {
      const path = join(folder(t), "file");
      fs.writeFileSync(path, "a");
      failing(t, call, code);
      equal(
        differsFromDevice(path, 1, () => 1),
        false,
      );
    });

const onUnix = { skip: process.platform === "win32" };

for (const unable of ["first", "second"]) {
  test(`the lock holds if the ${unable} server cannot create a file`, onUnix, async (t) => {
    const root = folder(t);
    const failNextSocket = (): void => {
      t.mock.method(Server.prototype, "listen").mock.mockImplementationOnce(() => {
        throw failure("ENOSPC");
      });
    };
    if (unable === "first") failNextSocket();
    const first = await openNodeDisk(root);
    t.after(() => first.close());
    equal(readdirSync(root).length, unable === "first" ? 0 : 1);
    if (unable === "second") failNextSocket();
    await rejects(openNodeDisk(root), { code: "locked" });
  });
}

test("a folder on a read-only card opens, and writes report the cause", async (t) => {
  failing(t, "accessSync", "EROFS");
  const disk = await openNodeDisk(folder(t));
  t.after(() => disk.close());
  failing(t, "writeSync", "EROFS");
  await rejects(promisify(disk.write.bind(disk))("file", 0, Buffer.from("x")), /EROFS/);
});

slowTest("a sync fails as busy if no file descriptor becomes free", async (t) => {
  if (onUnix.skip) return;
  const disk = await openNodeDisk(folder(t));
  t.after(() => disk.close());
  failing(t, "openSync", "EMFILE");
  await rejects(promisify(disk.syncFolder.bind(disk))(""), { code: "busy" });
});

slowTest("a disk stays within its share of a low limit on open files", async (t) => {
  if (onUnix.skip) return;
  const module = JSON.stringify(moduleUrl("src/storage/node/index"));
  const program = `import(${module}).then(async (m) => {
    const disk = await m.openNodeDisk(process.argv[1]);
    const write = (i) => new Promise((done) => disk.write("f" + i, 0, Buffer.from("x"), done));
    const errors = await Promise.all(Array.from({ length: 1200 }, (_, i) => write(i)));
    for (let i = 0; i < 160; i++) fs.openSync(process.execPath);
    console.log(errors.filter(Boolean).length);
  })`;
  const command = [
    "-c",
    'ulimit -n 512; exec "$@"',
    "sh",
    process.execPath,
    "-e",
    program,
    folder(t),
  ];
  equal((await promisify(execFile)("sh", command)).stdout, "0\n");
});

test("a read in the background stops at the end of the file, and EIO means a bad sector", async (t) => {
  const root = folder(t);
  const disk = await openNodeDisk(root);
  t.after(() => disk.close());
  fs.writeFileSync(join(root, "file"), "abcdef");
  const read = promisify(disk.readInBackground.bind(disk));
  const into = Buffer.alloc(10);
  equal(into.toString("latin1", 0, await read("file", 2, into)), "cdef");
  await rejects(read("missing", 0, into), { code: "io" });
  failing(t, "readSync", "EIO");
  throws(() => disk.read("file", 0, into), { code: "unreadable" });
});

test("a queued write does not create its file again after the folder was removed", async (t) => {
  const root = folder(t);
  const disk = await openNodeDisk(root);
  t.after(() => disk.close());
  const large = Buffer.alloc(2_100_000);
  const write = promisify(disk.write.bind(disk));
  const writes = Array.from({ length: 17 }, () => write("old/file", 0, large));
  disk.rename("old", "trash");
  equal((await Promise.allSettled(writes)).at(-1)?.status, "rejected");
  deepEqual(disk.list("old"), []);
});

test("folders that are created again are synced into their parents again, and their neighbours are not", async (t) => {
  const disk = await openNodeDisk(folder(t));
  const fsync = t.mock.method(fs, "fsync");
  syncBuiltinESMExports();
  t.after(() => {
    disk.close();
    fsync.mock.restore();
    syncBuiltinESMExports();
  });
  const syncsOf = async (path: string) => {
    fsync.mock.resetCalls();
    await promisify(disk.write.bind(disk))(`${path}/file`, 0, Buffer.alloc(1));
    await promisify(disk.syncFolder.bind(disk))(path);
    return fsync.mock.callCount();
  };
  equal(await syncsOf("a/b/c"), 4);
  equal(await syncsOf("a/bb"), 2);
  equal(await syncsOf("a/b/c"), 1);
  await promisify(disk.remove.bind(disk))("a/b");
  equal(await syncsOf("a/b/c"), 3);
  equal(await syncsOf("a/bb"), 1);
  disk.rename("a", "trash");
  equal(await syncsOf("a/b/c"), 4);
  // Those who ask during a folder's sync share the next one, however many threads are free.
  fsync.mock.resetCalls();
  await Promise.all(Array.from({ length: 20 }, () => promisify(disk.syncFolder.bind(disk))("a/b")));
  equal(fsync.mock.callCount(), 2);
});

test("reads leave the thread after a slow one, a series of misses, or an idle time", () => {
  const after = (count: number, wait: number, idle = 0): boolean => {
    const latency = new ReadLatency(0);
    for (let i = 1; i <= count; i++) latency.record(i * wait, wait, 4096, true);
    return latency.mayBlock(count * wait + idle);
  };
  deepEqual([after(10_000, 0.01), after(2, 1), after(1, 20, 1000)], [false, false, false]);
  deepEqual([after(1, 20), after(12, 0.5), after(1, 0.01, 60_000)], [true, true, true]);
});

test("on a busy machine, only device reads, a series or a very long wait move reads to the pool", () => {
  const after = (waits: number[], blocksPerRead = 0, wasBlocking = true): boolean => {
    const usage = { fsRead: 0, involuntaryContextSwitches: 0 };
    const latency = new ReadLatency(0, () => ({ ...usage }));
    let now = 0;
    for (const wait of waits) {
      usage.fsRead += blocksPerRead;
      usage.involuntaryContextSwitches++;
      latency.record((now += wait), wait, 4096, wasBlocking);
    }
    return latency.mayBlock(now);
  };
  deepEqual([after([20]), after([20, 0.01, 20]), after([20, 20], 0, false)], [false, false, false]);
  deepEqual([after([20], 8), after([20, 20]), after([300])], [true, true, true]);
});

test(
  "removing a folder removes its contents, but nothing that a link points to",
  onUnix,
  async (t) => {
    const root = folder(t);
    const disk = await openNodeDisk(root);
    t.after(() => disk.close());
    const write = promisify(disk.write.bind(disk));
    for (const path of ["a/b/file", "kept/file"]) await write(path, 0, Buffer.from("x"));
    fs.symlinkSync(join(root, "kept"), join(root, "a/link"));
    for (const path of ["a", "missing"]) await promisify(disk.remove.bind(disk))(path);
    deepEqual([disk.list("").includes("a"), disk.list("kept")], [false, ["file"]]);
  },
);
