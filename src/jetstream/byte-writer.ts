/** A reusable buffer for building subjects, headers and bodies without making strings. */

/** A buffer that has grown beyond this size is released by `reset`. */
const MAX_KEPT_SIZE = 1024 * 1024;
const INITIAL_SIZE = 256;
/** Below this length a loop copies faster than `set`, which needs a view. */
const SHORT_COPY = 48;

/** HOT PATH. `bytes` is replaced when the buffer grows, so read it after writing. */
export class ByteWriter {
  bytes = new Uint8Array(INITIAL_SIZE);
  length = 0;

  reset(): this {
    this.length = 0;
    if (this.bytes.length > MAX_KEPT_SIZE) this.bytes = new Uint8Array(INITIAL_SIZE);
    return this;
  }

  byte(value: number): this {
    this.#reserve(1)[this.length++] = value;
    return this;
  }

  range(source: Uint8Array, start = 0, end = source.length): this {
    const bytes = this.#reserve(end - start);
    let at = this.length;
    if (end - start < SHORT_COPY) {
      for (let i = start; i < end; i++) bytes[at++] = source[i] as number;
    } else {
      bytes.set(end - start === source.length ? source : source.subarray(start, end), at);
    }
    this.length += end - start;
    return this;
  }

  /** One byte per character: ASCII or `Latin1`. */
  text(text: string): this {
    const bytes = this.#reserve(text.length);
    let at = this.length;
    for (let i = 0; i < text.length; i++) bytes[at++] = text.charCodeAt(i);
    this.length = at;
    return this;
  }

  /** A non-negative integer in decimal, padded with zeros to `width`. */
  decimal(value: number, width = 1): this {
    if (value > 0x7fff_ffff) {
      if (!Number.isSafeInteger(value)) return this.text(BigInt(value).toString());
      const low = value % 1e9;
      return this.decimal((value - low) / 1e9, width - 9).decimal(low, 9);
    }
    let digits = 1;
    for (let power = 10; power <= value; power *= 10) digits++;
    if (digits < width) digits = width;
    const bytes = this.#reserve(digits);
    const start = this.length;
    for (let at = start + digits - 1, rest = value | 0; at >= start; at--) {
      const next = (rest / 10) | 0;
      bytes[at] = 48 + rest - next * 10;
      rest = next;
    }
    this.length = start + digits;
    return this;
  }

  #reserve(more: number): Uint8Array {
    if (this.length + more > this.bytes.length) {
      const grown = new Uint8Array(Math.max(this.length + more, 2 * this.bytes.length));
      grown.set(this.bytes.subarray(0, this.length));
      this.bytes = grown;
    }
    return this.bytes;
  }
}
