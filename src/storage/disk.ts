/** What the log store needs from its platform: a disk, and a host that schedules tasks. */
import { type LogLevel, messageOf, type Millis } from "../core/index.ts";

/** "unreadable": the device failed a read. "busy": the process has no free file descriptor. */
export type StorageErrorCode =
  | "full"
  | "io"
  | "unreadable"
  | "busy"
  | "version"
  | "key"
  | "locked"
  | "closed";

export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly code: StorageErrorCode;

  constructor(code: StorageErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

/** The device has failed to open a file. That says nothing about the file's sectors. */
export class UnopenedFile extends StorageError {
  constructor(message: string) {
    super("unreadable", message);
  }
}

export const isBadSector = (error: unknown): error is StorageError =>
  isUnreadable(error) && !(error instanceof UnopenedFile);

/**
 * A sync has failed, so the system may have dropped earlier writes. It is never "full", because the
 * ways to make room rely on what is written.
 */
export class FailedSync extends StorageError {
  constructor(message: string) {
    super("io", message);
  }
}

/** The place is set up wrongly, as with a missing permission or mount. Its files may be intact. */
export class SetupError extends StorageError {
  constructor(message: string) {
    super("io", message);
  }
}

/**
 * Whether a failure to open an item is an I/O error or an unexpected exception. Such a fault stays
 * with its item. The others concern the whole server: a lock, a newer format, the key, the setup, or
 * a lack of space or descriptors.
 */
export const isItemFault = (error: unknown): boolean =>
  !(error instanceof StorageError) ||
  (!(error instanceof SetupError) && (error.code === "io" || error.code === "unreadable"));

/** Whether a trial meets no item fault. Other errors are thrown. */
export function succeeds(trial: () => unknown): boolean {
  try {
    trial();
    return true;
  } catch (error) {
    if (isItemFault(error)) return false;
    throw error;
  }
}

/** What the waiters of an operation receive when an unexpected exception has ended it. */
export const internalFailure = (error: unknown): StorageError =>
  new StorageError("io", `internal error: ${messageOf(error)}`);

export const isUnreadable = (error: unknown): error is StorageError =>
  error instanceof StorageError && error.code === "unreadable";

/** Whether an exception says nothing about the file, because the process could not try it. */
export const isUntried = (error: unknown): boolean =>
  error instanceof StorageError && (error.code === "busy" || error.code === "closed");

/** Returns `result` after any failure of a file that the log can do without. */
export function onHintFailure<T>(error: unknown, result: T): T {
  if (isUntried(error)) throw error;
  return result;
}

/** Returns `result` if the error comes from the disk, and throws it otherwise. */
export function onDiskFailure<T>(error: unknown, result: T): T {
  if (error instanceof StorageError) return result;
  throw error;
}

/** Receives the outcome of an operation: null on success. */
export type Completion = (error: StorageError | null) => void;
export type ReadCompletion = (error: StorageError | null, count: number) => void;

/** Starts an operation on a file that the log can do without. An exception fails it, so that nothing waits forever. */
export function startOrFail(start: (done: Completion) => void, done: Completion): void {
  const operation = { hasCompleted: false };
  try {
    start((error) => {
      operation.hasCompleted = true;
      done(error);
    });
  } catch (error) {
    // The exception is then that of `done`.
    if (operation.hasCompleted) throw error;
    done(internalFailure(error));
  }
}

/**
 * A tree of files. Paths are relative to its root and separated by `/`.
 *
 * Methods without a `Completion` throw a `StorageError`. A `Completion` may run before the method
 * returns or at any later time.
 */
export interface Disk {
  /** The data ends with the process, so checksums and syncs serve no purpose. */
  readonly isVolatile: boolean;
  /** A sync costs less after an overwrite than after an append, as in a file system with a journal. */
  readonly overwritesCheaply?: boolean;
  /** A write is stored whole or not at all, so a failed one leaves nothing to cut off, and a failed sync drops nothing. */
  readonly writesAtomically?: boolean;
  /** The path as it should appear in messages. */
  describe(path: string): string;
  /** The free space, or Infinity if it is unknown. With `mayEstimate`, a lower bound will do while there is plenty. */
  freeBytes(mayEstimate?: boolean): number;
  /** The free and the used space together, or Infinity if that is unknown. */
  totalBytes?(): number;
  /** The names in a folder; none if the folder does not exist. */
  list(folder: string): string[];
  /** Whether the path is a symbolic link whose target is missing, such as a volume that is not mounted. */
  isBrokenLink?(path: string): boolean;
  /** The size of a file, or -1 if there is no such file. */
  size(path: string): number;
  /** Fills `into` from `position`. Returns fewer bytes than its length only at the end of the file. */
  read(path: string, position: number, into: Uint8Array): number;
  /** Whether `read` is likely to wait for the device, so that `readInBackground` should be used. */
  mayBlockOnRead(): boolean;
  readInBackground(path: string, position: number, into: Uint8Array, done: ReadCompletion): void;
  /**
   * Creates the file and its folders if needed. `bytes` is borrowed until `done` runs. With `mayBlock`,
   * the caller prefers waiting to a later completion.
   */
  write(
    path: string,
    position: number,
    bytes: Uint8Array,
    done: Completion,
    mayBlock?: boolean,
  ): void;
  /** Until the file is synced, a power failure can bring the removed bytes back. */
  truncate(path: string, size: number): void;
  /**
   * Makes the completed writes to a file durable. After a failure, they can still be read for a while,
   * but no later sync of this file stores them, in this process or another.
   */
  sync(path: string, done: Completion): void;
  /** Whether `read` returns bytes that a failed sync has kept from the device. It blocks the thread. */
  hasDroppedWrites?(path: string): boolean;
  /** Like `sync`, but blocks the thread. Only the repair of a log uses it. */
  syncBlocking(path: string): void;
  /** Makes the entries of a folder durable, and the folder itself. */
  syncFolder(folder: string, done: Completion): void;
  /** Moves a file or folder atomically. An existing file at `to` is replaced. */
  rename(from: string, to: string): void;
  /** Removes a file, or a folder with its contents. A missing path is not an error. */
  remove(path: string, done: Completion): void;
}

/** Scheduling, randomness and logging. All deferred work of a store runs in tasks of its host. */
export interface StorageHost {
  /** Runs a task as soon as the current call into the program has finished. */
  defer(task: () => void): void;
  /** Runs a task after a delay, and after pending I/O if the delay is 0. Returns a cancel function. */
  after(delay: Millis, task: () => void): () => void;
  /** A uniform number in [0, 1). */
  random(): number;
  log(level: LogLevel, text: string): void;
}
