/** HOT PATH. Reads a log's records from the cache, the write queue, or the disk. */
import { putBytes } from "../../core/index.ts";
import { isUnreadable, StorageError } from "../disk.ts";
import type { Encoder } from "../encoder.ts";
import type { LogState } from "../log-state.ts";
import { OFFSET, type Segment } from "../segment.ts";
import { runBlocking } from "../steps.ts";
import type { WriteQueue } from "../write-queue.ts";
import { ReadQueue, type Wake } from "./read-queue.ts";
import { SectorReader } from "./sectors.ts";
import { READ_FAILED, type ReadSource, RecordView, SegmentReader } from "./segment-reader.ts";

export class LogReader implements ReadSource {
  readonly #state: LogState;
  readonly #writes: WriteQueue;
  readonly #encoder: Encoder;
  readonly #cache: SegmentReader;
  /** Most logs never need one. */
  #queue: ReadQueue | null = null;
  /** Whether the caller of the current read can be woken later. */
  #canWait = false;

  constructor(state: LogState, writes: WriteQueue, encoder: Encoder) {
    this.#state = state;
    this.#writes = writes;
    this.#encoder = encoder;
    this.#cache = new SegmentReader(this, state.codec, !state.disk.isVolatile);
  }

  get isFailing(): boolean {
    return this.#queue?.isFailing === true;
  }

  /** Reads the record at the index's cursor. "later": it is being read, or the device has failed. */
  readCurrent(seq: number, into: RecordView, wake: Wake | null): "read" | "later" | "damaged" {
    const { segment, table, at, length } = this.#state.index;
    const offset = table[at + OFFSET] as number;
    if (offset === segment.size) this.#encoder.closePack();
    this.#canWait = wake !== null;
    try {
      if (this.#cache.read(segment, offset, seq, Math.max(length, 0), into)) return "read";
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      this.#background.report(error);
      return "later";
    }
    const { missed } = this.#cache;
    if (missed === null || wake === null) return "damaged";
    this.#background.add(missed, wake);
    return "later";
  }

  /** Whether the record at the cursor is intact, and outside any pack or atomic group. */
  isStandalone(seq: number): boolean {
    return this.readCurrent(seq, new RecordView(), null) === "read" && this.#cache.wasStandalone;
  }

  /** Frees all cached data. */
  trim(): void {
    this.#cache.clear();
  }

  stop(): void {
    this.trim();
    this.#queue?.wakeAll();
  }

  wouldBlock(segment: Segment, position: number): boolean {
    return (
      this.#canWait && this.#isOnlyInFile(segment, position) && this.#state.disk.mayBlockOnRead()
    );
  }

  /** Reads from the file, or from a write buffer that has the same bytes. */
  read(segment: Segment, position: number, into: Uint8Array): number {
    if (this.#isOnlyInFile(segment, position)) {
      const length = Math.min(into.length, segment.written - position);
      return this.#readFile(
        segment,
        position,
        length === into.length ? into : into.subarray(0, length),
      );
    }
    const chunk = this.#writes.find(segment, position);
    const bytes = (chunk?.data ?? this.#encoder.out).written();
    const start = position - (chunk?.position ?? segment.size - bytes.length);
    return putBytes(into, 0, bytes, start, Math.min(bytes.length, start + into.length));
  }

  /** A reader that follows the writer needs no disk, so a record is not replaced while it waits. */
  #isOnlyInFile(segment: Segment, position: number): boolean {
    return position < segment.written && this.#writes.find(segment, position) === undefined;
  }

  get #background(): ReadQueue {
    return (this.#queue ??= new ReadQueue(this.#state, this.#cache));
  }

  #readFile(segment: Segment, position: number, into: Uint8Array): number {
    const { disk } = this.#state;
    try {
      return disk.read(segment.path, position, into);
    } catch (error) {
      if (this.#canWait && error instanceof StorageError) return READ_FAILED;
      if (!isUnreadable(error)) throw error;
      return runBlocking(new SectorReader(disk, true).read(segment, position, into));
    }
  }
}
