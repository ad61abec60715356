/** Writes files so that they survive a power loss, on every platform that Node runs on. */
import { closeSync, fsync, fsyncSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { promisify } from "node:util";
import { writeAtomically, writeAtomicallySync } from "../../server/node/files/atomic-write.ts";
import { isError } from "../../core/bytes/error-text.ts";

/** How Windows and some network file systems refuse to open or sync a directory. */
const NO_DIRECTORY_SYNC = ["EPERM", "EACCES", "EISDIR", "EINVAL", "ENOTSUP"];

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return isError(error) && "code" in error && codes.includes(String(error.code));
}

/** Makes the names in a directory durable, where the platform can. */
export async function syncDirectory(path: string): Promise<void> {
  try {
    const fd = openSync(path, "r");
    await promisify(fsync)(fd).finally(() => closeSync(fd));
  } catch (error) {
    if (!hasCode(error, ...NO_DIRECTORY_SYNC)) throw error;
  }
}

/** The blocking form of `syncDirectory`, for commands. */
export function syncDirectorySync(path: string): void {
  try {
    withFile(openSync(path, "r"), fsyncSync);
  } catch (error) {
    if (!hasCode(error, ...NO_DIRECTORY_SYNC)) throw error;
  }
}

/** Creates a private directory and its missing parents, and makes their names durable. */
export function makeDirectoryDurably(path: string): void {
  const first = mkdirSync(resolve(path), { recursive: true, mode: 0o700 });
  if (first !== undefined) syncParents(resolve(path), first);
}

/** Makes the names of `path` and of its ancestors up to `top` durable. */
export function syncParents(path: string, top: string): void {
  syncDirectorySync(dirname(path));
  if (path !== top && dirname(path) !== path) syncParents(dirname(path), top);
}

/** Writes and syncs a file. Its name is durable only after its directory has been synced. */
export function writeSynced(path: string, data: string | Uint8Array, mode: number): void {
  withFile(openSync(path, "w", mode), (fd) => {
    writeFileSync(fd, data);
    fsyncSync(fd);
  });
}

/** Replaces a file: after a crash it has its old content or its new one. */
export function replaceFile(path: string, text: string, mode = 0o600): void {
  writeAtomicallySync(path, text, { mode, flush: true });
  syncDirectorySync(dirname(path));
}

const PARALLEL_WRITES = 16;

/**
 * As `replaceFile` for many private files, by path, and creates their directories. The syncs overlap,
 * and each directory is synced once.
 */
export async function replaceFiles(texts: ReadonlyMap<string, string>): Promise<void> {
  const directories = new Set([...texts.keys()].map((path) => dirname(path)));
  for (const directory of directories) makeDirectoryDurably(directory);
  const remaining = texts.entries();
  const write = async (): Promise<void> => {
    for (const [path, text] of remaining) await writeAtomically(path, text, { flush: true });
  };
  await Promise.all(Array.from({ length: PARALLEL_WRITES }, write));
  for (const directory of directories) await syncDirectory(directory);
}

function withFile(fd: number, use: (fd: number) => void): void {
  try {
    use(fd);
  } finally {
    closeSync(fd);
  }
}
