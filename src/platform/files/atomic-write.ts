/**
 * Replaces a file by writing `<path>.part` and renaming it, so that readers never see a part of it.
 * By default the new content also survives a power cut.
 */
import fs from "node:fs";
import { dirname } from "node:path";
import { inParallel } from "../../runtime/in-parallel.ts";
import {
  makeFoldersDurably,
  syncDescriptor,
  syncDirectory,
  syncDirectorySync,
} from "./durable-folders.ts";
import { keepOwner } from "../../storage/node/ownership.ts";

export interface AtomicWriteOptions {
  /** By default only the owner can read the file. */
  readonly mode?: number;
  /**
   * By default the file and its folder are synced. With `content`, the caller syncs the folder, once
   * for many files. With `nothing`, a power cut can leave the file empty.
   */
  readonly syncs?: "all" | "content" | "nothing";
  /** Other processes may write the same path, so the temporary name contains the process ID. */
  readonly isShared?: boolean;
  /** A server reads the file, so root gives it to the owner of its folder. */
  readonly keepsOwner?: boolean;
}

interface SyncedWriteOptions extends Omit<AtomicWriteOptions, "isShared"> {
  readonly flag?: "w" | "wx";
}

const partOf = (path: string, isShared: boolean): string =>
  isShared ? `${path}.${process.pid}.part` : `${path}.part`;

/** Writes and syncs a file in place. A new name is durable only after its folder has been synced. */
export function writeSynced(
  path: string,
  data: string | Uint8Array,
  { mode = 0o600, syncs, keepsOwner = false, flag = "w" }: SyncedWriteOptions = {},
): void {
  const fd = fs.openSync(path, flag, mode);
  try {
    fs.writeFileSync(fd, data);
    if (keepsOwner) keepOwner(path);
    // `writeFileSync` ignores its option `flush` for a string.
    if (syncs !== "nothing") syncDescriptor(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** As `writeSynced`, but replaces whatever has the name, so that it never writes through a link. */
export function writeAnew(
  path: string,
  data: string | Uint8Array,
  options: SyncedWriteOptions,
): void {
  if (fs.lstatSync(path, { throwIfNoEntry: false })) fs.unlinkSync(path);
  writeSynced(path, data, { ...options, flag: "wx" });
}

export function writeAtomicallySync(
  path: string,
  data: string | Uint8Array,
  { mode = 0o600, syncs = "all", isShared = false, keepsOwner = false }: AtomicWriteOptions = {},
): void {
  const part = partOf(path, isShared);
  writeAnew(part, data, { mode, syncs, keepsOwner });
  fs.renameSync(part, path);
  if (syncs === "all") syncDirectorySync(dirname(path));
}

export async function writeAtomically(
  path: string,
  data: Parameters<typeof fs.promises.writeFile>[1],
  { mode = 0o600, syncs = "all", isShared = false }: Omit<AtomicWriteOptions, "keepsOwner"> = {},
): Promise<void> {
  const part = partOf(path, isShared);
  await fs.promises.rm(part, { force: true });
  await fs.promises.writeFile(part, data, { mode, flag: "wx", flush: syncs !== "nothing" });
  await fs.promises.rename(part, path);
  if (syncs === "all") await syncDirectory(dirname(path));
}

const PARALLEL_WRITES = 16;

/**
 * As `writeAtomically` for many private files, by path, and creates their directories. The syncs overlap,
 * and each directory is synced once.
 */
export async function replaceFiles(texts: ReadonlyMap<string, string>): Promise<void> {
  const directories = new Set([...texts.keys()].map((path) => dirname(path)));
  for (const directory of directories) makeFoldersDurably(directory, { keepsOwner: false });
  await inParallel([...texts], PARALLEL_WRITES, ([path, text]) =>
    writeAtomically(path, text, { syncs: "content" }),
  );
  for (const directory of directories) await syncDirectory(directory);
}
