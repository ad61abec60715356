/** The log on real files, and the lock on their folder. */
import { deepEqual, equal, ok, rejects, throws } from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs, { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { Log, RecordView, type Disk } from "../../src/storage/index.ts";
import { nodeHost, openNodeDisk } from "../../src/storage/node/index.ts";
import { slowTest } from "../support/slow.ts";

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

slowTest("records survive in more private files than the disk keeps open", async (t) => {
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
  const module = JSON.stringify(new URL("../../src/storage/node/index.js", import.meta.url));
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
  const opening = t.mock.method(fs, "open");
  opening.mock.mockImplementationOnce((() => {
    throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
  }) as never);
  syncBuiltinESMExports();
  t.after(() => {
    opening.mock.restore();
    syncBuiltinESMExports();
    disk.close();
  });
  equal(await new Promise((resolve) => disk.syncFolder("", resolve)), null);
  equal(opening.mock.callCount(), process.platform === "win32" ? 0 : 2);
});
