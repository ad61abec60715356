/**
 * Replaces a file by writing `<path>.part` and renaming it, so that readers never see a part of it.
 * By default the new content also survives a power cut.
 */
import fs from "node:fs";
import { dirname } from "node:path";
import { syncDescriptor, syncDirectory, syncDirectorySync } from "./durable-folders.ts";
import { keepOwner } from "../../../storage/node/ownership.ts";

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

const partOf = (path: string, isShared: boolean): string =>
  isShared ? `${path}.${process.pid}.part` : `${path}.part`;

export function writeAtomicallySync(
  path: string,
  data: string | Uint8Array,
  { mode = 0o600, syncs = "all", isShared = false, keepsOwner = false }: AtomicWriteOptions = {},
): void {
  const part = partOf(path, isShared);
  const fd = fs.openSync(part, "w", mode);
  try {
    fs.writeFileSync(fd, data);
    if (keepsOwner) keepOwner(part);
    // `writeFileSync` ignores its option `flush` for a string.
    if (syncs !== "nothing") syncDescriptor(fd);
  } finally {
    fs.closeSync(fd);
  }
  fs.renameSync(part, path);
  if (syncs === "all") syncDirectorySync(dirname(path));
}

export async function writeAtomically(
  path: string,
  data: Parameters<typeof fs.promises.writeFile>[1],
  { mode = 0o600, syncs = "all", isShared = false }: Omit<AtomicWriteOptions, "keepsOwner"> = {},
): Promise<void> {
  const part = partOf(path, isShared);
  await fs.promises.writeFile(part, data, { mode, flush: syncs !== "nothing" });
  await fs.promises.rename(part, path);
  if (syncs === "all") await syncDirectory(dirname(path));
}
