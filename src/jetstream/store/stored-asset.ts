/** What the stores of streams and consumers share: a log in a folder of its own, with metadata. */
import type { HashKey, Millis, S2Workspace } from "../../core/index.ts";
import { folderName, isFolderName, nameOfFolder, StorageError } from "../../storage/index.ts";
import type { Cipher, Completion, Copier, Disk, Log, StorageHost } from "../../storage/index.ts";
import type { BackgroundSyncs } from "./background-syncs.ts";
import type { TableCache } from "../../storage/index.ts";
import type { ConsumerChanges } from "./consumer-changes.ts";
import type { Durable, Recovered } from "./message-store.ts";
import { TRASH_PREFIX } from "./witnesses.ts";

/** Damage to one frame must not lose a stream's configuration, so two notes hold it. */
const META_NOTES = ["meta", "meta-copy"] as const;
const NAME_NOTES = ["name", "name-copy"] as const;
export const VITAL_NOTES = [META_NOTES[0], NAME_NOTES[0]];
/** Marks a draft. It is a file and not a note, so that damage cannot bring it back. */
export const DRAFT_FILE = "draft";

/** What all stores of one server share. */
export interface StoreContext {
  readonly host: StorageHost;
  readonly syncInterval: Millis | "always";
  syncsFirst: boolean;
  readonly backgroundSyncs: BackgroundSyncs;
  /** For each deletion that is not synced yet, the callbacks that wait for it. */
  readonly deletions: Set<(() => void)[]>;
  readonly hashKey: HashKey;
  readonly copier: Copier;
  readonly tables: TableCache;
  /** Folders that could not be renamed and are being removed under their own name. */
  readonly removing: Set<string>;
  /** Null without a disk. */
  readonly consumerChanges: ConsumerChanges | null;
  workspace(): S2Workspace;
  /** Delays the closing of the storage until the returned function is called. */
  readonly busy: () => () => void;
}

/** Where a store keeps its files. */
export interface Place {
  readonly disk: Disk;
  readonly folder: string;
  readonly cipher: Cipher | null;
  readonly label: string;
  /** Called when the store is retired or destroyed. */
  released(): void;
}

const ignore = (): void => {};

export abstract class StoredAsset implements Durable {
  protected abstract readonly log: Log;
  protected readonly context: StoreContext;
  protected readonly place: Place;
  #isRetired = false;

  constructor(context: StoreContext, place: Place) {
    this.context = context;
    this.place = place;
  }

  get failure(): StorageError | null {
    return this.log.failure;
  }

  get meta(): string {
    return this.#readTwice(META_NOTES);
  }

  /** Empty if the store was never initialized, or if its metadata is lost. */
  get name(): string {
    return this.meta === "" ? "" : this.#readTwice(NAME_NOTES);
  }

  /** Whether the creation of the store was interrupted. */
  get isUnfinished(): boolean {
    const { disk, folder } = this.place;
    return (
      disk.size(`${folder}/${DRAFT_FILE}`) >= 0 || (this.log.lastSeq === 0 && this.meta === "")
    );
  }

  initialize(name: string, meta: string): void {
    for (const key of NAME_NOTES) this.log.setNote(key, name);
    this.saveMeta(meta);
  }

  saveMeta(meta: string, done?: Completion): void {
    for (const key of META_NOTES) this.log.setNote(key, meta);
    if (done !== undefined) this.whenCommitted(done);
  }

  flush(): void {
    this.log.flush();
  }

  whenCommitted(done: Completion): void {
    this.log.whenCommitted(done);
  }

  sync(done: Completion): void {
    this.log.sync(done);
  }

  /** Writes and syncs everything. The store must not be used afterwards. */
  close(done: Completion): void {
    this.log.close(done);
  }

  protected abandon(): void {
    this.log.abandon(this.context.busy());
  }

  /** Stops without writing and leaves the files. A later `destroy` does nothing. */
  retire(): void {
    if (this.#isRetired) return;
    this.#isRetired = true;
    this.abandon();
    this.place.released();
  }

  destroy(): void {
    if (this.#isRetired) return;
    this.retire();
    discardFolder(this.context, this.place.disk, this.place.folder);
  }

  #readTwice([first, second]: readonly [string, string]): string {
    return this.log.getNote(first) ?? this.log.getNote(second) ?? "";
  }
}

/** Deletes a folder atomically: it is renamed at once and removed in the background. */
function discardFolder(context: StoreContext, disk: Disk, folder: string): void {
  const parent = folder.slice(0, Math.max(0, folder.lastIndexOf("/")));
  const trash = `${parent}/${TRASH_PREFIX}${Math.floor(context.host.random() * 2 ** 48)}`;
  if (context.removing.has(folder)) return;
  if (disk.isVolatile) return disk.remove(folder, ignore);
  try {
    disk.rename(folder, trash);
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    if (disk.list(folder).length === 0) return;
    // A full disk may refuse the rename, and must not prevent making room.
    const removed = context.busy();
    const synced = trackDeletion(context);
    context.removing.add(folder);
    return disk.remove(folder, () => {
      context.removing.delete(folder);
      disk.syncFolder(parent, () => {
        synced();
        removed();
      });
    });
  }
  const done = context.busy();
  const synced = trackDeletion(context);
  disk.syncFolder(parent, () => {
    synced();
    disk.remove(trash, done);
  });
}

/** Returns the function to call when the deletion is synced. */
function trackDeletion({ deletions, host }: StoreContext): () => void {
  const waiters: (() => void)[] = [];
  deletions.add(waiters);
  return () => {
    deletions.delete(waiters);
    for (const waiter of waiters) host.defer(waiter);
  };
}

/** Clears a folder for a new store. Throws if a pending removal would delete the new files too. */
export function vacateFolder(context: StoreContext, disk: Disk, folder: string): void {
  if (disk.list(folder).length > 0) discardFolder(context, disk, folder);
  if (!context.removing.has(folder)) return;
  throw new StorageError("io", `${disk.describe(folder)} is still being deleted; try again`);
}

/**
 * Opens the stores in the subfolders of `parent`, and removes what a crash left half done.
 * `restored` names subfolders whose files may not be written yet. They are opened last.
 */
export function recoverAssets<Store extends StoredAsset>(
  context: StoreContext,
  disk: Disk,
  parent: string,
  open: (folder: string, name: string) => Store,
  restored: readonly string[] = [],
): Recovered<Store>[] {
  const found: Recovered<Store>[] = [];
  for (const entry of new Set([...disk.list(parent).sort(), ...restored])) {
    const folder = `${parent}/${entry}`;
    if (entry.startsWith(TRASH_PREFIX) && context.consumerChanges?.needs(folder) !== true)
      disk.remove(folder, ignore);
    if (!isFolderName(entry)) continue;
    const name = nameOfFolder(entry);
    const offline = (reason: string): void => {
      found.push({
        name,
        store: null,
        reason,
        destroy() {
          context.consumerChanges?.forget(folder);
          discardFolder(context, disk, folder);
        },
      });
    };
    try {
      const store = open(folder, name);
      if (store.isUnfinished) store.destroy();
      else if (folderName(store.name) === entry) found.push({ name: store.name, store });
      else {
        store.retire();
        offline(`the metadata in ${disk.describe(folder)} is damaged or belongs to another name`);
      }
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      offline(error.message);
    }
  }
  return found;
}
