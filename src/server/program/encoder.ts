/**
 * Encodes the program's messages as client protocol bytes into a reused buffer. HOT PATH (bench
 * rows "in the program").
 */
import type { Data } from "./message.ts";

const FIRST_SIZE = 64 * 1024;
/** Space for `HPUB `, the separators, two lengths and two CRLFs. */
const LINE_ROOM = 40;
const PUB = [80, 85, 66, 32];
const HPUB = [72, 80, 85, 66, 32];
const text = new TextEncoder();
/** Node's `Buffer.byteLength` is many times faster than encoding the string. */
const byteLength = (value: string): number =>
  globalThis.Buffer === undefined ? text.encode(value).length : globalThis.Buffer.byteLength(value);

export class Encoder {
  bytes = new Uint8Array(FIRST_SIZE);
  length = 0;
  #spare = new Uint8Array(FIRST_SIZE);

  /** Appends a control line. */
  line(line: string): void {
    this.#reserve(3 * line.length + 2);
    this.#text(line);
    this.#end();
  }

  /** `headers`: a header block with its empty line, or null. */
  publish(subject: string, reply: string, headers: Uint8Array | null, data: Data): void {
    const isText = typeof data === "string";
    const maxSize = (isText ? 3 * data.length : data.length) + (headers?.length ?? 0);
    this.#reserve(3 * (subject.length + reply.length) + maxSize + LINE_ROOM);
    this.#codes(headers === null ? PUB : HPUB);
    this.#text(subject);
    this.bytes[this.length++] = 32;
    if (reply !== "") {
      this.#text(reply);
      this.bytes[this.length++] = 32;
    }
    // The size precedes the payload, so a string must be measured before it is encoded.
    const size = isText ? sizeOf(data) : data.length;
    if (headers !== null) {
      this.#number(headers.length);
      this.bytes[this.length++] = 32;
    }
    this.#number(size + (headers?.length ?? 0));
    this.#end();
    if (headers !== null) this.#copy(headers);
    if (isText) this.#text(data);
    else this.#copy(data);
    this.#end();
  }

  /**
   * Returns the buffered bytes. They stay valid until the next call, because two buffers alternate.
   */
  take(): Uint8Array {
    const { bytes, length } = this;
    this.bytes = this.#spare;
    this.length = 0;
    this.#spare = bytes.length > 16 * FIRST_SIZE ? new Uint8Array(FIRST_SIZE) : bytes;
    return bytes.subarray(0, length);
  }

  #reserve(more: number): void {
    const needed = this.length + more;
    if (needed <= this.bytes.length) return;
    const bytes = new Uint8Array(Math.max(needed, 2 * this.bytes.length));
    bytes.set(this.bytes.subarray(0, this.length));
    this.bytes = bytes;
  }

  #text(value: string): void {
    const { bytes } = this;
    const start = this.length;
    if (value.length <= 64) {
      let at = start;
      let i = 0;
      for (; i < value.length; i++) {
        const code = value.charCodeAt(i);
        if (code > 127) break;
        bytes[at++] = code;
      }
      if (i === value.length) {
        this.length = at;
        return;
      }
    }
    this.length = start + text.encodeInto(value, bytes.subarray(start)).written;
  }

  #copy(data: Uint8Array): void {
    if (data.length > 64) this.bytes.set(data, this.length);
    else for (let i = 0; i < data.length; i++) this.bytes[this.length + i] = data[i] as number;
    this.length += data.length;
  }

  #codes(codes: readonly number[]): void {
    for (let i = 0; i < codes.length; i++) this.bytes[this.length++] = codes[i] as number;
  }

  #number(value: number): void {
    let digits = 1;
    for (let power = 10; value >= power; power *= 10) digits++;
    let rest = value;
    for (let i = this.length + digits - 1; i >= this.length; i--) {
      const next = (rest / 10) | 0;
      this.bytes[i] = 48 + rest - next * 10;
      rest = next;
    }
    this.length += digits;
  }

  #end(): void {
    this.bytes[this.length++] = 13;
    this.bytes[this.length++] = 10;
  }
}

/** The UTF-8 length of a string. */
export function sizeOf(value: string): number {
  if (value.length > 64) return byteLength(value);
  let size = value.length;
  for (let i = 0; i < value.length; i++) if (value.charCodeAt(i) > 127) return byteLength(value);
  return size;
}
