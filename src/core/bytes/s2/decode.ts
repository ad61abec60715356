/**
 * Decodes the S2 streams of compressed leaf links. The maintained npm packages read only Snappy,
 * without S2's repeat offsets and large blocks.
 *
 * The input is untrusted: the decoder never throws, and its memory grows only as bytes arrive, up
 * to one 4 MiB block. It emits each chunk once the checksum is verified, and buffers only an
 * incomplete chunk between calls.
 */
import { crc32c, maskedCrc } from "../crc32c.ts";
import { ByteWriter } from "../byte-writer.ts";
import { Spare, takeBuffer } from "../spare.ts";
import { codecFor } from "./block.ts";
import {
  CHECKSUM_BYTES,
  CHUNK_COMPRESSED,
  CHUNK_HEADER_BYTES,
  CHUNK_SKIPPABLE,
  CHUNK_STREAM_IDENTIFIER,
  CHUNK_UNCOMPRESSED,
  MAX_BLOCK_BYTES,
  MAX_SNAPPY_BLOCK_BYTES,
  SNAPPY_MAGIC,
  STREAM_IDENTIFIER,
} from "./format.ts";

/** The error texts of Go's S2 library, which appear in logs. */
export const S2_ERRORS = {
  corrupt: "s2: corrupt input",
  checksum: "s2: corrupt input, crc mismatch",
  tooLarge: "s2: decoded block is too large",
  unsupported: "s2: unsupported input",
} as const;

export type S2Error = (typeof S2_ERRORS)[keyof typeof S2_ERRORS];

/** Receives the decoded bytes. Each chunk is valid only during the call. */
export interface S2Sink {
  data(chunk: Uint8Array): void;
  /** The largest decoded block that the sink accepts now. 0 pauses decoding. */
  room(): number;
}

/** A shorter chunk that spans reads does not take the spare accumulator, which may be large. */
const MIN_SPARE_BYTES = 8 * 1024;
/** The output buffer's size is a power of two from this up, so that it seldom has to grow. */
const MIN_OUTPUT_BYTES = 64 * 1024;
/** The blocks of single messages use a buffer that is always kept. A weak reference would cost more. */
const SMALL_OUTPUT_BYTES = 2048;
/** Null before its first use, and during a use. */
let smallOutput: Uint8Array | null = null;
const spareBody = new Spare<ByteWriter>();
const spareOutput = new Spare<Uint8Array>();

export class S2Decoder {
  readonly #header = new Uint8Array(CHUNK_HEADER_BYTES);
  #headerBytes = 0;
  /** Bytes of the current chunk's body still to come; meaningful once the header is whole. */
  #bodyLeft = 0;
  #bodyLength = 0;
  /** The start of a chunk body that spans several reads. */
  #held: ByteWriter | null = null;
  #maxBlockBytes = 0;
  #error: S2Error | null = null;
  /** Bytes consumed by the last `read`. Fewer than it was given if the sink was full. */
  taken = 0;

  /** Decodes the S2 chunks that this input completes. Returns null, or a permanent error. */
  read(chunk: Uint8Array, sink: S2Sink): S2Error | null {
    let at = 0;
    while (at < chunk.length && this.#error === null) {
      if (this.#headerBytes === 0 && sink.room() === 0) break;
      if (this.#headerBytes < CHUNK_HEADER_BYTES) {
        this.#header[this.#headerBytes++] = chunk[at++] as number;
        if (this.#headerBytes === CHUNK_HEADER_BYTES) this.#error = this.#beginChunk(sink);
        if (this.#bodyLeft > 0 || this.#headerBytes < CHUNK_HEADER_BYTES) continue;
      }
      const take = Math.min(this.#bodyLeft, chunk.length - at);
      const whole = take === this.#bodyLength;
      this.#bodyLeft -= take;
      const type = this.#header[0] as number;
      const skipped = type >= CHUNK_SKIPPABLE && type !== CHUNK_STREAM_IDENTIFIER;
      if (!whole && !skipped) this.#hold(chunk.subarray(at, at + take));
      at += take;
      if (this.#bodyLeft > 0) continue;
      this.#headerBytes = 0;
      if (this.#error !== null) break;
      if (whole) this.#error = this.#endChunk(chunk, at - take, at, sink);
      else this.#error = this.#endHeld(sink);
    }
    this.taken = at;
    return this.#error;
  }

  #beginChunk(sink: S2Sink): S2Error | null {
    // Destructuring a typed array would run its iterator.
    const header = readWord(this.#header, 0);
    const type = header & 255;
    const length = header >>> 8;
    this.#bodyLength = length;
    this.#bodyLeft = length;
    if (type === CHUNK_STREAM_IDENTIFIER) return length === 6 ? null : S2_ERRORS.corrupt;
    // The stream begins with its identifier; before it the block limit is 0.
    if (this.#maxBlockBytes === 0) return S2_ERRORS.corrupt;
    if (type >= CHUNK_SKIPPABLE) return null;
    if (type > CHUNK_UNCOMPRESSED) return S2_ERRORS.unsupported;
    if (length < CHECKSUM_BYTES) return S2_ERRORS.corrupt;
    // Reject before buffering. If the sink is merely full, only the format's limit applies.
    const max = Math.min(this.#maxBlockBytes, sink.room() || Infinity);
    // A block of literals alone is a little longer than its content.
    const limit = type === CHUNK_UNCOMPRESSED ? max : max + (max >> 3) + 32;
    return length - CHECKSUM_BYTES > limit ? S2_ERRORS.tooLarge : null;
  }

  #hold(piece: Uint8Array): void {
    if (this.#bodyLength >= MIN_SPARE_BYTES) this.#held ??= spareBody.take() ?? null;
    (this.#held ??= new ByteWriter()).put(piece);
  }

  #endHeld(sink: S2Sink): S2Error | null {
    const held = this.#held;
    if (held === null) return null;
    this.#held = null;
    const error = this.#endChunk(held.written(), 0, held.length, sink);
    held.length = 0;
    if (held.memory >= MIN_SPARE_BYTES) spareBody.give(held);
    return error;
  }

  #endChunk(body: Uint8Array, start: number, end: number, sink: S2Sink): S2Error | null {
    switch (this.#header[0] ?? 0) {
      case CHUNK_STREAM_IDENTIFIER:
        return this.#identify(body, start);
      case CHUNK_COMPRESSED:
        return this.#decompress(body, start, end, sink);
      case CHUNK_UNCOMPRESSED: {
        const data = start + CHECKSUM_BYTES;
        if (maskedCrc(crc32c(body, data, end, 0)) !== readWord(body, start)) {
          return S2_ERRORS.checksum;
        }
        if (end > data) sink.data(body.subarray(data, end));
        return null;
      }
      default:
        return null;
    }
  }

  #identify(body: Uint8Array, start: number): S2Error | null {
    if (equals(body, start, STREAM_IDENTIFIER, CHUNK_HEADER_BYTES)) {
      this.#maxBlockBytes = MAX_BLOCK_BYTES;
    } else if (equals(body, start, SNAPPY_MAGIC, 0)) {
      this.#maxBlockBytes = MAX_SNAPPY_BLOCK_BYTES;
    } else {
      return S2_ERRORS.corrupt;
    }
    return null;
  }

  #decompress(body: Uint8Array, start: number, end: number, sink: S2Sink): S2Error | null {
    let at = start + CHECKSUM_BYTES;
    let length = 0;
    for (let shift = 0; ; shift += 7) {
      if (at === end || shift > 28) return S2_ERRORS.corrupt;
      const byte = body[at++] as number;
      length += (byte & 127) * (1 << shift);
      if (byte < 128) break;
    }
    // Reject an oversized block before allocating memory for it.
    if (length > this.#maxBlockBytes || length > sink.room()) return S2_ERRORS.tooLarge;
    const output = takeOutput(length);
    const plain = output.subarray(0, length);
    const codec = codecFor(length);
    if (!codec.decode(body.subarray(at, end), plain)) return S2_ERRORS.corrupt;
    if (maskedCrc(codec.checksum) !== readWord(body, start)) return S2_ERRORS.checksum;
    if (length > 0) sink.data(plain);
    if (length <= SMALL_OUTPUT_BYTES) smallOutput = output;
    else spareOutput.give(output);
    return null;
  }
}

function takeOutput(length: number): Uint8Array {
  if (length > SMALL_OUTPUT_BYTES)
    return takeBuffer(spareOutput, 1 << (32 - Math.clz32(Math.max(length, MIN_OUTPUT_BYTES) - 1)));
  const output = smallOutput ?? new Uint8Array(SMALL_OUTPUT_BYTES);
  smallOutput = null;
  return output;
}

function readWord(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)) >>>
    0
  );
}

function equals(bytes: Uint8Array, start: number, other: Uint8Array, from: number): boolean {
  for (let i = 0; i < 6; i++) if (bytes[start + i] !== other[from + i]) return false;
  return true;
}
