/** Runs a sequence of disk operations, written as a generator, without promises. */
import { StorageError, type Completion, type Disk, type StorageHost } from "./disk.ts";

/** Each yielded function starts one operation. Its error is thrown at the `yield`. */
export type Steps<T = void> = Generator<(done: Completion) => void, T, void>;

/** A step that only gives other work a turn. */
export const pause = (done: Completion): void => done(null);

/** Other work gets a turn between two steps. `done` receives a `StorageError` that ends them. */
export function runSteps(host: StorageHost, steps: Steps, done: Completion): void {
  const resume = (error: StorageError | null): void => {
    let step;
    try {
      step = error === null ? steps.next() : steps.throw(error);
    } catch (thrown) {
      if (thrown instanceof StorageError) return done(thrown);
      throw thrown;
    }
    if (step.done === true) done(null);
    else step.value((result) => host.after(0, () => resume(result)));
  };
  resume(null);
}

/** The content of a file, or null if it does not exist. */
export function readFile(disk: Disk, path: string): Uint8Array | null {
  const size = disk.size(path);
  if (size < 0) return null;
  const bytes = new Uint8Array(size);
  return bytes.subarray(0, disk.read(path, 0, bytes));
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
