/** Reads a server's stored data without its lock, and without changing a file. */
import { type Disk, readOnly, StorageError } from "../../../storage/index.ts";
import { NodeDisk } from "../../../storage/node/index.ts";

const READ_ATTEMPTS = 3;

/** A running server may delete a file while it is read, so a failed read is tried again. */
export function readUnlocked<T>(directory: string, read: (disk: Disk) => T): T {
  for (let attempt = 1; ; attempt++) {
    try {
      return read(readOnly(new NodeDisk(directory, () => {})));
    } catch (error) {
      if (!(error instanceof StorageError) || attempt === READ_ATTEMPTS) throw error;
    }
  }
}
