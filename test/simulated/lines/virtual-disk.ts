/** Keeps real files away from the thread pool, for which virtual time would not wait. */
import { lstatSync, promises, readdirSync, rmdirSync, unlinkSync } from "node:fs";
import type { TestContext } from "node:test";
import { clock } from "./virtual-time.ts";

const { NodeDisk } = await import("../../../src/storage/node/node-disk.ts");

type Done = (error: null) => void;

/** A file's sync takes `syncTime` of virtual time. Returns a function that counts those syncs. */
export function useVirtualDisk(t: TestContext, syncTime = 0): () => number {
  const disk = NodeDisk.prototype;
  const taking = (time: number) => (_: string, done: Done) =>
    void clock.after(time, () => done(null));
  t.mock.method(disk, "mayBlockOnRead", () => false);
  t.mock.method(disk, "syncFolder", taking(0));
  t.mock.method(promises, "lstat", async (path: string) => lstatSync(path));
  t.mock.method(promises, "readdir", async (path: string) => readdirSync(path));
  t.mock.method(promises, "rmdir", async (path: string) => rmdirSync(path));
  t.mock.method(promises, "unlink", async (path: string) => unlinkSync(path));
  const sync = t.mock.method(disk, "sync", taking(syncTime));
  return () => sync.mock.callCount();
}
