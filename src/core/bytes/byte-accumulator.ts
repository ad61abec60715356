/**
 * Bytes that come in pieces and are needed together. They lie in one buffer that grows with what arrived, so that a
 * thousand pieces of one byte cost a thousand bytes; `memory` is what a bound must count.
 */
const FIRST_BYTES = 64;
const NOTHING = new Uint8Array(0);

export class ByteAccumulator {
  length = 0;
  #buffer: Uint8Array = NOTHING;

  /** What is kept in memory for the pieces. */
  get memory(): number {
    return this.#buffer.length;
  }

  /** All bytes so far; a view that the next `add` may leave behind. */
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

  /** Hands the bytes over for good and begins anew. */
  take(): Uint8Array {
    const all = this.bytes;
    this.#buffer = NOTHING;
    this.length = 0;
    return all;
  }
}
