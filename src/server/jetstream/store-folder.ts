/** Opens the storage of a server on Node: a locked folder, or memory alone. */
import { join, resolve } from "node:path";
import type { Options } from "../../config/index.ts";
import { DEFAULT_SYNC_INTERVAL } from "../../config/jetstream-options.ts";
import {
  memoryStorage,
  occupiedBytes,
  openStorage,
  type StreamStorage,
} from "../../jetstream/index.ts";
import { type Completion, type Disk, readOnly, type StorageHost } from "../../storage/index.ts";
import {
  diskSpace,
  NodeDisk,
  nodeEncryption,
  nodeHost,
  openNodeDisk,
} from "../../storage/node/index.ts";
import { performanceNow } from "../../transports/timers.ts";
import type { Capacity } from "./settings.ts";
import type { DefaultStore } from "./slot.ts";
import { defaultBrokerFolder, defaultStreamFolder, type StorePlace } from "./default-store.ts";
import { memoryGuard } from "./memory-guard.ts";
import { memoryLimit } from "../../platform/meters/memory-limit.ts";
import { querySystem } from "../../platform/system-query.ts";

/** The part of the machine's memory and disk that JetStream may use by default. */
const DEFAULT_SHARE = 0.75;
/** The part of the machine's memory that index files may take while the disk is nearly full. */
const INDEX_SHARE = 0.25;
const UNKNOWN_DISK_SIZE = 2 ** 40;
/** The streams may have grown by just as much as other files have shrunk. */
const MAX_MEASUREMENT_AGE = 60_000;

/** `path` is "" if nothing is written to disk. */
export interface StoreFolder extends StorePlace {
  readonly capacity: Capacity;
  /** Rejects if the folder cannot be used or holds data that cannot be read. */
  open(host: StorageHost): Promise<StreamStorage>;
  /** Releases the lock, after the storage is closed. */
  close(): void;
}

/** Creates and locks the folder. Rejects if that fails. */
export async function storeFolder(
  options: Options,
  usual: DefaultStore,
  logError: (text: string) => void,
): Promise<StoreFolder> {
  const { key, prevKey, cipher } = options.jetstream;
  const syncInterval = options.jetstream.syncInterval ?? DEFAULT_SYNC_INTERVAL;
  const place = storePlace(options, usual);
  const total = memoryLimit();
  const memory = share(total);
  const openOn = (disk: Disk, host: StorageHost): Promise<StreamStorage> =>
    new Promise((done, reject) => {
      const encryption = key === "" ? null : nodeEncryption({ key, prevKey, cipher });
      const indexMemory = total * INDEX_SHARE;
      openStorage({ host, disk, syncInterval, encryption, indexMemory }, (result) =>
        result instanceof Error ? reject(result) : done(result),
      );
    });
  if (place === null) {
    return {
      path: "",
      isTemporary: false,
      capacity: {
        memory,
        storage: () => memory,
        disk: null,
        guards: { memory: memoryGuard(total), file: memoryGuard(total) },
      },
      open: (host) =>
        typeof usual === "string" ? Promise.resolve(memoryStorage(host)) : openOn(usual, host),
      close() {},
    };
  }
  const { path } = place;
  const disk = await openNodeDisk(path, logError);
  const deriveMaxStorage = storageMeter(disk);
  let storage: number | undefined;
  return {
    ...place,
    capacity: {
      memory,
      storage: () => (storage ??= deriveMaxStorage()),
      disk: { deriveMaxStorage, diskSpace: () => spaceAt(path) },
      guards: { memory: memoryGuard(total) },
    },
    open: (host) => openOn(disk, host),
    close: () => disk.close(),
  };
}

/** Returns a function that measures the default limit. It visits each file, and so only after the free space has changed. */
function storageMeter(disk: NodeDisk): () => number {
  let last = { free: -Infinity, room: 0, at: 0 };
  return () => {
    const measured = disk.freeBytes();
    const [free, at] = [measured === Infinity ? UNKNOWN_DISK_SIZE : measured, performanceNow()];
    // Removed messages that still occupy files count too, so that a restart keeps the limit.
    if (Math.abs(free - last.free) > last.room / 200 || at - last.at > MAX_MEASUREMENT_AGE)
      last = { free, room: free + occupiedBytes(disk), at };
    return share(last.room);
  };
}

function spaceAt(path: string): { free: number; size: number } {
  const space = querySystem(() => diskSpace(path), null);
  return space === null || space.size === 0 ? { free: Infinity, size: Infinity } : space;
}

/** Null if nothing is written to disk. */
function storePlace(options: Options, usual: DefaultStore): StorePlace | null {
  if (options.storeDir !== null || usual === "state directory") return jetStreamFolder(options);
  return usual === "broker's folder" ? defaultBrokerFolder(options) : null;
}

export const jetStreamFolder = ({ storeDir }: Options): StorePlace =>
  storeDir === null
    ? defaultStreamFolder()
    : { path: join(storeDir, "jetstream"), isTemporary: false };

/**
 * The error with which the storage would fail to open, or null. It takes no lock, and all writes
 * are discarded, including those that import the streams of a nats-server.
 */
export function predictJetStreamStart(options: Options): Promise<string | null> {
  const succeed = (...args: unknown[]): void => (args.at(-1) as Completion)(null);
  const files = readOnly(new NodeDisk(resolve(jetStreamFolder(options).path), () => {}));
  const disk = { ...files, write: succeed, sync: succeed, syncFolder: succeed };
  const { key, prevKey, cipher } = options.jetstream;
  const syncInterval = options.jetstream.syncInterval ?? DEFAULT_SYNC_INTERVAL;
  const encryption = key === "" ? null : nodeEncryption({ key, prevKey, cipher });
  return new Promise((done) => {
    openStorage({ host: nodeHost(() => {}), disk, syncInterval, encryption }, (result) =>
      result instanceof Error ? done(result.message) : result.close(() => done(null)),
    );
  });
}

const share = (bytes: number): number => Math.floor(bytes * DEFAULT_SHARE);
