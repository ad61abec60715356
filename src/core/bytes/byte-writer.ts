/** HOT PATH. A growing buffer, for building or collecting bytes without strings or chunk lists. */
import { putBytes, putNumber, putText } from "./put.ts";

const FIRST_SIZE = 256;
/** A buffer that has grown beyond this size is released by `reset`. */
const MAX_KEPT_SIZE = 1024 * 1024;
const MAX_DIGITS = 10;
const NO_BYTES: Uint8Array = new Uint8Array(0);
const NO_VIEW: DataView = new DataView(NO_BYTES.buffer);

/** `bytes` and `view` are replaced when the buffer grows, so read them after writing. */
export class ByteWriter {
  bytes = NO_BYTES;
  view = NO_VIEW;
  length = 0;

  /** The allocated size, which memory limits must count instead of `length`. */
  get memory(): number {
    return this.bytes.length;
  }

  /** Makes room for `count` more bytes, and returns the buffer. */
  reserve(count: number): Uint8Array {
    if (this.length + count > this.bytes.length) this.#grow(this.length + count);
    return this.bytes;
  }

  /** Adds `count` bytes with undefined content and returns where they start. */
  extend(count: number): number {
    this.reserve(count);
    return (this.length += count) - count;
  }

  byte(value: number): this {
    this.reserve(1)[this.length++] = value;
    return this;
  }

  put(bytes: Uint8Array, start = 0, end = bytes.length): this {
    this.length = putBytes(this.reserve(end - start), this.length, bytes, start, end);
    return this;
  }

  /** One byte per character: ASCII or `Latin1`. */
  text(text: string): this {
    this.length = putText(this.reserve(text.length), this.length, text);
    return this;
  }

  /** A non-negative integer in decimal, padded with zeros to `width`. */
  decimal(value: number, width = 1): this {
    if (value > 0x7fff_ffff) {
      if (!Number.isSafeInteger(value)) return this.text(BigInt(value).toString());
      const low = value % 1e9;
      return this.decimal((value - low) / 1e9, width - 9).decimal(low, 9);
    }
    this.length = putNumber(this.reserve(Math.max(width, MAX_DIGITS)), this.length, value, width);
    return this;
  }

  /** Writes an unsigned LEB128 integer of at most 53 bits. */
  varint(value: number): this {
    for (let rest = value; ; rest = Math.floor(rest / 128)) {
      this.byte(rest < 128 ? rest : (rest % 128) + 128);
      if (rest < 128) return this;
    }
  }

  /** The bytes written so far, as a view. */
  written(): Uint8Array {
    return this.bytes.subarray(0, this.length);
  }

  /** Exchanges memory and content with another writer. */
  swap(other: ByteWriter): void {
    const { bytes, view, length } = other;
    other.bytes = this.bytes;
    other.view = this.view;
    other.length = this.length;
    this.bytes = bytes;
    this.view = view;
    this.length = length;
  }

  /** Empties the writer and gives up its memory, so that views of it stay valid. */
  release(): void {
    this.view = NO_VIEW;
    this.bytes = NO_BYTES;
    this.length = 0;
  }

  /** Returns the bytes, which the caller now owns, and empties the writer. */
  take(): Uint8Array {
    const all = this.written();
    this.release();
    return all;
  }

  /** Empties the writer for reuse. */
  reset(): this {
    if (this.bytes.length > MAX_KEPT_SIZE) this.release();
    this.length = 0;
    return this;
  }

  #grow(size: number): void {
    const larger = new Uint8Array(Math.max(FIRST_SIZE, size, 2 * this.bytes.length));
    larger.set(this.written());
    this.bytes = larger;
    this.view = new DataView(larger.buffer);
  }
}
