/**
 * A folder of the file system as a `Disk`.
 *
 * A write normally goes to the page cache on the calling thread, which takes less time than a round
 * trip through the thread pool. Once writes block, they move to the pool for a while. The removal
 * of files and all syncs except `syncBlocking` run in the pool.
 */
import * as fs from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import { messageOf, type Millis } from "../../core/index.ts";
import { StorageError, type Completion, type Disk } from "../index.ts";
import { lockFolder } from "./lock.ts";

const MAX_OPEN_FILES = 256;
const FILE_MODE = 0o600;
const FOLDER_MODE = 0o700;
/** A write that takes longer has waited for the device, or for a processor. */
const SLOW_WRITE: Millis = 2;
/** After a slow write, writes use the pool for this many times its duration. */
const POOL_FACTOR = 50;
/** Copying more than this would itself hold up the event loop. */
const MAX_INLINE_BYTES = 2 * 1024 * 1024;
/** Leaves threads of Node's pool free for writes, DNS and cryptography. */
const MAX_CONCURRENT_SYNCS = 2;
/** A sync that found no free file descriptor is tried again after this delay. */
const SYNC_RETRY_DELAY: Millis = 100;

interface OpenFile {
  readonly fd: number;
  readonly isWritable: boolean;
  /** Operations in the pool. The descriptor is closed only when there are none. */
  users: number;
  isEvicted: boolean;
}

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? "";
const isMissing = (error: unknown): boolean => ["ENOENT", "ENOTDIR"].includes(codeOf(error));

function storageError(error: unknown): StorageError {
  if (error instanceof StorageError) return error;
  if (codeOf(error) === "ENOSPC") return new StorageError("full", "no space left on device");
  if (codeOf(error) === "EDQUOT") return new StorageError("full", "disk quota exceeded");
  return new StorageError("io", messageOf(error));
}

function attempt<T>(operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    throw storageError(error);
  }
}

/** Creates the folder if needed and locks it. Rejects with a `StorageError`. */
export async function openNodeDisk(folder: string): Promise<NodeDisk> {
  const root = resolve(folder);
  try {
    fs.mkdirSync(root, { recursive: true, mode: FOLDER_MODE });
    fs.accessSync(root, fs.constants.W_OK);
    return new NodeDisk(root, await lockFolder(root));
  } catch (error) {
    throw storageError(error);
  }
}

export class NodeDisk implements Disk {
  readonly isVolatile = false;
  readonly #root: string;
  #unlock: (() => void) | null;
  /** In the order of opening. The oldest is closed first. */
  readonly #files = new Map<string, OpenFile>();
  /** Folders whose entry in their parent is known to be durable. */
  readonly #durableFolders = new Set<string>();
  readonly #waitingSyncs: (() => void)[] = [];
  #syncs = 0;
  #poolUntil = 0;

  constructor(root: string, unlock: () => void) {
    this.#root = root;
    this.#unlock = unlock;
  }

  /** Closes the files and releases the lock. */
  close(): void {
    this.#evictWithin("");
    this.#unlock?.();
    this.#unlock = null;
  }

  describe(path: string): string {
    const full = join(this.#root, path);
    if (full === this.#root || full.startsWith(this.#root + sep)) return full;
    throw new StorageError("io", `${path} is outside the store directory`);
  }

  list(folder: string): string[] {
    try {
      return fs.readdirSync(this.describe(folder));
    } catch (error) {
      if (isMissing(error)) return [];
      throw storageError(error);
    }
  }

  size(path: string): number {
    try {
      const stats = fs.statSync(this.describe(path), { throwIfNoEntry: false });
      return stats?.isFile() === true ? stats.size : -1;
    } catch (error) {
      if (isMissing(error)) return -1;
      throw storageError(error);
    }
  }

  read(path: string, position: number, into: Uint8Array): number {
    try {
      const { fd } = this.#open(path, false);
      let total = 0;
      for (let count = -1; count !== 0 && total < into.length; total += count) {
        count = fs.readSync(fd, into, total, into.length - total, position + total);
      }
      return total;
    } catch (error) {
      throw storageError(error);
    }
  }

  write(path: string, position: number, bytes: Uint8Array, done: Completion): void {
    const began = performance.now();
    const usesPool = began < this.#poolUntil || bytes.length > MAX_INLINE_BYTES;
    let file: OpenFile;
    try {
      file = this.#open(path, true);
      if (!usesPool) {
        for (let at = 0; at < bytes.length;) {
          at += fs.writeSync(file.fd, bytes, at, bytes.length - at, position + at);
        }
      }
    } catch (error) {
      return done(storageError(error));
    }
    if (usesPool) return this.#writeInPool(file, position, bytes, done);
    const took = performance.now() - began;
    if (took > SLOW_WRITE) this.#poolUntil = began + POOL_FACTOR * took;
    done(null);
  }

  truncate(path: string, size: number): void {
    attempt(() => fs.ftruncateSync(this.#open(path, true).fd, size));
  }

  sync(path: string, done: Completion): void {
    this.#inSyncSlot(done, (finished) => {
      if (!this.#files.has(path) && this.size(path) < 0) return finished(null);
      const file = this.#open(path, true);
      file.users++;
      fs.fdatasync(file.fd, (error) => {
        this.#release(file);
        finished(error);
      });
    });
  }

  syncBlocking(path: string): void {
    attempt(() => fs.fdatasyncSync(this.#open(path, true).fd));
  }

  syncFolder(folder: string, done: Completion): void {
    // Windows cannot open a folder, and NTFS journals its entries.
    if (process.platform === "win32") return done(null);
    const syncParent: Completion = (error) => {
      if (error !== null || folder === "" || this.#durableFolders.has(folder)) return done(error);
      this.syncFolder(folder.slice(0, Math.max(0, folder.lastIndexOf("/"))), (parentError) => {
        if (parentError === null) this.#durableFolders.add(folder);
        done(parentError);
      });
    };
    this.#inSyncSlot(syncParent, (finished) => {
      fs.open(this.describe(folder), "r", (error, fd) => {
        if (error !== null) return finished(isMissing(error) ? null : error);
        fs.fsync(fd, (syncError) => {
          // Some file systems do not support syncing a folder.
          const isUnsupported = ["EINVAL", "ENOTSUP"].includes(syncError?.code ?? "");
          fs.close(fd, () => finished(isUnsupported ? null : syncError));
        });
      });
    });
  }

  rename(from: string, to: string): void {
    this.#checkOpen();
    this.#evictWithin(from);
    this.#evictWithin(to);
    attempt(() => {
      fs.mkdirSync(dirname(this.describe(to)), { recursive: true, mode: FOLDER_MODE });
      fs.renameSync(this.describe(from), this.describe(to));
    });
  }

  remove(path: string, done: Completion): void {
    if (this.#unlock === null) return done(new StorageError("closed", "the store is closed"));
    this.#evictWithin(path);
    fs.rm(this.describe(path), { recursive: true, force: true }, (error) => {
      done(error === null ? null : storageError(error));
    });
  }

  #checkOpen(): void {
    if (this.#unlock === null) throw new StorageError("closed", "the store is closed");
  }

  #writeInPool(file: OpenFile, position: number, bytes: Uint8Array, done: Completion): void {
    file.users++;
    fs.write(file.fd, bytes, 0, bytes.length, position, (error, count) => {
      const isPartial = error === null && count < bytes.length;
      if (isPartial) this.#writeInPool(file, position + count, bytes.subarray(count), done);
      this.#release(file);
      if (!isPartial) done(error === null ? null : storageError(error));
    });
  }

  #inSyncSlot(done: Completion, operation: (finished: (error: unknown) => void) => void): void {
    if (this.#syncs === MAX_CONCURRENT_SYNCS) {
      this.#waitingSyncs.push(() => this.#inSyncSlot(done, operation));
      return;
    }
    this.#syncs++;
    const finished = (error: unknown): void => {
      // No data was dropped, so this must not count as a failed fsync.
      if (error !== null && ["EMFILE", "ENFILE"].includes(codeOf(error)) && this.#unlock !== null) {
        return void setTimeout(start, SYNC_RETRY_DELAY);
      }
      // Always later, so that a queue of syncs that fail at once does not nest.
      process.nextTick(() => {
        this.#syncs--;
        this.#waitingSyncs.shift()?.();
        done(error === null ? null : storageError(error));
      });
    };
    const start = (): void => {
      try {
        operation(finished);
      } catch (error) {
        finished(error);
      }
    };
    start();
  }

  #open(path: string, isWritable: boolean): OpenFile {
    const known = this.#files.get(path);
    if (known !== undefined && (known.isWritable || !isWritable)) return known;
    this.#checkOpen();
    this.#evict(path);
    if (this.#files.size >= MAX_OPEN_FILES) this.#evict(this.#files.keys().next().value ?? "");
    const full = this.describe(path);
    const flags = isWritable ? fs.constants.O_RDWR | fs.constants.O_CREAT : fs.constants.O_RDONLY;
    let fd: number;
    try {
      fd = fs.openSync(full, flags, FILE_MODE);
    } catch (error) {
      if (!isWritable || !isMissing(error)) throw error;
      fs.mkdirSync(dirname(full), { recursive: true, mode: FOLDER_MODE });
      fd = fs.openSync(full, flags, FILE_MODE);
    }
    const file = { fd, isWritable, users: 0, isEvicted: false };
    this.#files.set(path, file);
    return file;
  }

  #release(file: OpenFile): void {
    if (--file.users === 0 && file.isEvicted) fs.close(file.fd, () => {});
  }

  #evict(path: string): void {
    const file = this.#files.get(path);
    if (file === undefined) return;
    this.#files.delete(path);
    file.isEvicted = true;
    if (file.users > 0) return;
    try {
      fs.closeSync(file.fd);
    } catch {
      // The next sync of the file reports a delayed write error.
    }
  }

  /** Forgets the file or folder at `path` and everything in it. */
  #evictWithin(path: string): void {
    const isWithin = (other: string): boolean =>
      path === "" || other === path || other.startsWith(`${path}/`);
    for (const other of this.#files.keys()) if (isWithin(other)) this.#evict(other);
    for (const other of this.#durableFolders)
      if (isWithin(other)) this.#durableFolders.delete(other);
  }
}
