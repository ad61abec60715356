/**
 * Reclaims the space of removed records in the background. It deletes segments without live
 * records, and rewrites and merges those that are mostly garbage.
 *
 * A file is deleted or replaced only after the rest of the log is synced. Otherwise a power failure
 * could lose both a record and the newer one that replaced it.
 *
 * A rewrite needs free space. When little is left, segments with less garbage are rewritten too,
 * and writers should wait for that, so that a log does not fill the disk with its own garbage.
 */
import { putBytes } from "../../core/index.ts";
import { ByteReader, MalformedError, NO_BYTES } from "../bytes.ts";
import { type Completion, onDiskFailure, StorageError } from "../disk.ts";
import { Encoder } from "../encoder.ts";
import * as frame from "../frame.ts";
import type { LogState } from "../log-state.ts";
import { eachRange, type Range, Removals } from "../removals.ts";
import { Scanner, type ScannedFrame } from "../read/segment-scan.ts";
import { MARK_FILE, OWNER_COLUMN, type Segment } from "../segment.ts";
import { runSteps, type Steps } from "../steps.ts";
import type { UnwrittenRemovals } from "./unwritten-removals.ts";
import type { WriteQueue } from "../write-queue.ts";

export const REWRITE_FILE = "rewrite.tmp";
/** A segment is rewritten when it has this much garbage per live byte. */
const MAX_GARBAGE = 1;
const MAX_GARBAGE_WHEN_URGENT = 1 / 4;
/**
 * If `size` fails, an unwritten segment is assumed to have a file until this many files await deletion.
 * A partly written file is likely only at the start of a failure.
 */
const MAX_DOUBTFUL_FILES = 64;

/** What the compactor needs from its log. */
export interface Compacted {
  readonly unwritten: UnwrittenRemovals;
  /** Makes the removals durable that allow a deletion or a rewrite. */
  sync(done: Completion): void;
  /** Queues the removals that wait for another log. */
  recordDeferred(done: Completion): void;
  /** Queues a REMOVE frame. */
  recordRemoval(from: number, to: number): void;
  /** Reports and removes a record that is damaged. */
  lose(seq: number, segment: Segment): void;
}

export class Compactor {
  /** Compaction is running on a disk that is nearly full. */
  isUrgent = false;
  isRunning = false;
  readonly #state: LogState;
  readonly #queue: WriteQueue;
  readonly #log: Compacted;
  /** Files that have left the index and are still to be deleted, in this order. */
  readonly #obsolete: string[] = [];
  #waiters: (() => void)[] | null = null;
  /** Those of them that a `Retention` may take instead. */
  readonly #offered = new Map<string, Segment>();
  /** The sequences in each obsolete file that a failing queue has dropped, by path. */
  readonly #undeleted = new Map<string, Range>();
  #whenStopped: (() => void) | null = null;
  #lastError = "";

  constructor(state: LogState, queue: WriteQueue, log: Compacted) {
    this.#state = state;
    this.#queue = queue;
    this.#log = log;
  }

  /** Works until there is nothing to reclaim. After an error, the next call tries again. */
  start(): void {
    if (this.#whenStopped !== null) return;
    this.#measureRoom();
    if (this.isRunning) return;
    this.isRunning = true;
    runSteps(this.#state.host, this.#run(), (error) => {
      this.isRunning = false;
      this.#setUrgent(false);
      if (this.#whenStopped !== null) return this.#whenStopped();
      if (error !== null && error.message !== this.#lastError && this.#queue.failure === null) {
        const text = `Storage of ${this.#state.options.label} cannot reclaim space`;
        this.#state.host.log("warn", `${text}: ${error.message}`);
      }
      this.#lastError = error?.message ?? "";
    });
  }

  stop(stopped: () => void): void {
    this.#whenStopped = stopped;
    if (!this.isRunning) stopped();
  }

  /** Calls back when `isUrgent` is cleared. It must be set. */
  whenRelieved(done: () => void): void {
    (this.#waiters ??= []).push(done);
  }

  /** There must be room for the segment that is being filled, and for a rewrite with a margin. */
  #measureRoom(): void {
    const { disk, index, segmentBytes } = this.#state;
    const needed = segmentBytes + 2 * this.#state.maxLiveBytes();
    this.#setUrgent(index.segments.length > 1 && disk.freeBytes() < needed);
  }

  #setUrgent(isUrgent: boolean): void {
    this.isUrgent = isUrgent;
    if (!isUrgent) for (const done of this.#waiters?.splice(0) ?? []) this.#state.host.defer(done);
  }

  *#run(): Steps {
    while (this.#whenStopped === null) {
      const { failure } = this.#queue;
      if (failure === null && this.#state.retention?.isRead === true) return;
      if (failure === null) yield* this.#dropUnused();
      else if (this.#state.options.isQueue === true) yield* this.#dropFromFailingQueue();
      else if (failure.code === "full") yield* this.#dropFromFullDisk();
      const group = this.#obsolete.length > 0 || failure !== null ? [] : this.#findRewrite();
      if (group.length > 0) yield* this.#rewrite(group);
      else if (this.#obsolete.length === 0) return;
      yield* this.#deleteObsolete();
      this.#state.keeper?.maintain();
      this.#measureRoom();
    }
  }

  /** The closed segments that have no live record and no REMOVE frame that an older one needs. */
  #findUnused(mayDrop: (segment: Segment, isOldest: boolean) => boolean = () => true): Segment[] {
    const unused: Segment[] = [];
    let removedUpTo = 0;
    for (const [i, segment] of this.#state.index.segments.slice(0, -1).entries()) {
      const isUnused = segment.live === 0 && segment.lowestRemoved > removedUpTo;
      const mayGo = isUnused && !this.#state.keeps(segment);
      if (mayGo && mayDrop(segment, i === unused.length)) unused.push(segment);
      else if (segment.live < segment.count) removedUpTo = segment.last;
    }
    return unused;
  }

  *#dropUnused(): Steps {
    const unused = this.#findUnused();
    if (unused.length === 0) return;
    yield (done) => this.#log.sync(done);
    this.#drop(unused);
  }

  /** The log cannot be synced, but deleting is the only way to make room. */
  *#dropFromFullDisk(): Steps {
    const { unwritten } = this.#log;
    const { index } = this.#state;
    if (this.#findUnused().length > 0) yield (done) => this.#log.recordDeferred(done);
    if (unwritten.hasChanged) yield* unwritten.save();
    const floor = this.#state.isEmpty ? Infinity : unwritten.savedFloor;
    // This file has the newest notes. The mark can stand in for it only if no older file remains.
    const newest = index.segments.findLast((segment) => segment.written > 0);
    const unused = this.#findUnused((segment, isOldest) => {
      const isReplaced = segment.replacedByWrite <= this.#queue.written;
      return (isReplaced || segment.last <= floor) && (segment !== newest || isOldest);
    });
    if (unused.length === 0) return;
    const isSaved = yield* unwritten.save();
    const dropped = unused.filter((segment) => isSaved || segment.id < (newest?.id ?? 0));
    this.#drop(dropped);
    if (!isSaved && dropped.length > 0) unwritten.giveUp();
  }

  /** Frees the memory of unwritten segments before any disk operation, because those may fail. */
  *#dropFromFailingQueue(): Steps {
    const { segments } = this.#state.index;
    const unused = segments.slice(0, -1).filter((one) => one.live === 0 && !this.#state.keeps(one));
    for (const { lowestRemoved, id } of unused) {
      // Without this segment's REMOVE frames, only a rewrite removes those records for good.
      for (const older of segments) {
        older.isStale ||= older.id < id && older.last >= lowestRemoved && older.live < older.count;
      }
    }
    this.#drop(unused);
    for (const { path, count, base, last } of unused)
      if (count > 0 && base <= last && this.#obsolete.includes(path))
        this.#undeleted.set(path, [base, last]);
    // Their REMOVE frames may have been discarded, and the next sync may precede the deletions.
    if (unused.length > 0)
      for (const range of this.#undeleted.values()) this.#log.recordRemoval(...range);
    const hasChanged = unused.length > 0 || this.#log.unwritten.hasChanged;
    if (!hasChanged || this.#queue.failure?.code !== "full") return;
    const isSaved = yield* this.#log.unwritten.save();
    if (isSaved || unused.length === 0) return;
    // Without any segment, an outdated mark would make recovery count removed records as lost.
    if (segments.every(({ written }) => written === 0))
      this.#obsolete.unshift(this.#state.pathOf(MARK_FILE));
    else this.#log.unwritten.giveUp();
  }

  #drop(unused: readonly Segment[]): void {
    const { segments } = this.#state.index;
    this.#checkRunning();
    for (const segment of unused) {
      segments.splice(segments.indexOf(segment), 1);
      const hasFile = this.#discardFile(segment);
      if (hasFile && this.#queue.failure === null) this.#offered.set(segment.path, segment);
      else this.#state.retention?.destroyed(segment.last);
    }
  }

  /**
   * Lists the segment's file for deletion if it may exist, and returns whether it did.
   * On a failed disk no deletion succeeds, so listing every segment would grow the list without limit.
   */
  #discardFile(segment: Segment): boolean {
    const isBeingWritten = this.#queue.forget(segment);
    const hasFile = isBeingWritten || segment.written > 0 || this.#mayExist(segment.path);
    if (hasFile) this.#obsolete.push(segment.path);
    return hasFile;
  }

  #mayExist(path: string): boolean {
    try {
      return this.#state.disk.size(path) >= 0;
    } catch (error) {
      return onDiskFailure(error, this.#obsolete.length < MAX_DOUBTFUL_FILES);
    }
  }

  /** Each deletion is synced, because the next file may hold the removals of this one's records. */
  *#deleteObsolete(): Steps {
    const { disk, options, retention } = this.#state;
    while (this.#obsolete.length > 0) {
      this.#checkRunning();
      const path = this.#obsolete[0] as string;
      const offered = this.#offered.get(path);
      this.#offered.delete(path);
      const folder = (offered && retention?.take(offered)) ?? null;
      if (folder !== null) yield (done) => disk.syncFolder(folder, done);
      else {
        if (offered !== undefined) retention?.destroyed(offered.last);
        yield (done) => disk.remove(path, done);
      }
      yield (done) => disk.syncFolder(options.folder, done);
      this.#obsolete.shift();
      this.#undeleted.delete(path);
    }
  }

  /** The first segment that is worth rewriting, with the neighbours that can be merged into it. */
  #findRewrite(): Segment[] {
    const sealed = this.#state.index.segments.slice(0, -1);
    const room = this.isUrgent ? this.#state.disk.freeBytes() : Infinity;
    const limit = Math.min(this.#state.maxLiveBytes(), room / 2);
    const ratio = this.isUrgent ? MAX_GARBAGE_WHEN_URGENT : MAX_GARBAGE;
    const isHeld = (segment: Segment): boolean => this.#state.retention?.holds(segment) === true;
    const isWasteful = (segment: Segment): boolean => {
      if (this.#state.keeps(segment)) return false;
      if (!segment.isStale && isHeld(segment)) return false;
      // The head of a queue or of a log with limits will be deleted whole, without copying.
      const isHead = segment === sealed[0] && segment.firstLive === segment.count - segment.live;
      return segment.isStale || (segment.garbageBytes > ratio * segment.liveBytes && !isHead);
    };
    let from = sealed.findIndex(
      (one) => isWasteful(one) && Math.min(one.liveBytes, one.size) < room,
    );
    if (from < 0) return [];
    let to = from;
    let bytes = (sealed[from] as Segment).liveBytes;
    const joins = (segment: Segment | undefined): boolean => {
      if (segment === undefined || bytes + segment.liveBytes > limit) return false;
      if (this.#state.keeps(segment)) return false;
      if ((segment.liveBytes > limit / 8 || isHeld(segment)) && !isWasteful(segment)) return false;
      bytes += segment.liveBytes;
      return true;
    };
    while (joins(sealed[from - 1])) from--;
    while (joins(sealed[to + 1])) to++;
    return sealed.slice(from, to + 1);
  }

  /** The new file takes the name of the first source. Recovery ignores sources that remain. */
  *#rewrite(sources: readonly Segment[]): Steps {
    const state = this.#state;
    const { disk } = state;
    const temporary = state.pathOf(REWRITE_FILE);
    const wasStale = sources.filter((source) => source.isStale);
    const copy = new Copy(state, sources);
    for (const source of sources) source.isRewriting = true;
    for (const source of wasStale) source.isStale = false;
    try {
      yield (done) => this.#log.sync(done);
      yield (done) => disk.remove(temporary, done);
      yield* copy.writeTo(temporary, () => this.#checkRunning());
      yield (done) => disk.sync(temporary, done);
      yield (done) => this.#log.sync(done);
      this.#checkRunning();
      // Records that were hidden or kept during the copy may be missing from it.
      if (sources.some((source) => state.keeps(source))) {
        for (const source of wasStale) source.isStale = true;
        return yield (done) => disk.remove(temporary, done);
      }
      copy.eachMissing((seq, source) => this.#log.lose(seq, source));
      copy.catchUp();
      disk.rename(temporary, copy.target.path);
    } catch (error) {
      for (const source of wasStale) source.isStale = true;
      yield (done) => disk.remove(temporary, done);
      throw error;
    } finally {
      for (const source of sources) source.isRewriting = false;
    }
    copy.replaceSources();
    state.retention?.destroyed((sources.at(-1) as Segment).last);
    yield (done) => disk.syncFolder(state.options.folder, done);
    for (const source of sources.slice(1)) this.#discardFile(source);
  }

  #checkRunning(): void {
    if (this.#whenStopped !== null) throw new StorageError("closed", "the store is closed");
  }
}

/** Copies the live records of adjacent segments into a new one. */
class Copy {
  readonly target: Segment;
  readonly #state: LogState;
  readonly #sources: readonly Segment[];
  readonly #encoder: Encoder;
  readonly #removals = new Removals();
  /** The last sequence of the segments before the sources. */
  readonly #olderUpTo: number;

  constructor(state: LogState, sources: readonly Segment[]) {
    const { segments } = state.index;
    const first = sources[0] as Segment;
    this.#state = state;
    this.#sources = sources;
    this.#olderUpTo = segments[segments.indexOf(first) - 1]?.last ?? 0;
    this.target = state.newSegment(first.name);
    this.#encoder = new Encoder(this.target, { ...state.codec }, !state.disk.isVolatile);
  }

  /** Writes the new file. `check` runs before each write, and throws to end the copy. */
  *writeTo(path: string, check: () => void): Steps {
    const encoder = this.#encoder;
    const scanner = new Scanner(this.#state.disk, this.#state.codec, false);
    const visitor = { frame: (current: ScannedFrame) => this.#copy(current), damage: () => {} };
    encoder.writeSignature();
    encoder.control(frame.LAST, this.#olderUpTo, NO_BYTES);
    const notes = this.#state.disk.isVolatile ? [] : this.#state.notes;
    for (const [key, value] of notes) encoder.note(this.#olderUpTo, key, value);
    const write = (): Steps => this.#write(path, check);
    for (const source of this.#sources) yield* scanner.scan(source, visitor, write);
    const { last } = this.#sources.at(-1) as Segment;
    this.target.lowestRemoved = this.#removals.lowest;
    if (this.#removals.lowest === Infinity) encoder.control(frame.LAST, last, NO_BYTES);
    else encoder.control(frame.REMOVE, last, this.#removals.take(0));
    // A start recognises a rewritten file by its size.
    const { keeper } = this.#state;
    const isKnown = (): boolean =>
      keeper !== undefined &&
      (keeper.describes(this.target) || this.target.size === this.#sources[0]?.size);
    while (isKnown()) encoder.control(frame.LAST, last, NO_BYTES);
    yield* write();
  }

  *#write(path: string, check: () => void): Steps {
    const { out } = this.#encoder;
    check();
    yield (done) =>
      this.#state.disk.write(path, this.target.size - out.length, out.written(), done);
    out.length = 0;
  }

  /** Visits the live records that the scan did not find. */
  eachMissing(visit: (seq: number, source: Segment) => void): void {
    let row = 0;
    for (const source of this.#sources) {
      for (let from = source.firstLive; from < source.count; from++) {
        if (!source.isLive(from)) continue;
        const seq = source.seqOf(from);
        while (row < this.target.count && this.target.seqOf(row) < seq) row++;
        if (row === this.target.count || this.target.seqOf(row) !== seq) visit(seq, source);
      }
    }
  }

  /** Applies the changes that were made during the copy. */
  catchUp(): void {
    const { index } = this.#state;
    const { target } = this;
    target.resize(target.count);
    for (let row = 0; row < target.count; row++) {
      if (!index.seek(target.seqOf(row))) target.remove(row);
      else {
        for (let column = OWNER_COLUMN; column < target.stride; column++) {
          target.table[row * target.stride + column] = index.table[index.at + column] as number;
        }
      }
    }
  }

  replaceSources(): void {
    const { index } = this.#state;
    const { target } = this;
    target.written = target.size;
    target.isStale = this.#sources.some((source) => source.isStale);
    target.replacedByWrite = Math.max(...this.#sources.map((source) => source.replacedByWrite));
    const position = index.segments.indexOf(this.#sources[0] as Segment);
    index.segments.splice(position, this.#sources.length, target);
  }

  #copy({ kind, seq, bytes, start, end }: ScannedFrame): void {
    if (kind === frame.REMOVE) return this.#keepRemovals(new ByteReader(bytes, start, end));
    if (kind !== frame.RECORD && kind !== frame.MEMBER) return;
    if (seq <= Math.max(this.target.last, this.#olderUpTo) || !this.#state.index.has(seq)) return;
    const at = this.#encoder.begin(frame.RECORD, seq, end - start);
    putBytes(this.#encoder.target.bytes, at, bytes, start, end);
    this.target.add(seq, this.target.size, end - start);
    this.#encoder.end();
  }

  /** Keeps the removals of records that are still in older files. */
  #keepRemovals(body: ByteReader): void {
    const keep = (seq: number): void => this.#removals.add(seq, seq);
    try {
      body.varint();
      eachRange(body, (from, to) => {
        if (from > this.#olderUpTo) return;
        this.#state.index.eachRemoved(from, Math.min(to, this.#olderUpTo), keep);
      });
    } catch (error) {
      // Recovery has already reported a malformed frame.
      if (!(error instanceof MalformedError)) throw error;
    }
  }
}
