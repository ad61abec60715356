/**
 * Stores accounts as a journal of all changes, a token file per account, and an index that says how
 * much of the journal the files reflect. A change becomes visible once its record is synced to the
 * journal. Files and index follow later, and are rebuilt from the journal after a crash. Concurrent
 * changes share one write.
 */
import { messageOf, type Millis } from "../../core/index.ts";
import type { AccountRow, JournalRecord } from "./account-row.ts";
import type { ServiceDisk } from "./disk.ts";
import { decodeIndex, encodeIndex, Interned } from "./store-index.ts";
import { decodeJournal, encodeBatch } from "./journal.ts";

export type ServiceLog = (level: "notice" | "warn" | "error" | "debug", text: string) => void;

export interface StoreDeps {
  readonly disk: ServiceDisk;
  readonly log: ServiceLog;
  /** A new index is written after the journal has grown by this many bytes. */
  readonly checkpointBytes?: number;
}

interface Waiting {
  readonly record: JournalRecord;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** The maximum number of changes in one write. */
const MAX_BATCH = 256;
const FILES_AT_ONCE = 8;
const CHECKPOINT_BYTES = 16 * 1024 * 1024;
/** Token files are synced in batches of this size, so that journal writes can run in between. */
const SYNCS_AT_ONCE = 32;
const SYNCS_REST: Millis = 40;

/** A change could not be written, and has no effect. */
export class StoreError extends Error {}

export class AccountStore {
  readonly #disk: ServiceDisk;
  readonly #log: ServiceLog;
  readonly #checkpointBytes: number;
  readonly #rows: Map<string, AccountRow>;
  readonly #interned = new Interned();
  /** The length of the valid part of the journal. */
  #length: number;
  /** A failed write may have left bytes after the valid part. */
  #torn = false;
  #indexed: number;
  /** The journal offset in the index. */
  #replayFrom: number;
  readonly #waiting: Waiting[] = [];
  #writing: Promise<void> | null = null;
  /** Tokens whose file is not written yet; null if the file must be removed. */
  readonly #unwritten = new Map<string, string | null>();
  /** Accounts whose failed write has been logged. */
  readonly #unwritable = new Set<string>();
  #filing: Promise<boolean> | null = null;
  /** Accounts whose files may still be lost in a crash. */
  #unsynced = new Set<string>();
  #checkpointing: Promise<void> | null = null;
  #closing = false;

  private constructor(deps: StoreDeps, rows: Map<string, AccountRow>, length: number) {
    this.#disk = deps.disk;
    this.#log = deps.log;
    this.#checkpointBytes = deps.checkpointBytes ?? CHECKPOINT_BYTES;
    this.#rows = rows;
    this.#length = length;
    this.#indexed = length;
    this.#replayFrom = length;
  }

  /** Reads the store, and repairs what a crash left. */
  static async open(deps: StoreDeps): Promise<AccountStore> {
    const { disk, log } = deps;
    const index = decodeIndex(await disk.readIndex());
    if (index === "damaged") log("warn", "The index of the store is damaged; reading the journal");
    const known = index === null || index === "damaged" ? EMPTY_INDEX() : index;
    const { rows } = known;
    const size = await disk.journalLength();
    // The operator may remove a long journal, because the index has all of its state.
    const isNew = size < known.offset;
    const offset = isNew ? size : known.offset;
    const tail = await disk.readJournal(offset);
    const { records, length, damagedAt } = decodeJournal(tail);
    if (damagedAt !== null) {
      throw new StoreError(
        `the journal is damaged at byte ${offset + damagedAt}, before valid records: restore a backup`,
      );
    }
    const store = new AccountStore(deps, rows, offset);
    if (length < tail.length) {
      log(
        "warn",
        `Dropped an incomplete last record of the journal (${tail.length - length} bytes)`,
      );
      await disk.truncateJournal(offset + length);
    }
    store.#length = offset + length;
    for (const record of records) store.#apply(record);
    if (isNew) {
      log("warn", "The journal is shorter than it was; going on from the index");
      await store.checkpoint();
    }
    return store;
  }

  get size(): number {
    return this.#rows.size;
  }

  row(account: string): AccountRow | null {
    return this.#rows.get(account) ?? null;
  }

  /** All rows as of now; changes during the walk may or may not be seen. */
  rows(): IterableIterator<AccountRow> {
    return this.#rows.values();
  }

  /** The token of an account; null without one. */
  async jwt(account: string): Promise<string | null> {
    const recent = this.#unwritten.get(account);
    return recent === undefined ? this.#disk.readAccount(account) : recent;
  }

  /** Accounts that have a file but no row, because the file was copied into the store. */
  async untracked(): Promise<readonly string[]> {
    return (await this.#disk.listAccounts()).filter((account) => !this.#rows.has(account));
  }

  /**
   * Resolves when the change is on the disk; rejects with a `StoreError` if it cannot be written.
   */
  commit(record: JournalRecord): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ record, resolve, reject });
      this.#writing ??= this.#write();
    });
  }

  /** Resolves once the token files reflect all earlier commits, or writing them has failed. */
  async filed(): Promise<void> {
    await this.#settleFiles();
  }

  /** Brings the token files and the index up to date with the journal. */
  async checkpoint(): Promise<void> {
    this.#checkpointing ??= this.#checkpoint().finally(() => {
      this.#checkpointing = null;
    });
    await this.#checkpointing;
  }

  async close(): Promise<void> {
    this.#closing = true;
    await this.#writing;
    await this.#checkpointing;
    if (this.#indexed !== this.#length || this.#unwritten.size > 0) await this.#tryCheckpoint();
    await this.#disk.close();
  }

  async #write(): Promise<void> {
    // Changes from this turn of the event loop join the first write.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, MAX_BATCH);
      const fault = await this.#append(batch.map(({ record }) => record));
      for (const { record, resolve, reject } of batch) {
        if (fault !== null) reject(fault);
        else {
          this.#apply(record);
          resolve();
        }
      }
      this.#checkpointIfLong();
    }
    // Reset this in the same turn as the last queue check, so that the next change starts a new
    // run.
    this.#writing = null;
  }

  #checkpointIfLong(): void {
    if (this.#checkpointing !== null || this.#length - this.#indexed < this.#checkpointBytes)
      return;
    void this.#tryCheckpoint();
  }

  /** A missing index loses nothing. The next start only reads more of the journal. */
  async #tryCheckpoint(): Promise<void> {
    try {
      await this.checkpoint();
    } catch (error) {
      this.#log("error", `The index of the store cannot be written: ${messageOf(error)}`);
    }
  }

  async #append(records: readonly JournalRecord[]): Promise<StoreError | null> {
    const bytes = encodeBatch(records);
    try {
      if (this.#torn) await this.#disk.truncateJournal(this.#length);
      this.#torn = true;
      await this.#disk.appendJournal(bytes);
      this.#torn = false;
      this.#length += bytes.length;
      return null;
    } catch (error) {
      this.#log("error", `The journal cannot be written: ${messageOf(error)}`);
      return new StoreError(messageOf(error));
    }
  }

  #apply({ row, jwt }: JournalRecord): void {
    this.#rows.set(row.account, this.#interned.row(row));
    if (row.state === "deleted") this.#unwritten.set(row.account, null);
    else if (jwt !== undefined) this.#unwritten.set(row.account, jwt);
    else return;
    void this.#settleFiles();
  }

  /** Resolves with whether all files are written; the next change tries again. */
  #settleFiles(): Promise<boolean> {
    this.#filing ??= this.#writeFiles();
    return this.#filing;
  }

  /** A token whose file cannot be written stays in memory, and does not delay the others. */
  async #writeFiles(): Promise<boolean> {
    await Promise.resolve();
    const failed = new Set<string>();
    const attempt = async (account: string, jwt: string | null): Promise<void> => {
      try {
        await this.#writeFile(account, jwt);
        this.#unwritable.delete(account);
      } catch (error) {
        failed.add(account);
        if (this.#unwritable.has(account)) return;
        this.#unwritable.add(account);
        this.#log("error", `The token of ${account} cannot be written: ${messageOf(error)}`);
      }
    };
    for (;;) {
      const some = [...take(this.#unwritten, FILES_AT_ONCE, ([account]) => !failed.has(account))];
      if (some.length === 0) break;
      await Promise.all(some.map(([account, jwt]) => attempt(account, jwt)));
    }
    this.#filing = null;
    return failed.size === 0;
  }

  async #writeFile(account: string, jwt: string | null): Promise<void> {
    if (jwt === null) await this.#disk.setAsideAccount(account);
    else await this.#disk.writeAccount(account, jwt);
    this.#unsynced.add(account);
    if (this.#unwritten.get(account) === jwt) this.#unwritten.delete(account);
  }

  async #checkpoint(): Promise<void> {
    const length = this.#length;
    // Rows are immutable, so a copy of the list is a snapshot.
    const rows = [...this.#rows.values()];
    // The next start finds a token without a file only by replaying its part of the journal.
    const offset = (await this.#settleFiles()) ? length : this.#replayFrom;
    const unsynced = this.#unsynced;
    this.#unsynced = new Set();
    try {
      const left = [...unsynced];
      while (left.length > 0) {
        await this.#disk.syncAccounts(left.splice(-SYNCS_AT_ONCE));
        if (left.length > 0 && !this.#closing) {
          await new Promise((resolve) => setTimeout(resolve, SYNCS_REST));
        }
      }
      await this.#disk.writeIndex(encodeIndex(rows, offset));
    } catch (error) {
      for (const account of unsynced) this.#unsynced.add(account);
      throw error;
    }
    this.#indexed = length;
    this.#replayFrom = offset;
  }
}

const EMPTY_INDEX = (): { rows: Map<string, AccountRow>; offset: number } => ({
  rows: new Map(),
  offset: 0,
});

function* take<T>(items: Iterable<T>, count: number, wanted: (item: T) => boolean): Generator<T> {
  let left = count;
  for (const item of items) {
    if (!wanted(item)) continue;
    if (left-- <= 0) return;
    yield item;
  }
}
