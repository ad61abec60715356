/**
 * Collects byte chunks in one growing buffer, so that many tiny chunks carry no per-chunk overhead.
 * Memory limits must count `memory`, not `length`.
 */
const FIRST_BYTES = 64;
const NOTHING = new Uint8Array(0);

export class ByteAccumulator {
  length = 0;
  #buffer: Uint8Array = NOTHING;

  /** The allocated size of the buffer, in bytes. */
  get memory(): number {
    return this.#buffer.length;
  }

  /** A view of all bytes so far. It may be stale after the next `add`. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.length);
  }

  add(piece: Uint8Array): void {
    const length = this.length + piece.length;
    if (length > this.#buffer.length) {
      const bigger = new Uint8Array(Math.max(length, this.#buffer.length * 2, FIRST_BYTES));
      bigger.set(this.bytes);
      this.#buffer = bigger;
    }
    this.#buffer.set(piece, this.length);
    this.length = length;
  }

  /** Returns the bytes, which the caller now owns, and resets the accumulator. */
  take(): Uint8Array {
    const all = this.bytes;
    this.#buffer = NOTHING;
    this.length = 0;
    return all;
  }
}
