/**
 * Keeps the index of a large log on the disk, so that neither memory nor a start grows with the log.
 * Each closed segment gets a table file. A checkpoint follows whenever a start would have much to
 * replay. Both are caches of the segments: if they cannot be written or read, nothing is lost.
 */
import type { Millis } from "../../core/index.ts";
import { onDiskFailure, type StorageError } from "../disk.ts";
import type { IndexKeeper, KeptLog, LogState, Shortcut } from "../log-state.ts";
import { RecordView } from "../read/segment-reader.ts";
import type { Segment } from "../segment.ts";
import { pause, runSteps, type Steps, until } from "../steps.ts";
import {
  CHECKPOINT_DRAFT,
  CHECKPOINT_FILE,
  copyOf,
  describeLog,
  editBlock,
  writeDraft,
} from "./checkpoint.ts";
import { type GrowingLog, indexOverhead } from "./own-growth.ts";
import type { PagedTable } from "./paged-table.ts";
import { findResumption, type Resumption } from "./resumption.ts";
import { Scrubber } from "./scrubber.ts";
import type { TableCache } from "./table-cache.ts";
import { isTableName, type TableFile } from "./table-file.ts";
import type { SavedState, TableOwner } from "./table-owner.ts";
import { tableOf, TableSet } from "./table-set.ts";

/** A log whose records fill fewer segments gets no files. Each start scans and verifies it. */
const MIN_SEGMENTS = 2;
/** A checkpoint is due when a start would read this many full segments… */
const MAX_REPLAYED_SEGMENTS = 8;
/** …and this many times the checkpoint's own size, which limits its share of the writes. */
const MIN_REPLAY_RATIO = 16;
/** A sparse row, and a removed one beside it. */
const HOT_ROW_BYTES = 64;
const RETRY_DELAY: Millis = 10_000;

const NO_FILES: ReadonlyMap<TableFile, number> = new Map();

/** The size of a table with sequence gaps. */
const tableBytes = ({ count, stride }: Segment): number => count * (4 * stride + 8);

export class SavedIndex implements IndexKeeper {
  readonly #state: LogState;
  readonly #log: KeptLog;
  readonly #cache: TableCache;
  readonly #owner: TableOwner;
  readonly #growing: GrowingLog;
  /** Null for as long as the log has been small. */
  #tablesIfUsed: TableSet | null = null;
  #resumption: Resumption | null = null;
  #scrubber: Scrubber | null = null;
  /** The checkpoint's files, each with its number of live rows at that time. */
  #saved = NO_FILES;
  /** The log's `#version` at the checkpoint. */
  #savedVersion = "";
  #savedSeq = 0;
  /** The size of the checkpoint without the owner's state. */
  #savedBytes = 0;
  /** The owner's blocks in the checkpoint. Null if they cannot be edited. */
  #ownerBlocks: { saved: SavedState; positions: readonly number[] } | null = null;
  /** The erased names that the checkpoint may still have. */
  #erased = new Set<string>();
  /** The last sequence when the free space was last checked. */
  #checkedSeq = 0;
  /** The open segment when the log's growth was last measured. */
  #measured: Segment | undefined;
  /** The checkpoint has erased data, lacks a loss or names an unusable file, so it must be replaced or deleted. */
  #isOutdated = false;
  /** Only a scan of all segments repairs the index. */
  #needsScan = false;
  #cacheShare = 0;
  #isDue = false;
  #isStopped = false;
  /** Those who wait for the background work to end; null if there is none. */
  #waiters: (() => void)[] | null = null;
  #cancelRetry: (() => void) | null = null;
  #lastError = "";

  constructor(state: LogState, log: KeptLog, cache: TableCache, owner: TableOwner) {
    this.#state = state;
    this.#log = log;
    this.#cache = cache;
    this.#owner = owner;
    const indexBytes = (): number => this.#tables.writtenBytes;
    this.#growing = {
      state,
      log,
      indexBytes,
      limitShare: () => owner.limitShare(),
      hasEvictedEarly: () => owner.hasEvictedEarly(),
    };
  }

  open(files: readonly string[], names: readonly string[]): Shortcut {
    const resumption = this.#state.options.ignoresIndex
      ? this.#discardAll(files)
      : this.#resume(files, names);
    let memory = 0;
    return {
      adopt: (name) => resumption?.adopt(name) ?? null,
      scanned: (segment) => {
        resumption?.scanned(segment);
        memory += segment.table.byteLength;
        if (memory > this.#cache.limit / 2 && segment.name !== names.at(-1) && this.#isLarge)
          this.#tables.pageOut(segment, true);
      },
      complete: () => resumption?.complete() ?? true,
    };
  }

  /** Brings the owner's state up to date. The owner calls this right after it has opened the log. */
  replay(): void {
    const state = this.#state;
    const { index } = state;
    const from = (this.#resumption?.checkpoint.lastSeq ?? 0) + 1;
    this.#resumption?.subtractRemoved(this.#owner);
    this.#resumption = null;
    this.#checkedSeq = state.lastSeq;
    const isLarge = this.#isLarge;
    const unread = index.segments.filter((segment) => this.isSynced(segment));
    let spare: Int32Array = new Int32Array(0);
    for (const segment of index.segments) {
      const table = tableOf(segment);
      if (table !== null && segment.last < from) continue;
      if (table !== null) this.#tables.pageIn(table, spare);
      for (let row = segment.rowFrom(from); row < segment.count; row++) {
        if (!segment.isLive(row)) continue;
        index.moveTo(segment, row);
        this.#owner.add(segment.seqOf(row));
      }
      if (isLarge && segment !== index.segments.at(-1)) spare = this.#tables.pageOut(segment, true);
      if (this.#cache.hasTooManyPatches) this.#tablesIfUsed?.writePatchesBlocking();
    }
    const verify = (seq: number): void => void this.#log.read(seq, new RecordView());
    if (unread.length > 0) this.#scrubber = new Scrubber(state, this.#cache, unread, verify);
    if (this.#tablesIfUsed !== null) this.#wake();
  }

  isSynced(segment: Segment): boolean {
    const table = tableOf(segment);
    return table !== null && this.#saved.has(table.file);
  }

  describes(segment: Segment): boolean {
    return this.#tablesIfUsed?.describes(segment) === true;
  }

  maintain(): Int32Array | null {
    if (this.#isStopped) return null;
    const spare = this.#pageOutClosed();
    if (this.#tablesIfUsed !== null) this.#cache.space.logs.add(this.#tablesIfUsed);
    this.#cache.space.makeRoom(this.#state);
    if (this.#tablesIfUsed === null) return null;
    this.#cache.logs.add(this.#wake);
    for (const wake of this.#cache.hasTooManyPatches ? this.#cache.logs : [this.#wake]) wake();
    return spare;
  }

  /** Makes the next upkeep replace or delete the checkpoint. */
  outdate(): void {
    this.#isOutdated = true;
  }

  /** Makes the checkpoint unusable at once. */
  discard(): void {
    if (this.#savedSeq === 0) return;
    this.invalidate(0);
    this.#savedSeq = 0;
    this.outdate();
  }

  /** Makes the next upkeep erase a name from the checkpoint. */
  erase(name: string): void {
    if (this.#tablesIfUsed !== null) this.#erased.add(name);
  }

  invalidate(seq: number): void {
    const { disk } = this.#state;
    const path = this.#state.pathOf(CHECKPOINT_FILE);
    if (seq >= this.#savedSeq || disk.size(path) <= 0) return;
    disk.truncate(path, 0);
    disk.syncBlocking(path);
  }

  *close(): Steps {
    this.#scrubber?.stop();
    this.#pageOutClosed();
    if (this.#tablesIfUsed === null) return;
    while (this.#waiters !== null) yield (done) => this.#waiters?.push(() => done(null));
    yield (done) => this.#run(true, () => done(null));
  }

  stop(done: () => void): void {
    this.#isStopped = true;
    this.#cancelRetry?.();
    this.#scrubber?.stop();
    this.#cache.logs.delete(this.#wake);
    this.#cache.space.growth.forget(this.#growing);
    if (this.#tablesIfUsed !== null) this.#cache.space.logs.delete(this.#tablesIfUsed);
    this.#setCacheShare(0);
    if (this.#waiters !== null) this.#waiters.push(() => this.stop(done));
    else if (this.#tablesIfUsed === null) done();
    else this.#tablesIfUsed.stop(done);
  }

  get #tables(): TableSet {
    return (this.#tablesIfUsed ??= new TableSet(
      this.#state,
      this.#cache,
      this.#owner,
      (isRepaired) => {
        this.#isOutdated = true;
        this.#needsScan ||= !isRepaired;
        this.#wake();
        try {
          // If this is a start, the log is abandoned before the background work runs.
          if (!isRepaired) this.invalidate(0);
        } catch (error) {
          onDiskFailure(error, null);
        }
      },
    ));
  }

  get #liveBytes(): number {
    return this.#state.index.segments.reduce((sum, { liveBytes }) => sum + liveBytes, 0);
  }

  get #isLarge(): boolean {
    const { disk, segmentBytes } = this.#state;
    return !disk.isVolatile && this.#liveBytes >= MIN_SEGMENTS * segmentBytes;
  }

  /** Changes with each record, removal and compaction. */
  #version(segments: readonly Segment[] = this.#state.index.segments): string {
    const size = segments.reduce((sum, segment) => sum + segment.size, 0);
    return `${segments.at(-1)?.name} ${segments.at(-1)?.size} ${size}`;
  }

  /** Opens the checkpoint, and discards the files that it does not name. */
  #resume(files: readonly string[], names: readonly string[]): Resumption | null {
    const state = this.#state;
    const hasFile = files.includes(CHECKPOINT_FILE);
    const resumption = hasFile ? findResumption(state, this.#tables, names) : null;
    if (resumption !== null) {
      const { ownerState, ownerPositions: positions, lastSeq, segments } = resumption.checkpoint;
      const count = segments.reduce((sum, { segment }) => sum + segment.live, 0);
      const saved = this.#owner.restoreState(ownerState, { count, lastSeq }, positions === null);
      this.#ownerBlocks = positions && { saved, positions };
      this.#setSaved(resumption.liveRows);
      this.#savedSeq = lastSeq;
      this.#savedVersion = this.#version(segments.map(({ segment }) => segment));
    } else if (hasFile) this.#tables.discard(state.pathOf(CHECKPOINT_FILE));
    const kept = new Set([...this.#saved.keys()].map(({ name }) => name));
    for (const name of files) {
      if (name === CHECKPOINT_DRAFT || (isTableName(name) && !kept.has(name)))
        this.#tables.discard(state.pathOf(name));
    }
    return (this.#resumption = resumption);
  }

  /** The files stay until the log has opened, because they may not be the cause of its failure. */
  #discardAll(files: readonly string[]): null {
    for (const name of files) {
      if (name === CHECKPOINT_FILE || name === CHECKPOINT_DRAFT || isTableName(name))
        this.#tables.discardLater(this.#state.pathOf(name));
    }
    return null;
  }

  #setSaved(saved: ReadonlyMap<TableFile, number>): void {
    this.#saved = saved;
    this.#tables.pinned = new Set(saved.keys());
  }

  #setCacheShare(bytes: number): void {
    this.#cache.room += bytes - this.#cacheShare;
    this.#cacheShare = bytes;
  }

  /**
   * Returns an array of rows that has become free. A log with removals in its middle, such as a
   * bucket, uses its rows at random and replaces them soon. It keeps its newest tables whole while they fit.
   */
  #pageOutClosed(): Int32Array | null {
    this.#setCacheShare(0);
    if (!this.#isLarge) return null;
    const tables = this.#tables;
    const { segments } = this.#state.index;
    const hasChurn = segments.some(
      ({ live, count, firstLive }) => 8 * live < 7 * (count - firstLive),
    );
    let share = HOT_ROW_BYTES * this.#owner.hotRows;
    let spare = null;
    for (const segment of this.#unpaged().toReversed()) {
      const bytes = tableBytes(segment);
      if (hasChurn && bytes <= share + this.#cache.room) share -= bytes;
      else spare = tables.pageOut(segment);
    }
    this.#setCacheShare(share);
    return spare;
  }

  #unpaged(): Segment[] {
    return this.#state.index.segments.slice(0, -1).filter(({ paged }) => paged === null);
  }

  readonly #wake = (): void => {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#state.host.defer(() => this.#runIfDue());
  };

  #runIfDue(): void {
    if (!this.#isDue || this.#isStopped || this.#waiters !== null || this.#cancelRetry !== null)
      return;
    this.#isDue = false;
    this.#run(false, () => this.#state.host.defer(() => this.#runIfDue()));
  }

  #run(isClosing: boolean, done: () => void): void {
    const waiters = (this.#waiters = [done]);
    const steps = until(() => this.#isStopped, this.#work(isClosing));
    runSteps(this.#state.host, steps, (error) => {
      this.#waiters = null;
      if (error !== null && !this.#isStopped) this.#retryLater(error);
      this.#lastError = error?.message ?? "";
      for (const waiter of waiters) waiter();
    });
  }

  #retryLater({ message }: StorageError): void {
    const { host, options } = this.#state;
    if (message !== this.#lastError && this.#log.failure === null)
      host.log("warn", `Storage of ${options.label} cannot save its index: ${message}`);
    this.#cancelRetry?.();
    this.#isDue = true;
    this.#cancelRetry = host.after(RETRY_DELAY, () => {
      this.#cancelRetry = null;
      this.#runIfDue();
    });
  }

  *#work(isClosing: boolean): Steps {
    const tables = this.#tables;
    if (this.#erased.size > 0) yield* this.#eraseNames();
    yield* tables.tidy();
    const action = this.#nextAction(isClosing);
    if (action === "save") yield* this.#save();
    else if (action === "delete") {
      yield (done) => this.#state.disk.remove(this.#state.pathOf(CHECKPOINT_FILE), done);
      this.#setSaved(NO_FILES);
      this.#savedVersion = "";
      this.#ownerBlocks = null;
    } else if (this.#cache.hasTooManyPatches && this.#log.failure === null) {
      const patched = tables.freezePatches();
      if (patched.length > 0) yield (done) => this.#log.syncAll(done);
      yield* tables.writePatches(patched);
    }
    if (action !== null) yield* tables.tidy();
    if (!isClosing) this.#checkRoom();
  }

  /** If the names cannot be erased in place, the whole checkpoint is replaced or deleted. */
  *#eraseNames(): Steps {
    const state = this.#state;
    const [names, blocks] = [this.#erased, this.#ownerBlocks];
    this.#erased = new Set();
    if (this.#saved.size === 0) return;
    if (blocks === null) return this.outdate();
    const edits = blocks.saved.erasures(names);
    if (edits.size === 0) return;
    try {
      // Otherwise a power cut could bring back records whose name is gone.
      yield (done) => this.#log.syncAll(done);
      for (const [number, edit] of edits) {
        const isEdited = yield* editBlock(state, blocks.positions.slice(number, number + 2), edit);
        if (!isEdited) return this.outdate();
      }
      yield (done) => state.disk.sync(state.pathOf(CHECKPOINT_FILE), done);
    } catch (error) {
      onDiskFailure(error, null);
      this.outdate();
    }
  }

  /** Tells the owner of a growing log when only the removal of records can make room. */
  #checkRoom(): void {
    const state = this.#state;
    const { segments } = state.index;
    const isGrowing = state.lastSeq > this.#checkedSeq || this.#log.failure?.code === "full";
    this.#checkedSeq = state.lastSeq;
    const { space } = this.#cache;
    space.logs.add(this.#tables);
    const shortage = isGrowing ? space.makeRoom(state) : 0;
    const open = this.#owner.limitShare() > 0 ? segments.at(-1) : undefined;
    if (shortage === 0 && this.#measured === open) return;
    this.#measured = open;
    let lacking = Math.min(shortage, space.ownShortage(this.#growing));
    if (shortage === 0) return;
    let records = 0;
    for (let i = 0; i < segments.length - 1 && lacking > 0; i++) {
      const { live, size } = segments[i] as Segment;
      records += live;
      lacking -= size;
    }
    this.#owner.lacksRoom(records, indexOverhead(this.#growing));
  }

  /** A checkpoint needs all tables on the disk. */
  #hasRoomToSave(size: number): boolean {
    let bytes = size + this.#tables.unwrittenBytes;
    for (const segment of this.#unpaged()) bytes += tableBytes(segment);
    return this.#cache.space.hasRoom(this.#state, bytes);
  }

  #nextAction(isClosing: boolean): "save" | "delete" | null {
    const exists = this.#saved.size > 0;
    const isSmall = !this.#isLarge && this.#state.hidden === null;
    if (isSmall || this.#needsScan) return exists ? "delete" : null;
    const size = this.#savedBytes + this.#owner.stateBytes;
    const limit = Math.max(
      MAX_REPLAYED_SEGMENTS * this.#state.segmentBytes,
      MIN_REPLAY_RATIO * size,
    );
    const mustGo = exists && this.#isOutdated;
    const isDue = isClosing
      ? mustGo || this.#version() !== this.#savedVersion
      : (mustGo ? this.#liveBytes : this.#replayBytes()) >= limit;
    const canSave = this.#log.failure === null && this.#state.hidden === null;
    if (isDue && canSave && this.#hasRoomToSave(size)) return "save";
    return mustGo ? "delete" : null;
  }

  /** About how much a start would read now. Each removal may need a page of its saved table. */
  #replayBytes(): number {
    let bytes = 0;
    for (const { size } of this.#saved.keys()) bytes += size;
    for (const segment of this.#state.index.segments) {
      const file = tableOf(segment)?.file;
      const live = file && this.#saved.get(file);
      if (!file || live === undefined) bytes += segment.liveBytes + segment.garbageBytes;
      else bytes -= Math.max(0, file.size - (live - segment.live) * file.pageBytes);
    }
    return bytes;
  }

  /** Captures the log at once, and publishes that when the log and the tables are synced. */
  *#save(): Steps {
    const state = this.#state;
    const tables = this.#tables;
    for (let left = this.#unpaged().length; left > 0; left--) {
      for (const segment of this.#unpaged().slice(0, 1)) tables.pageOut(segment);
      yield pause;
    }
    // A checkpoint would make the removal of hidden records permanent.
    if (state.hidden !== null) return;
    for (const segment of this.#unpaged()) tables.pageOut(segment);
    this.#setCacheShare(HOT_ROW_BYTES * this.#owner.hotRows);
    const { disk, index, lastSeq } = state;
    const open = copyOf(state, index.segments.at(-1) as Segment);
    tables.pageOut(open);
    const all = [...index.segments.slice(0, -1), open].map((one) => tableOf(one) as PagedTable);
    const saved = new Map(all.map(({ file, segment }) => [file, segment.live]));
    const [blocks, ownerState] = [describeLog(state, all), this.#owner.saveState()];
    const [patched, version, wasOutdated] = [
      tables.freezePatches(),
      this.#version(),
      this.#isOutdated,
    ];
    this.#isOutdated = false;
    try {
      yield (done) => this.#log.syncAll(done);
      yield* tables.writePatches(patched);
      for (const file of saved.keys()) {
        if (!file.isWritten) yield (done) => file.write(done);
        if (!file.isSynced) yield (done) => disk.sync(file.path, done);
        file.isSynced = true;
      }
      const positions = yield* writeDraft(state, blocks, ownerState.blocks);
      disk.rename(state.pathOf(CHECKPOINT_DRAFT), state.pathOf(CHECKPOINT_FILE));
      this.#ownerBlocks = { saved: ownerState.saved, positions };
    } catch (error) {
      this.#isOutdated ||= wasOutdated;
      tables.discard(state.pathOf(CHECKPOINT_DRAFT));
      throw error;
    }
    this.#setSaved(saved);
    this.#savedVersion = version;
    this.#savedSeq = lastSeq;
    this.#savedBytes = blocks.reduce((sum, { length }) => sum + length, 0);
    yield (done) => disk.syncFolder(state.options.folder, done);
  }
}
