/** A disk's cache of file descriptors, within a share of the process's limit. Idle ones are closed. */
import * as fs from "node:fs";
import { dirname } from "node:path";
import { makeFolders, openKeepingOwner } from "./ownership.ts";

const FILE_MODE = 0o600;
/** All disks of a thread together. The rest of the limit is left for connections. */
const SHARE_OF_LIMIT = 1 / 4;
const MIN_OPEN_FILES = 2;
const MAX_OPEN_FILES = 1024;
/** Assumed where the system reports no limit. */
const DEFAULT_LIMIT = 1024;
/** In milliseconds. A file that is not used for a whole interval is closed. */
const SWEEP_INTERVAL = 2000;

export const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? "";
export const isMissing = (error: unknown): boolean => ["ENOENT", "ENOTDIR"].includes(codeOf(error));
export const isOutOfFiles = (error: unknown): boolean =>
  ["EMFILE", "ENFILE"].includes(codeOf(error));

export interface OpenFile {
  readonly fd: number;
  readonly isWritable: boolean;
  /** Operations in the pool. The descriptor is closed only when there are none. */
  users: number;
  isEvicted: boolean;
  /** The file has been used since the last sweep. */
  wasUsed: boolean;
}

let processLimit: number | undefined;
/** The caches that have a file open. */
const caches = new Set<OpenFiles>();

/** `ulimit -n`. */
function readProcessLimit(): number {
  try {
    if (process.platform === "win32") return DEFAULT_LIMIT;
    if (process.platform === "linux") {
      const limits = fs.readFileSync("/proc/self/limits", "latin1");
      return Number(/^Max open files +(\d+)/m.exec(limits)?.[1]) || DEFAULT_LIMIT;
    }
    const report = process.report.getReport() as { userLimits: { open_files: { soft: unknown } } };
    return Number(report.userLimits.open_files.soft) || DEFAULT_LIMIT;
  } catch {
    return DEFAULT_LIMIT;
  }
}

/** The most files that all disks together keep open. */
export const maxOpenFiles = (): number =>
  Math.floor(SHARE_OF_LIMIT * (processLimit ??= readProcessLimit()));

/** Runs an operation that needs a descriptor. If there is none, it closes a cached file first. */
export function withDescriptor<T>(operation: () => T): T {
  try {
    return operation();
  } catch (error) {
    if (!isOutOfFiles(error) || !freeDescriptor()) throw error;
    return operation();
  }
}

/** False if no cache has an idle file. */
export const freeDescriptor = (): boolean => [...caches].some((cache) => cache.evictIdle());

export class OpenFiles {
  /** In the order of opening. The oldest is closed first. */
  readonly #files = new Map<string, OpenFile>();
  readonly #resolve: (path: string) => string;
  readonly #limit = maxOpenFiles();
  /** Runs while a file is open. */
  #sweeper: NodeJS.Timeout | undefined;

  /** `resolve` returns the full path of a file that is about to be opened. */
  constructor(resolve: (path: string) => string) {
    this.#resolve = resolve;
  }

  has(path: string): boolean {
    return this.#files.has(path);
  }

  /** A file that is opened for writing is created if needed, with its folders. */
  open(path: string, isWritable: boolean): OpenFile {
    const known = this.#files.get(path);
    if (known !== undefined && (known.isWritable || !isWritable)) {
      known.wasUsed = true;
      return known;
    }
    const full = this.#resolve(path);
    this.#evict(path);
    const share = this.#limit / Math.max(caches.size, 1);
    const capacity = Math.max(MIN_OPEN_FILES, Math.min(share, MAX_OPEN_FILES));
    while (this.#files.size >= capacity) if (!this.evictIdle()) break;
    const fd = withDescriptor(() => openFile(full, isWritable));
    const file = { fd, isWritable, users: 0, isEvicted: false, wasUsed: true };
    if (this.#files.size === 0) this.#sweeper = setInterval(this.#sweep, SWEEP_INTERVAL).unref();
    this.#files.set(path, file);
    caches.add(this);
    return file;
  }

  /** Ends a use by the pool. */
  release(file: OpenFile): void {
    if (--file.users === 0 && file.isEvicted) fs.close(file.fd, () => {});
  }

  /** Closes the oldest file that is not in use. False if there is none. */
  evictIdle(): boolean {
    for (const [path, { users }] of this.#files) {
      if (users > 0) continue;
      this.#evict(path);
      return true;
    }
    return false;
  }

  evictAll(matches: (path: string) => boolean): void {
    for (const path of this.#files.keys()) if (matches(path)) this.#evict(path);
  }

  readonly #sweep = (): void => {
    for (const [path, file] of this.#files) {
      if (!file.wasUsed && file.users === 0) this.#evict(path);
      file.wasUsed = false;
    }
  };

  #evict(path: string): void {
    const file = this.#files.get(path);
    if (file === undefined) return;
    this.#files.delete(path);
    if (this.#files.size === 0) {
      caches.delete(this);
      clearInterval(this.#sweeper);
    }
    file.isEvicted = true;
    if (file.users > 0) return;
    try {
      fs.closeSync(file.fd);
    } catch {
      // The next sync of the file reports a delayed write error.
    }
  }
}

/** Each first read of a changed file would otherwise write its access time through the journal. */
function openWithoutAtime(path: string, flags: number): number {
  // Only Linux has the flag, and only a file's owner may use it.
  const noAtime = "O_NOATIME" in fs.constants ? fs.constants.O_NOATIME : 0;
  try {
    const open = flags & fs.constants.O_CREAT ? openKeepingOwner : fs.openSync;
    return open(path, flags | noAtime, FILE_MODE);
  } catch (error) {
    if (noAtime === 0 || codeOf(error) !== "EPERM") throw error;
    return fs.openSync(path, flags, FILE_MODE);
  }
}

function openFile(path: string, isWritable: boolean): number {
  const flags = isWritable ? fs.constants.O_RDWR | fs.constants.O_CREAT : fs.constants.O_RDONLY;
  try {
    return openWithoutAtime(path, flags);
  } catch (error) {
    if (!isWritable || !isMissing(error)) throw error;
    makeFolders(dirname(path));
    return openKeepingOwner(path, flags, FILE_MODE);
  }
}
