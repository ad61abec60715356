/**
 * A view of a disk whose operations with a `Completion` always complete. If one of them threw instead,
 * its log would wait for it forever, and so would the server's stop.
 */
import { type Disk, internalFailure, type StorageError } from "./disk.ts";

const views = new WeakMap<Disk, Disk>();

function completing<A extends unknown[]>(
  done: (error: StorageError | null, ...rest: A) => void,
  start: (done: (error: StorageError | null, ...rest: A) => void) => void,
  ...afterFailure: A
): void {
  const operation = { hasCompleted: false };
  try {
    start((error, ...rest) => {
      operation.hasCompleted = true;
      done(error, ...rest);
    });
  } catch (error) {
    // The exception is then that of `done`.
    if (operation.hasCompleted) throw error;
    done(internalFailure(error), ...afterFailure);
  }
}

export function guardedDisk(disk: Disk): Disk {
  const known = disk.isVolatile ? disk : views.get(disk);
  if (known !== undefined) return known;
  const view: Required<Disk> = {
    isVolatile: false,
    describe: (path) => disk.describe(path),
    freeBytes: () => disk.freeBytes(),
    totalBytes: () => disk.totalBytes?.() ?? Infinity,
    times: (path) => disk.times?.(path) ?? null,
    isBrokenLink: (path) => disk.isBrokenLink?.(path) ?? false,
    list: (folder) => disk.list(folder),
    size: (path) => disk.size(path),
    read: (path, position, into) => disk.read(path, position, into),
    mayBlockOnRead: () => disk.mayBlockOnRead(),
    truncate: (path, size) => disk.truncate(path, size),
    syncBlocking: (path) => disk.syncBlocking(path),
    rename: (from, to) => disk.rename(from, to),
    readInBackground: (path, position, into, done) =>
      completing(done, (ended) => disk.readInBackground(path, position, into, ended), 0),
    write: (path, position, bytes, done, mayBlock) =>
      completing(done, (ended) => disk.write(path, position, bytes, ended, mayBlock)),
    sync: (path, done) => completing(done, (ended) => disk.sync(path, ended)),
    syncFolder: (folder, done) => completing(done, (ended) => disk.syncFolder(folder, ended)),
    remove: (path, done) => completing(done, (ended) => disk.remove(path, ended)),
  };
  views.set(disk, view).set(view, view);
  return view;
}
