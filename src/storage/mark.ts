/**
 * The `mark` file, which holds what a log must not lose with a segment. `docs/internals/formats.md` has the
 * layout. A log also opens without it.
 *
 * - The last written sequence, so that the sequences of a lost tail are not assigned again.
 * - The first sequence and the end of the log, to count the records of an unreadable start or end.
 * - A copy of the vital notes, because one sector may hold all their other copies.
 * - How far the log is known to be synced, so that a start need not ask the device about that part.
 * - On a full disk, the removals and notes that no segment has room for. The file is padded, and
 *   overwriting it needs no free space.
 */
import { utf8Bytes } from "../core/index.ts";
import { ByteReader, ByteWriter, NO_BYTES, textOf, viewOf } from "./bytes.ts";
import { xxh32 } from "./checksum.ts";
import { type Completion, onDiskFailure, onHintFailure, startOrFail } from "./disk.ts";
import { type LogOptions, LogState } from "./log-state.ts";
import type { SyncedEnd } from "./losses/dropped-writes.ts";
import { SECTOR_BYTES } from "./read/sectors.ts";
import { eachRange, type Range } from "./removals.ts";
import { MARK_FILE } from "./segment.ts";
import { readFile, type Steps } from "./steps.ts";

const VERSION = 1;
const SEQ_BYTES = 12;
/** The end of the `Extent` and its checksum. Most writes change nothing beyond it. */
const EXTENT_END = 32;
/** The checksum and length of the backup, its version and its encryption flag end here. */
const HEADER_BYTES = 42;
/** The `SyncedEnd` and its checksum, which end the file. */
const TRAILER_BYTES = 16;
const MIN_PADDING = 1024;
/**
 * The mark of a busy or empty queue may be this many records behind, because a queue may assign its
 * sequences again. Each write of a second file costs a card another block in the journal.
 */
const MAX_QUEUE_LAG = 128;

export interface Backup {
  /** Sequences up to this one were used, and are not lost if no segment has them. */
  readonly usedSeq: number;
  readonly notes: ReadonlyMap<string, string>;
  readonly removed: readonly Range[];
}

/** The first live sequence, and the last written segment with its size. */
type Extent = readonly [firstSeq: number, segmentId: number, size: number];

const NO_BACKUP: Backup = { usedSeq: 0, notes: new Map(), removed: [] };

const NO_SYNCED_END: SyncedEnd = [0, 0, 0];

const ignore = (): void => {};

export class Mark {
  /** What the file holds. A part that is missing or damaged is empty. */
  seq = 0;
  extent: Extent = [0, 0, 0];
  backup = NO_BACKUP;
  syncedEnd = NO_SYNCED_END;
  isWriting = false;
  /** A new stream gets no mark before its first sync has ended, so that a mark proves its creation. */
  isDeferred = false;
  readonly isUnreadable: boolean = false;
  /** The file was empty at the start, which says that the log may lack some of its removals. */
  readonly isCleared: boolean = false;
  readonly #state: LogState;
  readonly #waiters: (() => void)[] = [];
  #size = 0;
  #backupEnd = 0;
  #isEncrypted = false;
  #isBackupSynced = true;

  constructor(state: LogState) {
    this.#state = state;
    try {
      const bytes = readFile(state.disk, state.pathOf(MARK_FILE));
      this.isCleared = bytes?.length === 0;
      this.#load(bytes ?? NO_BYTES);
    } catch (error) {
      this.isUnreadable = onHintFailure(error, true);
    }
  }

  #load(bytes: Uint8Array): void {
    const view = viewOf(bytes);
    this.#size = bytes.length;
    if (bytes.length < SEQ_BYTES || view.getInt32(8, true) !== xxh32(view, 0, 8, 0)) return;
    const seq = view.getFloat64(0, true);
    if (!Number.isSafeInteger(seq) || seq < 0) return;
    this.seq = seq;
    if (bytes.length < HEADER_BYTES || bytes[40] !== VERSION) return;
    const at = bytes.length - TRAILER_BYTES;
    if (view.getInt32(at + 12, true) === xxh32(view, at, at + 12, VERSION)) {
      const word = (offset: number): number => view.getUint32(at + offset, true);
      this.syncedEnd = [word(0), word(4), word(8)];
    }
    if (view.getInt32(28, true) === xxh32(view, 0, 28, 0)) {
      this.extent = [view.getFloat64(12, true), view.getUint32(20, true), view.getUint32(24, true)];
    }
    const end = HEADER_BYTES + view.getUint32(36, true);
    if (end > bytes.length || view.getInt32(32, true) !== xxh32(view, 36, end, 0)) return;
    this.#backupEnd = end;
    const stored = bytes.subarray(HEADER_BYTES, end);
    this.#isEncrypted = bytes[41] === 1;
    const body = this.#isEncrypted ? this.#state.codec.cipher?.open(MARK_FILE, stored) : stored;
    if (body) this.backup = decodeBackup(new ByteReader(body));
  }

  /**
   * Starts writing the sequence and the vital notes if they have changed. Errors are ignored.
   * Without `isExact`, a queue's sequence may stay up to `MAX_QUEUE_LAG` records behind.
   */
  update(seq: number, isExact: boolean, done = ignore, usualLag = 0): void {
    const { disk, notes, options, codec } = this.#state;
    if (disk.isVolatile || this.isWriting || this.isDeferred) return done();
    const vital = options.vitalNotes ?? [];
    const isCurrent =
      this.backup !== NO_BACKUP &&
      this.#isEncrypted === (codec.cipher !== null) &&
      vital.every((key) => notes.get(key) === this.backup.notes.get(key));
    const lag = options.isQueue === true && !isExact ? MAX_QUEUE_LAG : usualLag;
    if (isCurrent && this.#isWithin(lag, seq)) return done();
    // No segment may have the notes of the last `save` yet.
    const isKept = (key: string): boolean => vital.includes(key) || this.backup.notes.has(key);
    const kept = (): Backup["notes"] => new Map([...notes].filter(([key]) => isKept(key)));
    this.#write(seq, isCurrent ? this.backup : { ...this.backup, notes: kept() }, done);
  }

  /** Makes the sequence exact, so that the next start can count the records of a lost end. */
  *catchUp(seq: number): Steps {
    while (this.isWriting) yield (done) => this.afterWrite(() => done(null));
    if (seq > this.seq) yield (done) => this.update(seq, true, () => done(null));
  }

  /** Notes how far the log is synced. This needs no sync, and errors are ignored: without it, a start only reads more. */
  noteSynced(end: SyncedEnd, done = ignore): void {
    const { disk } = this.#state;
    const at = this.#size - TRAILER_BYTES;
    const isKnown = end.every((value, i) => value === this.syncedEnd[i]);
    if (isKnown || this.isWriting || this.backup === NO_BACKUP || at < this.#backupEnd)
      return done();
    const bytes = new Uint8Array(TRAILER_BYTES);
    putTrailer(bytes, (this.syncedEnd = end));
    this.#start((ended) => disk.write(this.#state.pathOf(MARK_FILE), at, bytes, ended), done);
  }

  /** Calls `then` if the disk takes a write of the mark. No other write may be in flight. */
  ifWritable(seq: number, then: () => void): void {
    this.#write(seq, this.backup, (error) => {
      if (error === null) this.#state.host.after(0, then);
    });
  }

  /**
   * Empties the file, because segments are deleted although no file has room for their removals.
   * A mark that holds removals stays.
   */
  clear(): void {
    const { disk } = this.#state;
    const path = this.#state.pathOf(MARK_FILE);
    if (this.backup.usedSeq > 0 || this.isWriting) return;
    try {
      if (disk.size(path) > 0) disk.truncate(path, 0);
    } catch (error) {
      return onDiskFailure(error, undefined);
    }
    this.backup = NO_BACKUP;
  }

  /** Calls back after the write in flight. Another write may have begun by then. */
  afterWrite(then: () => void): void {
    this.#waiters.push(then);
  }

  /**
   * Like `update`, and syncs the file if its notes have changed. The sequence is not worth that.
   * With `mayLag`, the sequence waits for the next `update`, which saves a block in the journal.
   */
  sync(seq: number, mayLag: boolean): void {
    const syncBackup = (): void => {
      if (this.#isBackupSynced) return;
      this.#isBackupSynced = true;
      startOrFail((done) => this.#state.disk.sync(this.#state.pathOf(MARK_FILE), done), ignore);
    };
    this.update(seq, false, syncBackup, mayLag ? Infinity : 0);
  }

  /**
   * Durably saves all notes, and as many of the removals as fit into the file. The records up to
   * `seq` must be synced, and no write of the mark may be in flight.
   */
  *save(seq: number, removed: readonly Range[]): Steps {
    const { disk, notes } = this.#state;
    const usedSeq = removed.reduce((highest, [, to]) => Math.max(highest, to), seq);
    const backup = { usedSeq, notes: new Map(notes), removed: [...removed] };
    const room = Math.max(this.#size, SECTOR_BYTES) - HEADER_BYTES;
    while (backup.removed.length > 0 && this.#encode(backup).length > room) {
      backup.removed.length = Math.floor(0.9 * backup.removed.length);
    }
    yield (done) => this.#write(seq, backup, done, 0);
    yield (done) => disk.sync(this.#state.pathOf(MARK_FILE), done);
  }

  #write(newest: number, backup: Backup, done: Completion, padding = MIN_PADDING): void {
    const state = this.#state;
    const seq = Math.max(newest, this.seq);
    const bytes =
      backup === this.backup ? new Uint8Array(EXTENT_END) : this.#layOut(backup, padding);
    const view = viewOf(bytes);
    view.setFloat64(0, seq, true);
    view.setInt32(8, xxh32(view, 0, 8, 0), true);
    const extent = this.#presentExtent();
    view.setFloat64(12, extent[0], true);
    view.setUint32(20, extent[1], true);
    view.setUint32(24, extent[2], true);
    view.setInt32(28, xxh32(view, 0, 28, 0), true);
    const write = (ended: Completion): void =>
      state.disk.write(state.pathOf(MARK_FILE), 0, bytes, ended);
    this.#start(write, (error) => {
      if (error !== null) return done(error);
      this.seq = seq;
      this.extent = extent;
      this.#isBackupSynced &&= backup === this.backup;
      this.backup = backup;
      this.#isEncrypted = state.codec.cipher !== null;
      this.#size = Math.max(this.#size, bytes.length);
      done(null);
    });
  }

  #start(write: (ended: Completion) => void, done: Completion): void {
    this.isWriting = true;
    startOrFail(write, (error) => {
      this.isWriting = false;
      for (const waiter of this.#waiters.splice(0)) this.#state.host.after(0, waiter);
      done(error);
    });
  }

  #isWithin(lag: number, seq: number): boolean {
    const [firstSeq, id, size] = this.#presentExtent();
    const [markedFirst, markedId, markedSize] = this.extent;
    if (id !== markedId || (lag === 0 && size !== markedSize)) return false;
    return seq <= this.seq + lag && Math.abs(firstSeq - markedFirst) <= lag;
  }

  #presentExtent(): Extent {
    const last = this.#state.index.segments.findLast(({ written }) => written > 0);
    return [this.#state.firstSeq, last?.id ?? 0, last?.written ?? 0];
  }

  /** The whole file, without the sequence and the extent. */
  #layOut(backup: Backup, padding: number): Uint8Array {
    const body = this.#encode(backup);
    const end = (this.#backupEnd = HEADER_BYTES + body.length);
    const size = Math.ceil((end + padding) / SECTOR_BYTES) * SECTOR_BYTES;
    const bytes = new Uint8Array(Math.max(size, this.#size));
    const view = viewOf(bytes);
    view.setUint32(36, body.length, true);
    bytes.set([VERSION, this.#state.codec.cipher === null ? 0 : 1], 40);
    bytes.set(body, HEADER_BYTES);
    view.setInt32(32, xxh32(view, 36, end, 0), true);
    if (end + TRAILER_BYTES <= bytes.length && this.syncedEnd !== NO_SYNCED_END)
      putTrailer(bytes, this.syncedEnd);
    return bytes;
  }

  #encode({ usedSeq, notes, removed }: Backup): Uint8Array {
    const out = new ByteWriter().varint(usedSeq).varint(notes.size);
    for (const text of [...notes].flat()) {
      const bytes = utf8Bytes(text);
      out.varint(bytes.length).put(bytes);
    }
    for (const [from, to] of removed) out.varint(from).varint(to - from);
    return this.#state.codec.cipher?.seal(MARK_FILE, out.written()) ?? out.written();
  }
}

/** The vital notes of a log that may not open, as far as its mark has them. */
export const notesInMark = (options: LogOptions): Backup["notes"] =>
  new Mark(new LogState(options)).backup.notes;

function putTrailer(bytes: Uint8Array, end: SyncedEnd): void {
  const [view, at] = [viewOf(bytes), bytes.length - TRAILER_BYTES];
  for (const [i, value] of end.entries()) view.setUint32(at + 4 * i, value, true);
  view.setInt32(at + 12, xxh32(view, at, at + 12, VERSION), true);
}

function decodeBackup(body: ByteReader): Backup {
  const text = (): string => textOf(body.take(body.varint()));
  const usedSeq = body.varint();
  const notes = new Map(Array.from({ length: body.varint() }, () => [text(), text()]));
  const removed: Range[] = [];
  eachRange(body, (from, to) => removed.push([from, to]));
  return { usedSeq, notes, removed };
}
