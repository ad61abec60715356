/** Byte helpers for stored formats: views, copies, and variable-length integers. */
import { ByteWriter, putBytes, utf8Text } from "../core/index.ts";

export { ByteWriter, utf8Text as textOf };

export const NO_BYTES: Uint8Array = new Uint8Array(0);

const STEP_BYTES = 16;
const MAX_WORD_COPY = 256;

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);

const NO_VIEW = viewOf(NO_BYTES);

/**
 * HOT PATH. Copies short ranges word by word, without creating a subarray. This pays off when
 * consecutive calls have the same source, such as the messages of one network read.
 */
export class Copier {
  #source = NO_BYTES;
  #previous = NO_BYTES;
  #view = NO_VIEW;

  /** Copies `from[start, end)` to `to.bytes[at]` and returns the position after it. */
  copy(from: Uint8Array, start: number, end: number, to: ByteWriter, at: number): number {
    const length = end - start;
    if (length < STEP_BYTES || length > MAX_WORD_COPY || !this.#select(from)) {
      return putBytes(to.bytes, at, from, start, end);
    }
    const source = this.#view;
    const target = to.view;
    const shift = at - start;
    // The last step overlaps the one before.
    for (let i = start, last = end - STEP_BYTES; i < end; i += STEP_BYTES) {
      if (i > last) i = last;
      target.setInt32(i + shift, source.getInt32(i, true), true);
      target.setInt32(i + shift + 4, source.getInt32(i + 4, true), true);
      target.setInt32(i + shift + 8, source.getInt32(i + 8, true), true);
      target.setInt32(i + shift + 12, source.getInt32(i + 12, true), true);
    }
    return at + length;
  }

  /** Creates a view only for a source that comes twice in a row. */
  #select(from: Uint8Array): boolean {
    if (from === this.#source) return true;
    const isRepeated = from === this.#previous;
    this.#previous = from;
    if (!isRepeated) return false;
    this.#source = from;
    this.#view = viewOf(from);
    return true;
  }
}

/** Thrown by a `ByteReader` that meets the end of its input or an oversized number. */
export class MalformedError extends Error {}

/** Reads untrusted bytes with bounds checks. */
export class ByteReader {
  readonly bytes: Uint8Array;
  readonly end: number;
  at: number;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.bytes = bytes;
    this.at = start;
    this.end = end;
  }

  get remaining(): number {
    return this.end - this.at;
  }

  byte(): number {
    if (this.at >= this.end) throw new MalformedError("unexpected end of data");
    return this.bytes[this.at++] as number;
  }

  take(count: number): Uint8Array {
    if (count > this.remaining) throw new MalformedError("unexpected end of data");
    return this.bytes.subarray(this.at, (this.at += count));
  }

  /** Reads an unsigned LEB128 integer of at most 53 bits. */
  varint(): number {
    let value = 0;
    for (let scale = 1; scale < 2 ** 64; scale *= 128) {
      const byte = this.byte();
      value += (byte & 127) * scale;
      if (value > Number.MAX_SAFE_INTEGER) break;
      if (byte < 128) return value;
    }
    throw new MalformedError("number is too large");
  }
}
