/** Reads the spool in a folder without changing its files. */
import { type Disk, readOnly } from "../storage/index.ts";
import { type SpoolHost, SpoolQueue } from "./queue.ts";

const ignore = (): void => {};

/** Throws a `StorageError` if the files cannot be read. */
export function readSnapshot(
  clocks: Pick<SpoolHost, "now" | "date">,
  disk: Disk,
  folder: string,
): SpoolQueue {
  // A running server's last write may look torn, so nothing is logged.
  const host: SpoolHost = {
    now: () => clocks.now(),
    date: () => clocks.date(),
    defer: ignore,
    after: () => ignore,
    random: () => 0,
    log: ignore,
  };
  return new SpoolQueue(host, { disk: readOnly(disk), folder, label: disk.describe(folder) });
}
