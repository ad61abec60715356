/** A consumer's stored state: a snapshot and the changes since, as the records of a log. */
import { putBytes } from "../../core/index.ts";
import { type Completion, Log, RecordView, StorageError } from "../../storage/index.ts";
import type { ConsumerChange } from "./consumer-changes.ts";
import type { ConsumerStore } from "./message-store.ts";
import { StoredAsset, type Place, type StoreContext, VITAL_NOTES } from "./stored-asset.ts";

/** The first byte of a record. */
const CHANGE = 0;
const SNAPSHOT = 1;
const SEGMENT_BYTES = 1024 * 1024;
const START_NOTE = "start-ahead";

export class ConsumerJournal extends StoredAsset implements ConsumerStore {
  readonly isPersistent = true;
  journalBytes = 0;
  hasGap = false;
  isConfigSynced = true;
  protected readonly log: Log;

  constructor(context: StoreContext, place: Place) {
    super(context, place);
    const { host, syncInterval } = context;
    const { disk, folder, cipher, label } = place;
    // With a spread, V8 would give the options of each journal a hidden class of their own.
    this.log = new Log({
      disk,
      folder,
      cipher,
      label,
      host,
      syncInterval,
      takesSync: this.#syncInBackground.bind(this),
      segmentBytes: SEGMENT_BYTES,
      vitalNotes: VITAL_NOTES,
    });
  }

  get firstSeq(): number {
    return this.log.firstSeq;
  }

  get lastSeq(): number {
    return this.log.lastSeq;
  }

  get startAhead(): number | null {
    const note = this.log.getNote(START_NOTE);
    return note === null ? null : Number(note);
  }

  set startAhead(start: number | null) {
    this.log.setNote(START_NOTE, start === null ? null : String(start));
  }

  getNote(key: string): string | null {
    return this.log.getNote(key);
  }

  setNote(key: string, value: string): void {
    this.log.setNote(key, value);
  }

  read(): Uint8Array[] {
    const record = new RecordView();
    const { index } = this.log;
    let entries: Uint8Array[] = [];
    let snapshotSeq = 0;
    for (let seq = index.next(0); seq !== 0; seq = index.next(seq + 1)) {
      if (!this.log.read(seq, record)) {
        if (index.seek(seq)) throw new StorageError("io", "its state cannot be read");
        continue;
      }
      if (record.bytes[record.start] === SNAPSHOT) [entries, snapshotSeq] = [[], seq];
      entries.push(record.bytes.subarray(record.start + 1, record.end));
    }
    const end = index.previous(this.lastSeq) || Infinity;
    this.hasGap =
      snapshotSeq === 0 || this.log.lost.seqs.some((seq) => seq > snapshotSeq && seq < end);
    this.journalBytes = entries.reduce((sum, entry) => sum + entry.length, 0);
    return entries;
  }

  append(bytes: Uint8Array, start: number, end: number): void {
    this.#add(CHANGE, bytes, start, end);
  }

  replace(snapshot: Uint8Array): void {
    this.journalBytes = 0;
    this.log.removeBelow(this.#add(SNAPSHOT, snapshot, 0, snapshot.length));
  }

  removeBelow(seq: number): void {
    this.log.removeBelow(seq);
  }

  override saveMeta(meta: string, done?: Completion): void {
    this.isConfigSynced &&= meta === this.meta;
    super.saveMeta(meta, done);
  }

  syncConfig(snapshot: Uint8Array, done: Completion): void {
    const { name, meta, lastSeq: journalSeq } = this;
    const { folder } = this.place;
    const change = { folder, name, meta, journalSeq, snapshot, startAhead: this.startAhead ?? 0 };
    const synced: Completion = (error) => {
      this.isConfigSynced ||= error === null && meta === this.meta;
      done(error);
    };
    const { consumerChanges, syncInterval } = this.context;
    if (consumerChanges === null || (syncInterval === "always" && !consumerChanges.has(folder)))
      this.sync(synced);
    else consumerChanges.save(change, this, synced);
  }

  get hasLoggedConfig(): boolean {
    return this.context.consumerChanges?.has(this.place.folder) === true;
  }

  /** Whether these files continue beyond a change, with another configuration. */
  supersedes({ meta, journalSeq }: ConsumerChange): boolean {
    const isIntact = this.meta !== "" && this.log.lost.count === 0;
    return isIntact && this.meta !== meta && this.log.index.previous(this.lastSeq) > journalSeq;
  }

  /** Restores the parts of a change that did not reach this consumer's files. */
  redo({ name, meta, journalSeq, snapshot, startAhead }: ConsumerChange): void {
    this.initialize(name, meta);
    this.startAhead ??= startAhead;
    if (this.log.index.previous(this.lastSeq) >= journalSeq) return;
    // After another crash, the snapshot must not replace later records.
    this.log.skipTo(journalSeq - 1);
    this.startAhead = startAhead;
    this.replace(snapshot);
  }

  override close(done: Completion): void {
    super.close((error) => {
      if (error === null) this.context.consumerChanges?.forget(this.place.folder);
      done(error);
    });
  }

  protected override abandon(done: () => void): void {
    this.context.consumerChanges?.detach(this.place.folder);
    super.abandon(done);
  }

  /** The log itself retries after a failure. */
  #syncInBackground(): boolean {
    if (!this.context.syncsFirst || this.failure !== null) return false;
    this.context.backgroundSyncs.add(this);
    return true;
  }

  #add(kind: number, bytes: Uint8Array, start: number, end: number): number {
    const at = this.log.begin(1 + end - start);
    this.log.buffer.bytes[at] = kind;
    putBytes(this.log.buffer.bytes, at + 1, bytes, start, end);
    this.journalBytes += end - start;
    return this.log.end();
  }
}

/** The store of a consumer whose state ends with the process. */
export function volatileConsumer(context: StoreContext, initialMeta: string): ConsumerStore {
  const notes = new Map<string, string>();
  let meta = initialMeta;
  const succeed = (done: Completion): void => context.host.defer(() => done(null));
  return {
    isPersistent: false,
    failure: null,
    journalBytes: 0,
    hasGap: false,
    isConfigSynced: true,
    hasLoggedConfig: false,
    startAhead: null,
    syncConfig: (_snapshot, done) => succeed(done),
    firstSeq: 0,
    lastSeq: 0,
    getNote: (key) => notes.get(key) || null,
    setNote: (key, value) => void notes.set(key, value),
    get meta() {
      return meta;
    },
    saveMeta(text, done) {
      meta = text;
      if (done !== undefined) succeed(done);
    },
    whenCommitted: succeed,
    sync: succeed,
    read: () => [],
    append() {},
    replace() {},
    flush() {},
    retire: (idle) => idle?.(),
    destroy() {},
  };
}
