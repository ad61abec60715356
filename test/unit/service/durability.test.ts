/** Keys are synced before anything relies on them, and syncing follows the rules of Windows. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { dirname, join, relative } from "node:path";
import { test, type TestContext } from "node:test";
import { initService } from "../../../src/service/index.ts";
import { rotateSigningKey } from "../../../src/service/setup/key-rotation.ts";
import { copyService } from "../../../src/service/store/backup.ts";
import { directory } from "../../../src/testing/servers/directory.ts";
import { crypto } from "./registry.ts";
import { Rig } from "./service-rig.ts";
import { slowTest } from "../../support/slow.ts";

/** Records the paths that are synced. `fault` gives the error code with which a sync fails. */
function watchSyncs(
  t: TestContext,
  fault: (path: string, flags: unknown) => string | null = () => null,
): string[] {
  const synced: string[] = [];
  const opened = new Map<number, [string, unknown]>();
  const { openSync } = fs;
  t.mock.method(fs, "openSync", (path: string, flags: string, mode?: number) => {
    const fd = openSync(path, flags, mode);
    opened.set(fd, [path, flags]);
    return fd;
  });
  const sync = (fd: number): Error | null => {
    const [path = "", flags] = opened.get(fd) ?? [];
    const code = fault(path, flags);
    if (code !== null) return Object.assign(new Error(`${code}: fsync`), { code });
    synced.push(path);
    return null;
  };
  t.mock.method(fs, "fsyncSync", (fd: number) => {
    const error = sync(fd);
    if (error) throw error;
  });
  for (const name of ["fsync", "fdatasync"] as const) {
    t.mock.method(fs, name, (fd: number, done: (error: Error | null) => void) => done(sync(fd)));
  }
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  return synced;
}

const everythingIn = (dir: string): string[] =>
  fs.readdirSync(dir, { recursive: true, encoding: "utf8" }).map((name) => join(dir, name));

slowTest("init and backup sync every file and directory that they create", async (t) => {
  const synced = watchSyncs(t);
  const top = directory();
  await initService(join(top, "new/ngs"));
  const initialised = [top, ...everythingIn(top)];
  const backups = directory();
  copyService(join(top, "new/ngs"), join(backups, "today"), crypto);
  deepEqual(
    [...initialised, backups, ...everythingIn(backups)].filter((path) => !synced.includes(path)),
    [],
  );
});

test("rotation syncs the new seed before the token that names it", async (t) => {
  const { dir } = await initService(join(directory(), "ngs"));
  const synced = watchSyncs(t);
  const operatorKey = join(dir, "keys/operator.nk");
  const key = rotateSigningKey(dir, { operatorKey, retire: false }, crypto);
  deepEqual(
    synced.slice(0, 4).map((path) => relative(dir, path)),
    [join("keys", `${key}.nk.part`), "keys", "operator.jwt.part", ""],
  );
});

test("a disk that fails to sync makes init fail and leave nothing", async (t) => {
  watchSyncs(t, (path) => (path.endsWith("keys") ? "EIO" : null));
  const dir = join(directory(), "ngs");
  await rejects(initService(dir), /EIO/);
  deepEqual(fs.readdirSync(dirname(dir)), []);
});

slowTest(
  "the service works where directories and read-only handles cannot be synced",
  async (t) => {
    const synced = watchSyncs(t, (_path, flags) => (flags === "r" ? "EPERM" : null));
    // Windows also refuses to truncate through a handle that appends.
    const { open } = fs.promises;
    t.mock.method(fs.promises, "open", async (path: string, flags: string, mode?: number) => {
      const file = await open(path, flags, mode);
      const refuse = () => Promise.reject(Object.assign(new Error("EPERM"), { code: "EPERM" }));
      if (flags === "r") file.sync = file.datasync = refuse;
      if (flags.startsWith("a")) file.truncate = refuse;
      return file;
    });
    syncBuiltinESMExports();
    const rig = await Rig.start(t);
    const account = await rig.account();
    await rig.stop();
    ok(synced.some((path) => path.endsWith(`${account.key}.jwt`)));
    fs.appendFileSync(join(rig.dir, "store/journal"), "0badc0de [{half a rec");
    await rig.startService();
    equal(await rig.planOf(account), "Free");
    copyService(rig.dir, join(directory(), "backup"), crypto);
    deepEqual(
      rig.lines.filter((line) => line.includes("EPERM")),
      [],
    );
  },
);
