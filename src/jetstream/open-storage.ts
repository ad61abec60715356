/** Opens a server's stream storage. */
import type { Millis } from "../core/index.ts";
import { openDataKey, runSteps } from "../storage/index.ts";
import type { Disk, Encryption, Steps, StorageError, StorageHost } from "../storage/index.ts";
import { importForeignStreams } from "./migration/import.ts";
import { ROOT, StreamCatalog, type StreamStorage } from "./store/index.ts";

export interface StorageOptions {
  readonly host: StorageHost;
  /** The folder `<store_dir>/jetstream`. */
  readonly disk: Disk;
  readonly syncInterval: Millis | "always";
  readonly encryption?: Encryption | null;
}

/** Storage that keeps all streams in memory, including those with `storage: file`. */
export function memoryStorage(host: StorageHost): StreamStorage {
  return new StreamCatalog({ host });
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
    const cipher = yield* openDataKey(disk, `${ROOT}/key`, encryption);
    storage = new StreamCatalog({ ...options, cipher });
    yield* importForeignStreams(disk, host, storage);
  }
  runSteps(host, open(), (error) => {
    if (error === null) done(storage);
    else storage.close(() => done(error));
  });
}
