/** Single S2 blocks, in WebAssembly where it runs and otherwise in TypeScript. */
import { type Allocate, type BlockCodec, MAX_BLOCK_BYTES } from "./format.ts";
import { portableCodec } from "./portable-codec.ts";
import { wasmCodec } from "./wasm-codec.ts";

/** Shorter blocks are not compressed. */
export const MIN_COMPRESS_BYTES = 32;

export const allocateZeroed: Allocate = (length) => new Uint8Array(length);

/** The codec for a block of this many plain bytes. Only storage has blocks over the format's limit. */
export function codecFor(length: number): BlockCodec {
  return (length <= MAX_BLOCK_BYTES ? wasmCodec() : null) ?? portableCodec;
}

/**
 * Compresses frames as one block at the fastest level, behind `headroom` zero bytes. Returns null if
 * that is not shorter than the frames.
 */
export function encodeBlock(frames: readonly Uint8Array[], headroom: number): Uint8Array | null {
  const length = lengthOf(frames);
  if (length < MIN_COMPRESS_BYTES) return null;
  return codecFor(length).encode(1, frames, length - headroom - 1, headroom, allocateZeroed);
}

/** Returns false unless `elements` are valid and fill `plain` exactly. */
export function decodeBlock(elements: Uint8Array, plain: Uint8Array): boolean {
  return codecFor(Math.max(elements.length, plain.length)).decode(elements, plain);
}

/** The size of the frames as one block of the fastest level, which other levels rarely exceed. */
export function compressedSize(frames: readonly Uint8Array[]): number {
  return encodeBlock(frames, 0)?.length ?? lengthOf(frames);
}

function lengthOf(frames: readonly Uint8Array[]): number {
  return frames.reduce((sum, frame) => sum + frame.length, 0);
}

/**
 * Marks a log as compressed, and is an argument of `S2Encoder`. The encoders keep their own tables,
 * so the members remain only for programs that read them.
 */
export class S2Workspace {
  #fast: Int32Array | null = null;
  #head: Int32Array | null = null;
  #previous: Int32Array | null = null;

  /** @deprecated No encoder uses it. */
  get fast(): Int32Array {
    return (this.#fast ??= new Int32Array(1 << 14));
  }

  /** @deprecated No encoder uses it. */
  get head(): Int32Array {
    return (this.#head ??= new Int32Array(1 << 15));
  }

  /** @deprecated No encoder uses it. */
  get previous(): Int32Array {
    return (this.#previous ??= new Int32Array(1 << 16));
  }
}
