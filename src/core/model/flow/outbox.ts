/**
 * HOT PATH (all delivery benchmarks). The buffers for output that has not been written yet.
 *
 * An `Outbox` belongs to one link: an open buffer, preceded by finished pieces. A `Batch` is a
 * buffer shared by links that get identical frames: it is encoded once, and each outbox refers to a
 * range of it. Outboxes are flushed once per read chunk, and an idle link holds no buffer.
 *
 * Invariants: bytes leave in the order in which they were appended. A buffer that the transport has
 * not fully written is reused only after the transport has drained (`returned`).
 */

import { copyBytes, type Source } from "../../bytes/put.ts";
import { type BufferPool, SMALL, type Slab } from "../../bytes/buffer-pool.ts";
import type { LinkId, Outlet } from "../../contract/contract.ts";
import type { Cuts } from "./frame-walk.ts";

/** Waiting output may pin at most this many times its size in buffers before it is compacted. */
const MAX_PINNED = 4;
/** The most slab memory that is tracked for reuse while the transport holds it. */
const MAX_LENT_BYTES = 16 * 1024 * 1024;
const NO_SLABS: (Slab | null)[] = [];

/** Bytes that several links share. `length` bytes are valid. */
export class Batch {
  buffer: Slab | null = null;
  length = 0;
  readonly #pool: BufferPool;

  constructor(pool: BufferPool) {
    this.#pool = pool;
  }

  /** Makes room for `bytes` more; returns the buffer to write at `length`. */
  reserve(bytes: number): Slab {
    let buffer = this.buffer;
    if (buffer === null) {
      buffer = this.#pool.take(bytes);
    } else if (this.length + bytes > buffer.bytes.length) {
      const bigger = this.#pool.take(Math.max(buffer.bytes.length * 2, this.length + bytes));
      bigger.bytes.set(buffer.bytes.subarray(0, this.length));
      buffer.drop();
      buffer = bigger;
    } else return buffer;
    this.buffer = buffer;
    return buffer;
  }

  /** Releases the buffer. Call it after every link that refers to the batch was flushed. */
  reset(): void {
    const { buffer } = this;
    this.buffer = null;
    this.length = 0;
    buffer?.drop();
  }
}

export class Outbox {
  readonly #pool: BufferPool;
  #buffer: Slab | null = null;
  /** The open range of `#buffer`, after the pieces. */
  #start = 0;
  #length = 0;
  #pieces: Uint8Array[] | null = null;
  /** The slab that each piece lies in, or null for memory that is not pooled. */
  #slabs: (Slab | null)[] = NO_SLABS;
  #pieceBytes = 0;
  /** The number of pieces that `#gather` has already examined. */
  #settled = 0;
  /** The shared batch that this outbox ends with, and where its range starts. */
  tail: Batch | null = null;
  #tailStart = 0;
  /** The slabs that the transport may still be reading from. */
  #lent: Set<Slab> | null = null;
  #lentBytes = 0;
  /** Little was sent at the last flush: the next one starts with a small slab. */
  #quiet = true;

  constructor(pool: BufferPool) {
    this.#pool = pool;
  }

  get bytes(): number {
    const tail = this.tail === null ? 0 : this.tail.length - this.#tailStart;
    return this.#pieceBytes + (this.#length - this.#start) + tail;
  }

  /** How many separate ranges of memory hold the bytes. */
  get chunks(): number {
    const open = this.#length > this.#start ? 1 : 0;
    return (this.#pieces?.length ?? 0) + open + (this.tail === null ? 0 : 1);
  }

  /** Makes room for `bytes`; write at `position` of the returned buffer, then call `advance`. */
  reserve(bytes: number): Slab {
    if (this.tail !== null) this.#closeTail();
    const buffer = this.#buffer;
    if (buffer !== null && this.#length + bytes <= buffer.bytes.length) return buffer;
    return this.#grow(bytes);
  }

  get position(): number {
    return this.#length;
  }

  advance(position: number): void {
    this.#length = position;
  }

  /** Appends a copy of `source[start, end)`. */
  append(source: Source, start: number, end: number): void {
    const buffer = this.reserve(end - start);
    this.#length = copyBytes(buffer, this.#length, source, start, end);
  }

  /** Appends a range of `slab` without copying. With a null slab, the bytes must never change. */
  appendPiece(piece: Uint8Array, slab: Slab | null): void {
    if (this.tail !== null) this.#closeTail();
    this.#closeOwn();
    this.#addPiece(piece, slab);
  }

  /** Attaches the outbox to `batch`, so that it includes whatever is appended to the batch next. */
  follow(batch: Batch): void {
    if (this.tail !== null) this.#closeTail();
    this.#closeOwn();
    this.tail = batch;
    this.#tailStart = batch.length;
  }

  /** The bytes in finished pieces. Non-zero only after a lot of output was appended at once. */
  get closedBytes(): number {
    return this.#pieceBytes;
  }

  /** Compacts output that has to wait, so that it does not pin much larger buffers. */
  settle(): void {
    this.#settleTail();
    this.#gather();
  }

  /** Detaches the outbox from the shared batch, keeping the range that it already has. */
  detach(): void {
    if (this.tail !== null) this.#closeTail();
  }

  /** Ends the range of the shared batch, which is about to be reset. */
  #settleTail(): void {
    const batch = this.tail;
    const length = batch === null ? 0 : batch.length - this.#tailStart;
    // Copy a small range, or it would pin one whole batch buffer for each read chunk.
    if (batch === null || batch.buffer === null || length * 2 >= batch.buffer.bytes.length) {
      if (batch !== null) this.#closeTail();
      return;
    }
    this.tail = null;
    const own = this.reserve(length);
    own.bytes.set(batch.buffer.bytes.subarray(this.#tailStart, batch.length), this.#length);
    this.#length += length;
  }

  /** Copies new pieces into the outbox's own buffer if they are small parts of large slabs. */
  #gather(): void {
    const pieces = this.#pieces;
    if (pieces === null || pieces.length === this.#settled) return;
    const first = this.#settled;
    let bytes = 0;
    let pinned = 0;
    for (let i = first; i < pieces.length; i++) {
      bytes += (pieces[i] as Uint8Array).length;
      const slab = this.#slabs[i];
      // Lines and large payloads alternate: the buffer of the lines counts once.
      if (i < first + 2 || slab !== this.#slabs[i - 2]) pinned += slab?.bytes.length ?? 0;
    }
    if (bytes * MAX_PINNED >= pinned) {
      this.#settled = pieces.length;
      return;
    }
    const moved = pieces.splice(first);
    const slabs = this.#slabs.splice(first);
    this.#pieceBytes -= bytes;
    const own = this.#buffer;
    if (own !== null && this.#length > this.#start) {
      own.hold();
      moved.push(own.bytes.subarray(this.#start, this.#length));
      slabs.push(own);
      this.#start = this.#length;
    }
    for (const piece of moved) {
      this.reserve(piece.length).bytes.set(piece, this.#length);
      this.#length += piece.length;
    }
    for (const slab of slabs) slab?.drop();
    this.#settled = pieces.length;
  }

  /** Writes everything to the transport. Returns the bytes that the transport still buffers. */
  flush(outlet: Outlet, link: LinkId): number {
    const tail = this.tail;
    let queued: number;
    if (this.#pieces === null && tail === null) {
      const buffer = this.#buffer;
      if (buffer === null || this.#length === this.#start) return 0;
      queued = outlet.write(link, buffer.bytes.subarray(this.#start, this.#length));
    } else if (this.#pieces === null && tail !== null && this.#length === this.#start) {
      const buffer = tail.buffer;
      queued =
        buffer === null
          ? 0
          : outlet.write(link, buffer.bytes.subarray(this.#tailStart, tail.length));
      if (queued > 0 && buffer !== null) this.#lend(buffer);
    } else {
      if (tail !== null) this.#closeTail();
      this.#closeOwn();
      const pieces = this.#pieces ?? [];
      const only = pieces[0];
      queued =
        pieces.length === 1 && only !== undefined
          ? outlet.write(link, only)
          : outlet.writev(link, pieces);
    }
    this.#release(queued);
    return queued;
  }

  /**
   * Writes about `budget` bytes, ending where `walk` allows a split, and keeps the rest. Returns
   * the bytes that the transport still buffers.
   */
  flushSome(
    outlet: Pick<Outlet, "write" | "writev">,
    link: LinkId,
    budget: number,
    walk: Cuts,
  ): number {
    this.settle();
    const pieces = this.#pieces ?? [];
    const frames: Uint8Array[] = [];
    const handed: Slab[] = [];
    let left = budget;
    let whole = 0;
    for (let i = 0; i < pieces.length && (left > 0 || !walk.atBoundary); i++) {
      const piece = pieces[i] as Uint8Array;
      const end = walk.advance(piece, 0, piece.length, left);
      left -= end;
      this.#pieceBytes -= end;
      frames.push(piece.subarray(0, end));
      const slab = this.#slabs[i] ?? null;
      if (slab !== null) handed.push(slab);
      if (end === piece.length) whole++;
      else {
        slab?.hold();
        pieces[i] = piece.subarray(end);
      }
    }
    if (whole > 0) {
      pieces.splice(0, whole);
      this.#slabs.splice(0, whole);
      this.#settled = Math.max(0, this.#settled - whole);
    }
    const buffer = this.#buffer;
    if (pieces.length === 0 && buffer !== null && (left > 0 || !walk.atBoundary)) {
      const end = walk.advance(buffer.bytes, this.#start, this.#length, left);
      if (end > this.#start) {
        frames.push(buffer.bytes.subarray(this.#start, end));
        buffer.hold();
        handed.push(buffer);
      }
      this.#start = end;
    }
    const only = frames[0];
    if (only === undefined) return 0;
    const queued = frames.length === 1 ? outlet.write(link, only) : outlet.writev(link, frames);
    for (const slab of handed) {
      if (queued > 0) this.#lend(slab);
      slab.drop();
    }
    if (this.bytes === 0) this.#release(queued);
    return queued;
  }

  /** Like `flushSome`, but appends to `target` or discards the bytes. Returns their number. */
  moveTo(target: Outbox | null, budget: number, walk: Cuts): number {
    const before = this.bytes;
    const writev = (_: LinkId, frames: readonly Uint8Array[]): number => {
      if (target === null) return 0;
      const { bytes } = target.reserve(frames.reduce((sum, { length }) => sum + length, 0));
      for (const frame of frames) {
        bytes.set(frame, target.#length);
        target.#length += frame.length;
      }
      return 0;
    };
    this.flushSome({ writev, write: (id, frame) => writev(id, [frame]) }, 0, budget, walk);
    return before - this.bytes;
  }

  /** Views of the first `length` bytes, which are valid until the outbox changes. */
  peek(length: number): Uint8Array[] {
    this.detach();
    const views: Uint8Array[] = [];
    let left = length;
    for (const piece of this.#pieces ?? []) {
      views.push(piece.subarray(0, left));
      left -= piece.length;
      if (left <= 0) return views;
    }
    const end = Math.min(this.#length, this.#start + left);
    if (this.#buffer !== null) views.push(this.#buffer.bytes.subarray(this.#start, end));
    return views;
  }

  /** Call when the transport has drained. Releases the slabs that it was reading from. */
  returned(): void {
    const lent = this.#lent;
    if (lent === null) return;
    this.#lent = null;
    this.#lentBytes = 0;
    for (const slab of lent) slab.drop();
  }

  /** Discards unsent output. Slabs that a closed link's transport still holds are never reused. */
  clear(): void {
    this.#lent = null;
    this.#lentBytes = 0;
    this.#release(0);
  }

  #lend(slab: Slab): void {
    const lent = (this.#lent ??= new Set());
    if (lent.has(slab)) return;
    // Past the limit the slab is never released to the pool; the garbage collector frees it.
    slab.hold();
    this.#lentBytes += slab.bytes.length;
    if (this.#lentBytes <= MAX_LENT_BYTES) lent.add(slab);
  }

  #release(queued: number): void {
    const buffer = this.#buffer;
    if (buffer !== null) {
      if (queued > 0) this.#lend(buffer);
      buffer.drop();
    }
    this.#quiet = this.#length < SMALL && this.#pieces === null;
    this.#buffer = null;
    this.#start = this.#length = 0;
    this.tail = null;
    if (this.#pieces === null) return;
    for (const slab of this.#slabs) {
      if (slab === null) continue;
      if (queued > 0) this.#lend(slab);
      slab.drop();
    }
    this.#pieces = null;
    this.#slabs = NO_SLABS;
    this.#settled = 0;
    this.#pieceBytes = 0;
  }

  #grow(bytes: number): Slab {
    const open = this.#length - this.#start;
    const old = this.#buffer;
    if (old === null) {
      this.#start = this.#length = 0;
      const small = this.#quiet && bytes <= SMALL;
      return (this.#buffer = small ? this.#pool.takeSmall() : this.#pool.take(bytes));
    }
    if (open > 0) this.#closeOwn();
    // The old buffer now belongs to its pieces; doubling keeps the number of pieces small.
    old.drop();
    this.#start = this.#length = 0;
    return (this.#buffer = this.#pool.take(
      Math.max(bytes, Math.min(old.bytes.length * 2, 1 << 20)),
    ));
  }

  #closeOwn(): void {
    const buffer = this.#buffer;
    if (buffer === null || this.#length === this.#start) return;
    this.#addPiece(buffer.bytes.subarray(this.#start, this.#length), buffer);
    this.#start = this.#length;
  }

  #closeTail(): void {
    const batch = this.tail;
    this.tail = null;
    if (batch === null || batch.buffer === null || batch.length === this.#tailStart) return;
    this.#addPiece(batch.buffer.bytes.subarray(this.#tailStart, batch.length), batch.buffer);
  }

  #addPiece(piece: Uint8Array, slab: Slab | null): void {
    if (this.#pieces === null) {
      this.#pieces = [];
      this.#slabs = [];
    }
    slab?.hold();
    this.#pieces.push(piece);
    this.#slabs.push(slab);
    this.#pieceBytes += piece.length;
  }
}
