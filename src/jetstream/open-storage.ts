/** Opens a server's stream storage. */
import type { Millis } from "../core/index.ts";
import { openDataKey, runSteps, TableCache } from "../storage/index.ts";
import type { Disk, Encryption, Steps, StorageError, StorageHost } from "../storage/index.ts";
import { importForeignStreams } from "./migration/import.ts";
import { ROOT, StreamCatalog, type StreamStorage } from "./store/index.ts";

export interface StorageOptions {
  readonly host: StorageHost;
  /** The folder `<store_dir>/jetstream`. */
  readonly disk: Disk;
  readonly syncInterval: Millis | "always";
  readonly encryption?: Encryption | null;
  /** The memory for index files that the disk has no room for. By default, there is no limit. */
  readonly indexMemory?: number;
}

/** Storage that keeps all streams in memory, including those with `storage: file`. */
export function memoryStorage(host: StorageHost): StreamStorage {
  return new StreamCatalog({ host });
}

/** The size of the files of all streams, without their consumers. Unreadable folders count as 0. */
export function occupiedBytes(disk: Disk): number {
  const sizeOf = (path: string, depth: number): number => {
    try {
      if (depth === 0) return Math.max(0, disk.size(path));
      return disk.list(path).reduce((sum, name) => sum + sizeOf(`${path}/${name}`, depth - 1), 0);
    } catch {
      return 0;
    }
  };
  return sizeOf(`${ROOT}/streams`, 3);
}

/**
 * Checks the encryption key and imports the streams of a nats-server that used the same folder.
 * After an error, the server must not start.
 */
export function openStorage(
  options: StorageOptions,
  done: (result: StreamStorage | StorageError) => void,
): void {
  const { disk, host, encryption = null } = options;
  let storage: StreamStorage = memoryStorage(host);
  function* open(): Steps {
    const warn = (text: string): void => host.log("warn", text);
    const cipher = yield* openDataKey(disk, `${ROOT}/key`, encryption, warn);
    const tables = new TableCache(undefined, options.indexMemory);
    storage = new StreamCatalog({ ...options, cipher, tables });
    yield* importForeignStreams(disk, host, storage);
  }
  runSteps(host, open(), (error) => {
    if (error === null) done(storage);
    else storage.close(() => done(error));
  });
}
