/** Writes files so that they survive a power loss, on every platform that Node runs on. */
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import {
  syncDescriptor,
  syncDirectory,
  syncParents,
} from "../../server/node/files/durable-folders.ts";
import { writeAtomically } from "../../server/node/files/atomic-write.ts";
import { isError } from "../../core/bytes/error-text.ts";

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return isError(error) && "code" in error && codes.includes(String(error.code));
}

/** Creates a private directory and its missing parents, and makes their names durable. */
export function makeDirectoryDurably(path: string): void {
  const first = mkdirSync(resolve(path), { recursive: true, mode: 0o700 });
  if (first !== undefined) syncParents(resolve(path), first);
}

/** Writes and syncs a file. Its name is durable only after its directory has been synced. */
export function writeSynced(
  path: string,
  data: string | Uint8Array,
  mode: number,
  flag = "w",
): void {
  const fd = openSync(path, flag, mode);
  try {
    writeFileSync(fd, data);
    syncDescriptor(fd);
  } finally {
    closeSync(fd);
  }
}

const PARALLEL_WRITES = 16;

/**
 * As `writeAtomically` for many private files, by path, and creates their directories. The syncs overlap,
 * and each directory is synced once.
 */
export async function replaceFiles(texts: ReadonlyMap<string, string>): Promise<void> {
  const directories = new Set([...texts.keys()].map((path) => dirname(path)));
  for (const directory of directories) makeDirectoryDurably(directory);
  const remaining = texts.entries();
  const write = async (): Promise<void> => {
    for (const [path, text] of remaining) await writeAtomically(path, text, { syncs: "content" });
  };
  await Promise.all(Array.from({ length: PARALLEL_WRITES }, write));
  for (const directory of directories) await syncDirectory(directory);
}
