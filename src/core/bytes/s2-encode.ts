/**
 * Encodes S2 streams: a stream identifier, then chunks of at most 1 MiB, each compressed if that
 * makes it shorter. HOT PATH: by default, all traffic of a nearby leaf passes here uncompressed.
 *
 * Large uncompressed chunks reference the frames instead of copying them. `s2-compress-block.ts` does the
 * compression, with tables that the encoders of one thread can share.
 */
import type { CompressionMode } from "../contract/contract.ts";
import { type Crc32c, crc32c, maskedCrc } from "./crc32c.ts";
import { encodeBlock, type S2Workspace } from "./s2-compress-block.ts";
import {
  CHECKSUM_BYTES,
  CHUNK_COMPRESSED,
  CHUNK_HEADER_BYTES,
  CHUNK_UNCOMPRESSED,
  STREAM_IDENTIFIER,
  WRITER_BLOCK_BYTES,
} from "./s2-format.ts";
import { Spare, takeBuffer } from "./spare.ts";

/** A chunk up to this size is copied behind its header, which is cheaper than a second buffer. */
const MAX_COPY_BYTES = 4096;
/** Shorter blocks are not compressed. */
const MIN_COMPRESS_BYTES = 32;
const HEADER_BYTES = STREAM_IDENTIFIER.length + CHUNK_HEADER_BYTES + CHECKSUM_BYTES;
/** The maximum size of the length prefix of a compressed block. */
const MAX_VARINT_BYTES = 4;

/** Functions for which a platform may have faster versions. */
export interface S2Platform {
  readonly crc32c: Crc32c;
  /** The buffer need not be zeroed. */
  readonly allocate: (length: number) => Uint8Array;
}

const PORTABLE: S2Platform = { crc32c, allocate: (length) => new Uint8Array(length) };
const spareInput = new Spare<Uint8Array>();
const spareOutput = new Spare<Uint8Array>();

export class S2Encoder {
  mode: CompressionMode;
  readonly #workspace: S2Workspace;
  readonly #platform: S2Platform;
  #identified = false;

  constructor(mode: CompressionMode, workspace: S2Workspace, platform: S2Platform = PORTABLE) {
    this.#platform = platform;
    this.mode = mode;
    this.#workspace = workspace;
  }

  /**
   * Encodes `frames` and appends the output buffers to `pieces`. Some buffers may be views of the
   * frames, so the frames must not change until they are sent.
   */
  encode(frames: readonly Uint8Array[], pieces: Uint8Array[]): void {
    const compresses = this.mode !== "s2_uncompressed";
    let first = 0;
    let from = 0;
    while (first < frames.length) {
      // Fill one block, starting at byte `from` of `frames[first]`.
      let room = WRITER_BLOCK_BYTES;
      const block: Uint8Array[] = [];
      while (first < frames.length && room > 0) {
        const frame = frames[first] as Uint8Array;
        const end = Math.min(frame.length, from + room);
        if (end > from)
          block.push(from === 0 && end === frame.length ? frame : frame.subarray(from, end));
        room -= end - from;
        from = end;
        if (end < frame.length) break;
        first++;
        from = 0;
      }
      const length = WRITER_BLOCK_BYTES - room;
      if (length === 0) continue;
      if (!compresses || length < MIN_COMPRESS_BYTES || !this.#compressed(block, length, pieces)) {
        this.#stored(block, length, pieces);
      }
    }
  }

  #stored(block: readonly Uint8Array[], length: number, pieces: Uint8Array[]): void {
    let crc = 0;
    for (const frame of block) crc = this.#platform.crc32c(frame, 0, frame.length, crc);
    const copies = length <= MAX_COPY_BYTES;
    const out = this.#platform.allocate(copies ? HEADER_BYTES + length : HEADER_BYTES);
    let at = this.#chunkHeader(out, CHUNK_UNCOMPRESSED, length, crc);
    if (!copies) {
      pieces.push(out.subarray(0, at));
      for (const frame of block) pieces.push(frame);
      return;
    }
    for (const frame of block) {
      out.set(frame, at);
      at += frame.length;
    }
    pieces.push(out.subarray(0, at));
  }

  /** Appends the block as a compressed chunk. Returns false if compression saves too little. */
  #compressed(block: readonly Uint8Array[], length: number, pieces: Uint8Array[]): boolean {
    const input = block.length === 1 ? (block[0] as Uint8Array) : joined(block, length);
    // The encoder gives up before it writes more than the input's length.
    const out = takeBuffer(spareOutput, HEADER_BYTES + MAX_VARINT_BYTES + length);
    const identifierBytes = this.#identified ? 0 : STREAM_IDENTIFIER.length;
    const start = identifierBytes + CHUNK_HEADER_BYTES + CHECKSUM_BYTES;
    let at = start;
    for (let rest = length; ; rest >>>= 7) {
      out[at++] = rest < 128 ? rest : (rest & 127) | 128;
      if (rest < 128) break;
    }
    const end = encodeBlock(
      this.mode,
      this.#workspace,
      input,
      out,
      at,
      at + length - (length >> 5),
    );
    if (end >= 0) {
      const crc = this.#platform.crc32c(input, 0, length, 0);
      this.#chunkHeader(out, CHUNK_COMPRESSED, end - start, crc);
      const chunk = this.#platform.allocate(end);
      chunk.set(out.subarray(0, end));
      pieces.push(chunk);
    }
    spareOutput.give(out);
    return end >= 0;
  }

  /**
   * Writes the header (before the first chunk also the identifier); returns where the content
   * begins.
   */
  #chunkHeader(out: Uint8Array, type: number, contentBytes: number, crc: number): number {
    let at = 0;
    if (!this.#identified) {
      out.set(STREAM_IDENTIFIER);
      at = STREAM_IDENTIFIER.length;
      this.#identified = true;
    }
    const length = contentBytes + CHECKSUM_BYTES;
    const checksum = maskedCrc(crc);
    out[at++] = type;
    out[at++] = length & 255;
    out[at++] = (length >> 8) & 255;
    out[at++] = length >> 16;
    out[at++] = checksum & 255;
    out[at++] = (checksum >>> 8) & 255;
    out[at++] = (checksum >>> 16) & 255;
    out[at++] = checksum >>> 24;
    return at;
  }
}

/** The size of the frames as one block of the fastest level, which other levels rarely exceed. */
export function compressedSize(frames: readonly Uint8Array[], workspace: S2Workspace): number {
  const length = frames.reduce((sum, frame) => sum + frame.length, 0);
  const out = takeBuffer(spareOutput, length);
  const size = encodeBlock("s2_fast", workspace, joined(frames, length), out, 0, length);
  spareOutput.give(out);
  return size < 0 ? length : size;
}

/** Copies the frames into scratch memory, which is valid until the next call. */
function joined(block: readonly Uint8Array[], length: number): Uint8Array {
  const all = takeBuffer(spareInput, length);
  spareInput.give(all);
  let at = 0;
  for (const frame of block) {
    all.set(frame, at);
    at += frame.length;
  }
  return all.subarray(0, length);
}
