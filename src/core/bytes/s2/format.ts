/** What reading and writing S2 share: the stream format's constants, and the interface for blocks. */

export const CHUNK_COMPRESSED = 0x00;
export const CHUNK_UNCOMPRESSED = 0x01;
/** Unknown chunk types from this value up may be skipped. `0xfe` is padding. */
export const CHUNK_SKIPPABLE = 0x80;
export const CHUNK_STREAM_IDENTIFIER = 0xff;
/** A chunk header holds a 1-byte type and a 3-byte length. */
export const CHUNK_HEADER_BYTES = 4;
export const CHECKSUM_BYTES = 4;

/** `ff 06 00 00 "S2sTwO"` */
export const STREAM_IDENTIFIER = Uint8Array.from([
  0xff, 6, 0, 0, 0x53, 0x32, 0x73, 0x54, 0x77, 0x4f,
]);
/** `"sNaPpY"` identifies a plain Snappy stream, which has smaller blocks. */
export const SNAPPY_MAGIC = Uint8Array.from([0x73, 0x4e, 0x61, 0x50, 0x70, 0x59]);

/** The largest decoded block that the format allows. */
export const MAX_BLOCK_BYTES = 4 * 1024 * 1024;
export const MAX_SNAPPY_BLOCK_BYTES = 64 * 1024;
/** The block size that Frond writes, the same as Go's writer. */
export const WRITER_BLOCK_BYTES = 1024 * 1024;

export const TAG_LITERAL = 0;
export const TAG_COPY1 = 1;
export const TAG_COPY2 = 2;

/** Returns a buffer of this length, which need not be zeroed. */
export type Allocate = (length: number) => Uint8Array;

/** Converts between the plain bytes of one block and its elements: literals and copies. */
export interface BlockCodec {
  /** The CRC-32C of the plain bytes of the last `encode`, or of the last successful `decode`. */
  readonly checksum: number;
  /**
   * Compresses the frames, at least 16 bytes in all, at a level from 1 (`s2_fast`) to 3. Returns a
   * new buffer with `headroom` unwritten bytes and then the elements, or null if the elements take
   * more than `maxBytes`.
   */
  encode(
    level: number,
    frames: readonly Uint8Array[],
    maxBytes: number,
    headroom: number,
    allocate: Allocate,
  ): Uint8Array | null;
  /** Returns false unless the untrusted `elements` are valid and fill `plain` exactly. */
  decode(elements: Uint8Array, plain: Uint8Array): boolean;
}
