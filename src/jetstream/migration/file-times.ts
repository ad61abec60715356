/**
 * Finds out whether a file of nats-server is older than an import by Frond 0.7 or earlier. Those releases
 * recorded neither the time nor the content of a block's index, so only the file system knows.
 */
import type { Millis } from "../../core/index.ts";
import type { Disk } from "../../storage/index.ts";
import { ROOT } from "../store/index.ts";

/** More than the delay between a timestamp and its write, and less than the start of a server. */
const MOMENT: Millis = 50;
/** Some file systems and archives round times down by up to this much. */
const ROUNDING: Millis = 2000;

/** A stream of nats-server, with the first and last date that the content of its files shows. */
export interface DatedFolder {
  readonly folder: string;
  readonly first: number;
  readonly last: number;
}

/** Returns a test for paths. It fails for all of them if a copy of the store has replaced the times. */
export function olderThanImport(
  disk: Disk,
  receipt: string,
  { folder, first, last }: DatedFolder,
): (path: string) => boolean {
  const hasOriginalTimes = spanOf(disk, [folder]).oldest <= last + MOMENT;
  if (!hasOriginalTimes && !wasCopiedBeforeImport(disk)) return () => false;
  const imported = modified(disk, receipt);
  // A file that seems older than its stream was written while the clock was wrong.
  return (path) => modified(disk, path) < imported && modified(disk, path) >= first - ROUNDING;
}

/** NaN if the time is unknown, so that every comparison fails. */
const modified = (disk: Disk, path: string): number => disk.times?.(path)?.modified ?? Number.NaN;

/** A later copy would have included Frond's folder, without a pause longer than all the rest took. */
function wasCopiedBeforeImport(disk: Disk): boolean {
  const accounts = disk
    .list("")
    .filter((name) => name !== ROOT && disk.list(`${name}/streams`).length > 0);
  const { oldest, newest } = spanOf(disk, accounts);
  const pause = (disk.times?.(ROOT)?.created ?? 0) - newest;
  return pause > Math.max(MOMENT, newest - oldest);
}

/** The oldest time of anything in these folders, and the newest of a file. */
function spanOf(disk: Disk, folders: readonly string[]): { oldest: number; newest: number } {
  let [oldest, newest] = [Infinity, -Infinity];
  const paths = [...folders];
  for (const path of paths) {
    const time = modified(disk, path);
    oldest = Math.min(oldest, time);
    if (disk.size(path) >= 0) newest = Math.max(newest, time);
    else for (const name of disk.list(path)) paths.push(`${path}/${name}`);
  }
  return { oldest, newest };
}
