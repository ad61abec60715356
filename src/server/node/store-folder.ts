/** Opens the storage of a server on Node: a locked folder, or memory alone. */
import { tmpdir, totalmem } from "node:os";
import { join } from "node:path";
import type { Options } from "../../config/index.ts";
import {
  memoryStorage,
  occupiedBytes,
  openStorage,
  type StreamStorage,
} from "../../jetstream/index.ts";
import type { StorageHost } from "../../storage/index.ts";
import { nodeEncryption, openNodeDisk } from "../../storage/node/index.ts";
import type { Capacity } from "../jetstream/settings.ts";
import type { DefaultStore } from "../jetstream/slot.ts";

/** The part of the machine's memory and disk that JetStream may use by default. */
const DEFAULT_SHARE = 0.75;
/** What Node, the server and a small store's index need. It matters below 416 MiB of memory. */
const PROCESS_MEMORY = 104 * 2 ** 20;
const UNKNOWN_DISK_SIZE = 2 ** 40;

export interface StoreFolder {
  /** "" if nothing is written to disk. */
  readonly path: string;
  readonly isTemporary: boolean;
  readonly capacity: Capacity;
  /** Rejects if the folder cannot be used or holds data that cannot be read. */
  open(host: StorageHost): Promise<StreamStorage>;
  /** Releases the lock, after the storage is closed. */
  close(): void;
}

/** Creates and locks the folder. Rejects if that fails. */
export async function storeFolder(options: Options, usual: DefaultStore): Promise<StoreFolder> {
  const { storeDir, jetstream } = options;
  const memory = memoryShare(Math.min(totalmem(), process.constrainedMemory() || Infinity));
  if (storeDir === null && usual === "memory") {
    return {
      path: "",
      isTemporary: false,
      capacity: { memory, storage: memory },
      open: (host) => Promise.resolve(memoryStorage(host)),
      close() {},
    };
  }
  const path = join(storeDir ?? join(tmpdir(), "nats"), "jetstream");
  const disk = await openNodeDisk(path);
  const free = disk.freeBytes();
  // Removed messages that still occupy files count too, so that a restart keeps the limit.
  const room = (free === Infinity ? UNKNOWN_DISK_SIZE : free) + occupiedBytes(disk);
  const { key, prevKey, cipher, syncInterval } = jetstream;
  const encryption = key === "" ? null : nodeEncryption({ key, prevKey, cipher });
  return {
    path,
    isTemporary: storeDir === null,
    capacity: { memory, storage: share(room) },
    open: (host) =>
      new Promise((resolve, reject) => {
        openStorage({ host, disk, syncInterval, encryption }, (result) =>
          result instanceof Error ? reject(result) : resolve(result),
        );
      }),
    close: () => disk.close(),
  };
}

const share = (bytes: number): number => Math.floor(bytes * DEFAULT_SHARE);

function memoryShare(total: number): number {
  const left = Math.max(total - PROCESS_MEMORY, Math.floor(total / 8));
  return Math.min(share(total), left);
}
