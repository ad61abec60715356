/**
 * Encodes the program's messages as client protocol bytes into a reused buffer. HOT PATH (bench
 * rows "in the program").
 */
import { ByteWriter, putBytes, putLineEnd, putNumber, putText } from "../../core/index.ts";
import type { Data } from "./message.ts";

/** Space for `HPUB `, the separators, two lengths and two CRLFs. */
const LINE_ROOM = 40;
const BLANK = 32;
const text = new TextEncoder();
const { Buffer } = globalThis as { Buffer?: { byteLength(value: string): number } };
/** Node's `Buffer.byteLength` is many times faster than encoding the string. */
const byteLength = (value: string): number =>
  Buffer === undefined ? text.encode(value).length : Buffer.byteLength(value);

export class Encoder {
  readonly #out = new ByteWriter();
  readonly #taken = new ByteWriter();

  get length(): number {
    return this.#out.length;
  }

  /** Appends a control line. */
  line(line: string): void {
    const out = this.#out;
    const bytes = out.reserve(3 * line.length + 2);
    out.length = putLineEnd(bytes, putUtf8(bytes, out.length, line));
  }

  /** `headers`: a header block with its empty line, or null. */
  publish(subject: string, reply: string, headers: Uint8Array | null, data: Data): void {
    const out = this.#out;
    const isText = typeof data === "string";
    const size = (isText ? sizeOf(data) : data.length) + (headers?.length ?? 0);
    const bytes = out.reserve(3 * (subject.length + reply.length) + size + LINE_ROOM);
    let at = putUtf8(
      bytes,
      putText(bytes, out.length, headers === null ? "PUB " : "HPUB "),
      subject,
    );
    bytes[at++] = BLANK;
    if (reply !== "") {
      at = putUtf8(bytes, at, reply);
      bytes[at++] = BLANK;
    }
    if (headers !== null) {
      at = putNumber(bytes, at, headers.length);
      bytes[at++] = BLANK;
    }
    at = putLineEnd(bytes, putNumber(bytes, at, size));
    if (headers !== null) at = putBytes(bytes, at, headers);
    out.length = putLineEnd(bytes, isText ? putUtf8(bytes, at, data) : putBytes(bytes, at, data));
  }

  /**
   * Returns the buffered bytes. They stay valid until the next call, because two buffers alternate.
   */
  take(): Uint8Array {
    this.#taken.swap(this.#out);
    const bytes = this.#taken.written();
    this.#taken.reset();
    return bytes;
  }
}

/** A loop is faster than the encoder for short ASCII text. */
function putUtf8(bytes: Uint8Array, at: number, value: string): number {
  if (value.length <= 64) {
    let i = 0;
    for (let code; i < value.length && (code = value.charCodeAt(i)) < 128; i++)
      bytes[at + i] = code;
    if (i === value.length) return at + i;
  }
  return at + text.encodeInto(value, bytes.subarray(at)).written;
}

/** The UTF-8 length of a string. */
export function sizeOf(value: string): number {
  if (value.length > 64) return byteLength(value);
  let size = value.length;
  for (let i = 0; i < value.length; i++) if (value.charCodeAt(i) > 127) return byteLength(value);
  return size;
}
