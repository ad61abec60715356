/** Runs a sequence of disk operations, written as a generator, without promises. */
import { errorOf, type Procedure, runProcedure } from "../core/index.ts";
import {
  internalFailure,
  isUnreadable,
  StorageError,
  type Completion,
  type Disk,
  type StorageHost,
} from "./disk.ts";

/** A procedure whose operations fail with a `StorageError`. */
export type Steps<T = void> = Procedure<T>;

/** A step that only gives other work a turn. */
export const pause = (done: Completion): void => done(null);

/** Other work gets a turn between two steps. `done` receives a `StorageError` that ends them. */
export function runSteps(host: StorageHost, steps: Steps, done: Completion): void {
  const ended = (error: unknown): void => {
    if (error === null || error instanceof StorageError) return done(error);
    // The waiter fails, and the host logs the exception.
    done(internalFailure(error));
    throw errorOf(error);
  };
  runProcedure(steps, (step) => host.after(0, step), ended);
}

/** Runs steps, and abandons them before the next one once `isOver` holds. */
export function* until(isOver: () => boolean, steps: Steps): Steps {
  for (let failure: unknown = null; !isOver();) {
    const step = failure === null ? steps.next() : steps.throw(failure);
    if (step.done === true) return;
    try {
      failure = null;
      yield step.value;
    } catch (error) {
      failure = error;
    }
  }
}

/** Runs steps that use only blocking operations. */
export function runBlocking<T>(steps: Steps<T>): T {
  const step = steps.next();
  if (step.done !== true) throw new Error("a blocking operation has yielded");
  return step.value;
}

/** The content of a file up to `limit` bytes, or null if it does not exist. */
export function readFile(disk: Disk, path: string, limit = Infinity): Uint8Array | null {
  const size = disk.size(path);
  if (size < 0) return null;
  const bytes = new Uint8Array(Math.min(size, limit));
  return bytes.subarray(0, disk.read(path, 0, bytes));
}

/** Like `readFile`, for a file that is not essential. One with a bad sector counts as missing. */
export function readHint(disk: Disk, path: string, limit = Infinity): Uint8Array | null {
  try {
    return readFile(disk, path, limit);
  } catch (error) {
    if (isUnreadable(error)) return null;
    throw error;
  }
}

/** Replaces a file atomically and durably. */
export function* replaceFile(disk: Disk, path: string, bytes: Uint8Array): Steps {
  const temporary = `${path}.tmp`;
  yield (done) => disk.remove(temporary, done);
  yield (done) => disk.write(temporary, 0, bytes, done);
  yield (done) => disk.sync(temporary, done);
  disk.rename(temporary, path);
  yield (done) => disk.syncFolder(path.slice(0, Math.max(0, path.lastIndexOf("/"))), done);
}
