/** Makes the creation and removal of names survive a power cut, on every platform that Node runs on. */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fsync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  type RmOptions,
  rmSync,
  statSync,
} from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { keepOwner } from "../../storage/node/ownership.ts";
import { fileErrorText, hasCode } from "../os-error.ts";

/** How Windows, pipes and some network file systems refuse a sync. */
const UNSUPPORTED = ["EPERM", "EACCES", "EISDIR", "EINVAL", "ENOTSUP"];

/** Syncs an open file, unless it is of a kind that cannot be synced. */
export function syncDescriptor(fd: number): void {
  try {
    fsyncSync(fd);
  } catch (error) {
    if (!hasCode(error, ...UNSUPPORTED)) throw error;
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
    if (!hasCode(error, ...UNSUPPORTED)) throw error;
  }
}

/** The blocking form of `syncDirectory`. */
export function syncDirectorySync(path: string): void {
  let fd: number | undefined;
  try {
    fd = openSync(path, "r");
    fsyncSync(fd);
  } catch (error) {
    if (!hasCode(error, ...UNSUPPORTED)) throw error;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/**
 * Creates a folder and its parents with mode 0700, and makes the new names durable. Root gives them to
 * the owner of their parent, unless `keepsOwner` is false. Node's `recursive` option is not used
 * because it never returns below a directory such as `/proc`.
 */
export function makeFoldersDurably(path: string, { keepsOwner = true } = {}): void {
  if (isFolder(path)) return;
  const parent = dirname(path);
  if (parent !== path && !existsSync(parent)) makeFoldersDurably(parent, { keepsOwner });
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    // Another process may have created it meanwhile.
    if (isFolder(path)) return;
    throw error;
  }
  if (keepsOwner) keepOwner(path);
  syncDirectorySync(parent);
}

const isFolder = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();

/** As `makeFoldersDurably`, but returns the error's text, or null. */
export function tryMakeFolders(path: string): string | null {
  try {
    makeFoldersDurably(path);
    return null;
  } catch (error) {
    const failed = (error as NodeJS.ErrnoException).path ?? path;
    if (hasCode(error, "EEXIST")) return `mkdir ${failed}: not a directory`;
    return fileErrorText("mkdir", failed, error);
  }
}

/** The text that `tryMakeFolders` would return, judged by the nearest path that exists. It creates nothing. */
export function predictMakeFolders(path: string): string | null {
  if (isFolder(path)) return null;
  const parent = dirname(path);
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined)
      return `mkdir ${path}: not a directory`;
    if (parent !== path && !existsSync(parent)) return predictMakeFolders(parent);
    if (!isFolder(parent)) return `mkdir ${parent}: not a directory`;
    accessSync(parent, constants.W_OK | constants.X_OK);
    return null;
  } catch (error) {
    return fileErrorText("mkdir", path, error);
  }
}

/** As `rmSync`, and a power cut does not undo the removal. */
export function removeDurably(path: string, options?: RmOptions): void {
  rmSync(path, options);
  try {
    syncDirectorySync(dirname(path));
  } catch (error) {
    if (!hasCode(error, "ENOENT")) throw error;
  }
}
