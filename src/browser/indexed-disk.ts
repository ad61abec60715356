/**
 * A `Disk` in IndexedDB. Reads must be synchronous, so the files are also held in memory. A Web Lock
 * admits one page or worker at a time. docs/internals/formats.md describes the format.
 *
 * A transaction stores all changes so far. If they do not fit, each operation is repeated with only
 * its own files. A failed write therefore never blocks the deletion that would make room for it.
 *
 * A browser may close the connection and keep the data, as iOS does in the background, and may fire no
 * event for that. A transaction that fails for another reason than space is repeated once on a new connection.
 */
import { messageOf } from "../core/index.ts";
import type { LockedDisk } from "../runtime/spool/slot.ts";
import { type Completion, MemoryDisk, StorageError } from "../storage/index.ts";
import { guarded } from "../core/runtime/guard.ts";

/** The format's version, stored as the version of the database. */
const VERSION = 1;
const STORE = "pages";
/** Each write stores whole pages. */
const PAGE_BYTES = 16 * 1024;

const SCRATCH_DATABASE = "frond-scratch";
/** LevelDB compacts a file after one missed lookup for each 16 KiB, and its files have up to 4 MiB. */
const COMPACTING_LOOKUPS = 300;

type PageKey = [path: string, page: number];

/** A call that waits until the changes to some files are stored. */
interface Operation {
  readonly paths: readonly string[];
  readonly done: Completion;
}

/** One transaction. */
interface Batch {
  readonly changes: Changes;
  readonly operations: readonly Operation[];
  readonly isRepeat: boolean;
}

/** The differences between the files in memory and those in the database. */
class Changes {
  /** The files that are stored anew, or deleted if they no longer exist. */
  readonly cleared = new Set<string>();
  /** The numbers of the changed pages of each file. */
  readonly pages = new Map<string, Set<number>>();

  get paths(): string[] {
    return [...this.cleared, ...this.pages.keys()];
  }

  moveTo(target: Changes, paths: readonly string[] = this.paths): Changes {
    for (const path of paths) {
      if (this.cleared.delete(path)) target.cleared.add(path);
      for (const page of this.pages.get(path) ?? []) target.addPage(path, page);
      this.pages.delete(path);
    }
    return target;
  }

  addPage(path: string, page: number): void {
    this.pages.set(path, (this.pages.get(path) ?? new Set<number>()).add(page));
  }

  addRange(path: string, start: number, end: number): void {
    let page = Math.floor(start / PAGE_BYTES);
    // An empty file has one empty page.
    do this.addPage(path, page);
    while (++page * PAGE_BYTES < end);
  }
}

/**
 * Loads a database whose lock the caller holds. `unlock` is called when the database is closed, or
 * cannot be opened. Rejects with a `StorageError`.
 */
export async function openIndexedDisk(name: string, unlock: () => void): Promise<LockedDisk> {
  let database: IDBDatabase | undefined;
  try {
    const opening = indexedDB.open(name, VERSION);
    opening.addEventListener("upgradeneeded", () => opening.result.createObjectStore(STORE));
    database = await resultOf(opening);
    const store = database.transaction(STORE).objectStore(STORE);
    const [keys, pages] = await Promise.all([
      resultOf(store.getAllKeys(), database),
      resultOf(store.getAll(), database),
    ]);
    return new IndexedDisk(database, unlock, keys as PageKey[], pages as Uint8Array[]);
  } catch (error) {
    database?.close();
    unlock();
    throw storageError(name, error);
  }
}

/** Rejects if the user has cleared the site's data, which a new database must not bring back. */
function reopen(name: string): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const opening = indexedDB.open(name, VERSION);
    opening.addEventListener("upgradeneeded", () => {
      reject(new Error("the browser has deleted the database"));
      opening.transaction?.abort();
    });
    resultOf(opening).then(resolve, reject);
  });
}

/**
 * The browser closes a database when the user clears the site's data. Chromium then fires no event
 * for a request or a transaction that has just begun, so their callers also listen here.
 */
function onForcedClose(database: IDBDatabase, fail: (cause: Error) => void): void {
  database.addEventListener("close", () => fail(new Error("the browser closed the database")));
}

function resultOf<T>(request: IDBRequest<T>, database?: IDBDatabase): Promise<T> {
  return new Promise((resolve, reject) => {
    if (database !== undefined) onForcedClose(database, reject);
    request.addEventListener("success", () => resolve(request.result));
    request.addEventListener("error", () => reject(request.error ?? new Error("request failed")));
  });
}

/**
 * Chromium counts deleted pages against the quota until LevelDB compacts its files. That normally
 * takes further writes, which a full storage refuses. Deleting any database makes LevelDB write its
 * deletions to a file, and lookups of a missing key then make it compact that file.
 */
async function reclaimSpace(database: IDBDatabase): Promise<void> {
  (await resultOf(indexedDB.open(SCRATCH_DATABASE))).close();
  await resultOf(indexedDB.deleteDatabase(SCRATCH_DATABASE));
  const store = database.transaction(STORE).objectStore(STORE);
  for (let i = 0; i < COMPACTING_LOOKUPS; i++) store.getKey(0);
}

export function storageError(name: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error;
  switch (error instanceof DOMException ? error.name : "") {
    case "QuotaExceededError":
      return new StorageError("full", `${name}: the browser's storage for this site is full`);
    case "SecurityError":
      return new StorageError("io", `${name}: the browser denies storage to this site`);
    case "VersionError":
      return new StorageError("version", `${name} was written by a newer Frond`);
    default:
      return new StorageError("io", `${name}: ${messageOf(error)}`);
  }
}

class IndexedDisk extends MemoryDisk implements LockedDisk {
  override readonly isVolatile = false;
  /** A truncation stores the whole file again, which a full storage refuses. */
  readonly writesAtomically = true;
  #database: IDBDatabase;
  readonly #unlock: () => void;
  readonly #next = new Changes();
  /** The files that were renamed or truncated since the last sync. */
  readonly #unsynced: string[] = [];
  readonly #waiting: Operation[] = [];
  /** The operations of a transaction that did not fit. Each gets a transaction of its own. */
  readonly #separate: Operation[] = [];
  #running: Batch | null = null;
  /** The transactions that did not fit since the last deletion. */
  #refusals = 0;
  #hasBeenFull = false;
  #isReopening = false;
  #isClosed = false;

  constructor(database: IDBDatabase, unlock: () => void, keys: PageKey[], pages: Uint8Array[]) {
    super();
    this.#database = this.#watched(database);
    this.#unlock = unlock;
    for (const [i, [path, page]] of keys.entries()) {
      this.created(path).write(page * PAGE_BYTES, pages[i] as Uint8Array);
    }
  }

  override describe(path: string): string {
    return `${this.#database.name}/${path}`;
  }

  /** Completes when the bytes are durable, so `sync` has nothing left to do. */
  override write(path: string, position: number, bytes: Uint8Array, done: Completion): void {
    const file = this.created(path);
    const start = Math.min(position, file.size);
    file.write(position, bytes);
    this.#next.addRange(path, start, position + bytes.length);
    this.#commit([path], done);
  }

  override truncate(path: string, size: number): void {
    super.truncate(path, size);
    this.#replace(path);
  }

  override rename(from: string, to: string): void {
    const paths = this.within(from);
    super.rename(from, to);
    // The new names come first, so that a stopped script cannot delete a file without storing it.
    for (const path of [...this.within(to), ...paths]) this.#replace(path);
  }

  override remove(path: string, done: Completion): void {
    const paths = this.within(path);
    super.remove(path, () => {});
    for (const one of paths) this.#next.cleared.add(one);
    if (paths.length === 0) done(null);
    else this.#commit(paths, done);
  }

  override sync(_path: string, done: Completion): void {
    this.syncFolder("", done);
  }

  override syncFolder(_folder: string, done: Completion): void {
    const paths = this.#unsynced.splice(0);
    if (paths.length === 0) return done(null);
    this.#commit(paths, (error) => {
      if (error !== null) this.#unsynced.push(...paths);
      done(error);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#commit(this.#next.paths, () => {});
  }

  #watched(database: IDBDatabase): IDBDatabase {
    onForcedClose(database, (cause) => {
      if (this.#running !== null && database === this.#database && !this.#isReopening)
        this.#ended(this.#running, cause);
    });
    return database;
  }

  #replace(path: string): void {
    this.#next.cleared.add(path);
    this.#unsynced.push(path);
  }

  #commit(paths: readonly string[], done: Completion): void {
    this.#waiting.push({ paths, done });
    if (this.#running === null) this.#begin();
  }

  #begin(): void {
    const single = this.#separate.shift();
    const changes = this.#next.moveTo(new Changes(), single?.paths);
    const operations = single === undefined ? this.#waiting.splice(0) : [single];
    this.#run({ changes, operations, isRepeat: false });
  }

  async #repeat(failed: Batch): Promise<void> {
    const batch = (this.#running = { ...failed, isRepeat: true });
    this.#isReopening = true;
    this.#database.close();
    try {
      const opening = reopen(this.#database.name).finally(() => (this.#isReopening = false));
      this.#database = this.#watched(await opening);
    } catch (error) {
      return this.#ended(batch, error);
    }
    // The files in memory may have changed meanwhile, and a rename must be stored as a whole.
    this.#next.moveTo(batch.changes);
    this.#run(batch);
  }

  #run(batch: Batch): void {
    const { changes } = (this.#running = batch);
    let transaction: IDBTransaction | undefined;
    try {
      const begun = this.#transactionFor(changes);
      transaction = begun;
      begun.addEventListener("abort", () =>
        this.#ended(batch, begun.error ?? "the write was aborted"),
      );
      const store = begun.objectStore(STORE);
      // A browser may stop a closing tab's script inside `#store`, and commit the pages put so far.
      // This read exists only for its callback, which runs later and aborts such a transaction.
      let isWhole = false;
      store.getKey(0).addEventListener("success", () => isWhole || begun.abort());
      this.#store(changes, store);
      isWhole = true;
      begun.addEventListener("complete", () => this.#ended(batch, null));
      // Without this, a page that closes now would abort the transaction.
      begun.commit();
    } catch (error) {
      transaction?.abort();
      queueMicrotask(() => this.#ended(batch, error));
    }
  }

  /** After a quota error, Firefox gives the next transaction a mode of its own that can only delete. */
  #transactionFor({ paths }: Changes): IDBTransaction {
    const open = () => this.#database.transaction(STORE, "readwrite", { durability: "strict" });
    const first = open();
    return first.mode === "readwrite" || paths.every((path) => this.size(path) < 0)
      ? first
      : open();
  }

  #store(changes: Changes, store: IDBObjectStore): void {
    for (const path of changes.cleared) {
      store.delete(IDBKeyRange.bound([path, 0], [path, Infinity]));
      changes.addRange(path, 0, this.size(path));
    }
    for (const [path, numbers] of changes.pages) {
      for (const page of numbers) {
        const length = Math.min(PAGE_BYTES, this.size(path) - page * PAGE_BYTES);
        if (length < 0) continue;
        const bytes = new Uint8Array(length);
        this.read(path, page * PAGE_BYTES, bytes);
        store.put(bytes, [path, page]);
      }
    }
  }

  #ended(batch: Batch, cause: unknown): void {
    // A forced close and an abort may both end the same transaction.
    if (batch !== this.#running) return;
    const { changes, operations } = batch;
    const error = cause === null ? null : storageError(this.#database.name, cause);
    if (error !== null && error.code !== "full" && !batch.isRepeat) return void this.#repeat(batch);
    const { paths } = changes;
    const [isFull, hasDeleted] = [
      error?.code === "full",
      error === null && changes.cleared.size > 0,
    ];
    if (error !== null) changes.moveTo(this.#next);
    if (hasDeleted) this.#refusals = 0;
    this.#hasBeenFull ||= isFull;
    // Square numbers space the attempts out while the storage stays full.
    if (isFull ? Number.isInteger(Math.sqrt(++this.#refusals)) : hasDeleted && this.#hasBeenFull)
      reclaimSpace(this.#database).catch(() => {});
    // What the callbacks write is collected for one transaction.
    for (const operation of operations) {
      const mayFitAlone = isFull && paths.some((path) => !operation.paths.includes(path));
      if (mayFitAlone) this.#separate.push(operation);
      else
        guarded({ failed: (_, thrown) => reportError(thrown) }, "IndexedDB", operation.done)(error);
    }
    this.#running = null;
    if (this.#separate.length + this.#waiting.length > 0) this.#begin();
    else if (this.#isClosed) {
      this.#database.close();
      this.#unlock();
    }
  }
}
