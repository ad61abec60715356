/**
 * HOT PATH. Finds out whether a record fits on the disk before it is appended. A record whose write fails
 * cannot be taken back, because it may have replaced others. One that is refused here changes nothing.
 *
 * The free space decides while there is plenty. Near the end, a trial write to a file of its own decides,
 * because a file system may take more or less than it reports.
 */
import type { Millis } from "../../core/index.ts";
import { onDiskFailure, type StorageError } from "../disk.ts";
import type { Encoder } from "../encoder.ts";
import * as frame from "../frame.ts";
import type { LogState } from "../log-state.ts";
import type { Segment } from "../segment.ts";
import type { WriteQueue } from "../write-queue.ts";

export const TRIAL_FILE = "trial.tmp";
/** Free space that is not counted on, and the size of one write of a trial. */
const MARGIN_BYTES = 64 * 1024;
/** A record's frame and pack, and its part of the frame that removes what it replaces. */
const RECORD_OVERHEAD = 4 * frame.HEADER_BYTES;
const RETRY_DELAY: Millis = 500;

let zeros: Uint8Array | undefined;

export class Admission {
  /** The bytes that are known to fit. The log resets it at the end of each batch. */
  credit = 0;
  readonly #state: LogState;
  readonly #queue: WriteQueue;
  readonly #encoder: Encoder;
  readonly #roomIn: (segment: Segment) => number;
  /** The smallest record that was refused since the last one that fitted. */
  #refused = Infinity;
  #cancelRetry: (() => void) | null = null;

  /** `roomIn` tells how much more a segment takes before it is closed. */
  constructor(
    state: LogState,
    queue: WriteQueue,
    encoder: Encoder,
    roomIn: (segment: Segment) => number,
  ) {
    this.#state = state;
    this.#queue = queue;
    this.#encoder = encoder;
    this.#roomIn = roomIn;
  }

  /** Sets or clears the queue's shortage for a record of this size. */
  check(length: number): void {
    const bytes = length + RECORD_OVERHEAD;
    if ((this.credit -= bytes) >= 0) return;
    const needed = this.#growth() + bytes;
    const free = this.#state.disk.freeBytes(true);
    this.credit = Math.max(0, free - MARGIN_BYTES) - needed;
    if (this.credit >= 0) return this.#report(null, length);
    if (length >= this.#refused) return;
    const error = this.#tryWriting(needed);
    // Root can use blocks that are not reported. One trial then serves many records.
    if (error === null && needed > free && this.#tryWriting(needed + MARGIN_BYTES) === null)
      this.credit = MARGIN_BYTES;
    this.#report(error, length);
  }

  stop(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = null;
  }

  /** What the files still grow by before the next record. Negative if the open one has unused space. */
  #growth(): number {
    const { segment, out, unsealedBytes } = this.#encoder;
    let bytes = this.#queue.pendingBytes + out.length + unsealedBytes;
    if (this.#roomIn(segment) > 0)
      return bytes - Math.max(0, segment.reservedTo - segment.written - frame.MIN_FILLER_BYTES);
    // A new segment begins with the notes.
    for (const [key, value] of this.#state.notes)
      bytes += frame.HEADER_BYTES + key.length + value.length;
    return bytes + RECORD_OVERHEAD;
  }

  #report(error: StorageError | null, length: number): void {
    if (error === null && this.#cancelRetry === null) return;
    this.stop();
    this.#queue.setShortage(error);
    this.#refused = error === null ? Infinity : length;
    if (error === null) return;
    this.#cancelRetry = this.#state.host.after(RETRY_DELAY, () => {
      this.#refused = Infinity;
      this.check(length);
      this.credit = 0;
    });
  }

  /** Returns null if the disk takes the bytes, or does not tell at once. */
  #tryWriting(bytes: number): StorageError | null {
    const { disk } = this.#state;
    const path = this.#state.pathOf(TRIAL_FILE);
    let outcome: StorageError | null | undefined = null;
    zeros ??= new Uint8Array(MARGIN_BYTES);
    for (let at = 0; at < bytes && outcome === null; at += MARGIN_BYTES) {
      outcome = undefined;
      const part = zeros.subarray(0, Math.min(MARGIN_BYTES, bytes - at));
      disk.write(path, at, part, (error) => (outcome = error), true);
    }
    try {
      if (disk.size(path) > 0) disk.truncate(path, 0);
    } catch (error) {
      onDiskFailure(error, undefined);
    }
    return outcome ?? null;
  }
}
