/** Measures the file system that holds a path. */
import fs from "node:fs";

export interface DiskSpace {
  /** The bytes that this process may still write. */
  readonly free: number;
  /** The bytes that are free but reserved for root. */
  readonly reserved: number;
  readonly size: number;
}

/** Throws if the system does not answer. */
export function diskSpace(path: string): DiskSpace {
  const { blocks, bfree, bavail, bsize, frsize } = fs.statfsSync(path);
  // `bsize` is the best size for a transfer, which virtiofs sets to 256 blocks. Not every runtime has `frsize`.
  const block = frsize || bsize;
  return { free: bavail * block, reserved: (bfree - bavail) * block, size: blocks * block };
}
