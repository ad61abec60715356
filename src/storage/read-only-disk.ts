/** A view of a disk that drops all changes, such as the repairs that opening a log makes. */
import type { Disk } from "./disk.ts";

const ignore = (): void => {};

/** Writes and syncs never complete, so a log on this disk must not be closed or waited for. */
export function readOnly(disk: Disk): Disk {
  return {
    isVolatile: disk.isVolatile,
    describe: (path) => disk.describe(path),
    freeBytes: () => disk.freeBytes(),
    list: (folder) => disk.list(folder),
    size: (path) => disk.size(path),
    read: (path, position, into) => disk.read(path, position, into),
    mayBlockOnRead: () => false,
    readInBackground: (path, position, into, done) =>
      disk.readInBackground(path, position, into, done),
    write: ignore,
    truncate: ignore,
    sync: ignore,
    syncBlocking: ignore,
    syncFolder: ignore,
    rename: ignore,
    remove: (_path, done) => done(null),
  };
}
