/**
 * A pool of reference-counted buffers (HOT PATH). A `Slab` is held by its writer, by the slices
 * queued in outboxes and by the transports that are sending it. It returns to the pool when the
 * last holder drops it. A slab that is never dropped (on a closed link) is garbage-collected.
 */
import type { Millis } from "../contract/contract.ts";

/** The size of a small slab, enough for a PING or a few subscription lines. */
export const SMALL = 2048;
const MAX_SMALL_SLABS = 2048;
/** The pool always keeps this many free bytes. More, up to `MAX_BYTES`, stay only while reused. */
const KEEP_BYTES = 8 * 1024 * 1024;
const MAX_BYTES = 64 * 1024 * 1024;
/** Surplus slabs that stay unused for this long are released. */
const TRIM_MS = 1000;

/**
 * A reference-counted buffer. Copying by words through `view` is three times as fast as by bytes.
 */
export class Slab {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly #pool: BufferPool | null;
  #holders = 1;

  /** The creator holds the first reference. A slab without a pool is not reused. */
  constructor(bytes: Uint8Array, pool: BufferPool | null = null) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#pool = pool;
  }

  hold(): void {
    if (this.#holders === 0) throw new Error("a buffer that is free cannot be held");
    this.#holders++;
  }

  drop(): void {
    // A double release would expose the next user's bytes to the previous holder.
    if (this.#holders === 0) throw new Error("a buffer was given back twice");
    if (--this.#holders === 0) this.#pool?.give(this);
  }

  /** Resets the reference count when the pool hands the slab out again. */
  reused(): this {
    this.#holders = 1;
    return this;
  }
}

/**
 * Keeps free slabs by size. The slabs of a burst, such as a stalled receiver's backlog, are reused
 * if another burst follows soon, and are released otherwise.
 */
export class BufferPool {
  /** The standard slab size, which outboxes use. */
  readonly size: number;
  readonly #allocate: (length: number) => Uint8Array;
  readonly #onSurplus: () => void;
  readonly #small: Slab[] = [];
  readonly #lists = new Map<number, Slab[]>();
  #bytes = 0;
  /** The minimum of `#bytes` since the last trim, i.e. the bytes that stayed unused. */
  #unused = 0;
  #isTrimDue = false;

  /** `onSurplus` asks for a call of `releaseSurplus` in `TRIM_MS`. */
  constructor(
    size: number,
    allocate: (length: number) => Uint8Array,
    onSurplus: (inMs: Millis) => void,
  ) {
    this.size = size;
    this.#allocate = allocate;
    this.#onSurplus = (): void => {
      this.#isTrimDue = true;
      onSurplus(TRIM_MS);
    };
  }

  /** Returns a small slab, for links with little output, so that thousands of them stay cheap. */
  takeSmall(): Slab {
    return this.#small.pop()?.reused() ?? this.#new(SMALL);
  }

  /** A slab of at least `length` bytes, with room for what may follow. */
  take(length: number): Slab {
    return this.#take(length > this.size ? fittedSize(length) : this.size);
  }

  /** Returns a slab at most 25% larger than `length`, suitable for keeping a long time. */
  fit(length: number): Slab {
    return length <= SMALL ? this.takeSmall() : this.#take(fittedSize(length));
  }

  /** Takes back a slab whose last reference was dropped. */
  give(slab: Slab): void {
    const size = slab.bytes.length;
    if (size === SMALL) {
      if (this.#small.length < MAX_SMALL_SLABS) this.#small.push(slab);
      return;
    }
    if (this.#bytes + size > MAX_BYTES) return;
    const list = this.#lists.get(size);
    if (list === undefined) this.#lists.set(size, [slab]);
    else list.push(slab);
    this.#bytes += size;
    if (this.#bytes > KEEP_BYTES && !this.#isTrimDue) {
      this.#unused = this.#bytes;
      this.#onSurplus();
    }
  }

  /** Releases the surplus slabs that stayed unused since the release was scheduled. */
  releaseSurplus(): void {
    this.#isTrimDue = false;
    let surplus = Math.min(this.#unused, this.#bytes - KEEP_BYTES);
    for (const [size, list] of this.#lists) {
      while (surplus > 0 && list.pop() !== undefined) {
        surplus -= size;
        this.#bytes -= size;
      }
      if (list.length === 0) this.#lists.delete(size);
    }
    this.#unused = this.#bytes;
    if (this.#bytes > KEEP_BYTES) this.#onSurplus();
  }

  #take(size: number): Slab {
    const slab = this.#lists.get(size)?.pop();
    if (slab === undefined) return this.#new(size);
    this.#bytes -= size;
    if (this.#bytes < this.#unused) this.#unused = this.#bytes;
    return slab.reused();
  }

  #new(length: number): Slab {
    return new Slab(this.#allocate(length), this);
  }
}

/** Rounds up to a size class. There are four classes per power of two. */
function fittedSize(length: number): number {
  const step = 1 << Math.max(0, 29 - Math.clz32(length - 1));
  return Math.ceil(length / step) * step;
}
