/** Makes the creation and removal of names survive a power cut, on every platform that Node runs on. */
import { closeSync, fsync, fsyncSync, openSync, type RmOptions, rmSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";
import { makeFolders } from "../../../storage/node/ownership.ts";

/** How Windows, pipes and some network file systems refuse a sync. */
const UNSUPPORTED = new Set(["EPERM", "EACCES", "EISDIR", "EINVAL", "ENOTSUP"]);

const codeOf = (error: unknown): string =>
  typeof error === "object" && error !== null && "code" in error ? String(error.code) : "";

/** Syncs an open file, unless it is of a kind that cannot be synced. */
export function syncDescriptor(fd: number): void {
  try {
    fsyncSync(fd);
  } catch (error) {
    if (!UNSUPPORTED.has(codeOf(error))) throw error;
  }
}

/** Makes the names in a directory durable, where the platform can. */
export const syncDirectory = (path: string): Promise<void> => syncPath(path, "r");

/** Windows syncs a file only if it is open for writing. */
export const syncFile = (path: string): Promise<void> => syncPath(path, "r+");

async function syncPath(path: string, flags: string): Promise<void> {
  try {
    const fd = openSync(path, flags);
    await promisify(fsync)(fd).finally(() => closeSync(fd));
  } catch (error) {
    if (!UNSUPPORTED.has(codeOf(error))) throw error;
  }
}

/** The blocking form of `syncDirectory`. */
export function syncDirectorySync(path: string): void {
  let fd: number | undefined;
  try {
    fd = openSync(path, "r");
    fsyncSync(fd);
  } catch (error) {
    if (!UNSUPPORTED.has(codeOf(error))) throw error;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** As `makeFolders`, and makes the new names durable. */
export function makeFoldersDurably(path: string): void {
  const first = makeFolders(path);
  if (first !== undefined) syncParents(resolve(path), first);
}

/** Makes the names of `path` and of its ancestors up to `top` durable. */
export function syncParents(path: string, top: string): void {
  syncDirectorySync(dirname(path));
  if (path !== top && dirname(path) !== path) syncParents(dirname(path), top);
}

/** As `rmSync`, and a power cut does not undo the removal. */
export function removeDurably(path: string, options?: RmOptions): void {
  rmSync(path, options);
  try {
    syncDirectorySync(dirname(path));
  } catch (error) {
    if (codeOf(error) !== "ENOENT") throw error;
  }
}
