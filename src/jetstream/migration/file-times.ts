/**
 * Finds out whether a file of nats-server is older than an import by Frond 0.7 or earlier. Those releases
 * recorded neither the time nor the content of a block's index, so only the file system knows.
 */
import type { Millis } from "../../core/index.ts";
import type { Disk } from "../../storage/index.ts";
import { type MessageStore, ROOT } from "../store/index.ts";
import { foreignAccounts, foreignNames } from "./foreign-folders.ts";

/** More than the delay between a timestamp and its write, and less than the start of a server. */
const MOMENT: Millis = 50;
/** Some file systems and archives round times down by up to this much. */
const ROUNDING: Millis = 2000;

/** A stream of nats-server, with the first and last date that the content of its files shows. */
interface DatedFolder {
  readonly folder: string;
  readonly first: number;
  readonly last: number;
}

/** Returns a test for a path and the last date in its content. It always fails if a copy of the store has replaced the times. */
export function olderThanImport(
  disk: Disk,
  receipt: string,
  { folder, first, last }: DatedFolder,
): (path: string, date: number) => boolean {
  const hasOriginalTimes = spanOf(disk, [folder]).oldest <= last + MOMENT;
  if (!hasOriginalTimes && !wasCopiedBeforeImport(disk)) return () => false;
  const imported = modified(disk, receipt);
  // A file that seems older than its stream or its content was written while the clock was wrong.
  return (path, date) =>
    modified(disk, path) < imported && modified(disk, path) >= Math.max(first, date) - ROUNDING;
}

/**
 * Whether Frond has stored a message of its own before the receipt's time. That time then comes from
 * a copy or from a wrong clock. `end` describes the last block of nats-server, as its index does.
 */
export function isMisdated(
  disk: Disk,
  receipt: string,
  store: MessageStore,
  end: { readonly path: string; readonly seq: number; readonly date: number },
): boolean {
  const written = Math.max(end.date, modified(disk, end.path)) + MOMENT;
  const imported = modified(disk, receipt) - MOMENT;
  // After a crash, the index lacks the block's last messages.
  for (let seq = store.nextSeq(null, end.seq + 1); seq > 0; seq = store.nextSeq(null, seq + 1)) {
    const time = store.timeAt(seq)?.time ?? 0;
    if (time >= imported) return false;
    if (time > written) return true;
  }
  return false;
}

/** NaN if the time is unknown, so that every comparison fails. */
const modified = (disk: Disk, path: string): number => disk.times?.(path)?.modified ?? Number.NaN;

/** A later copy would have included Frond's folder, without a pause longer than all the rest took. */
function wasCopiedBeforeImport(disk: Disk): boolean {
  const accounts = foreignAccounts(disk).filter((name) => disk.list(`${name}/streams`).length > 0);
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
    else for (const name of foreignNames(disk, path)) paths.push(`${path}/${name}`);
  }
  return { oldest, newest };
}
