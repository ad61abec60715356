/**
 * CRC-32C of long inputs with WebAssembly SIMD, assembled from the instructions below at first use.
 * HOT PATH: leaf links with S2 framing. Without WebAssembly it falls back to `crc32c`.
 *
 * WebAssembly has no CRC or carry-less multiply instruction, so the input is first shortened with
 * XOR alone. The CRC polynomial divides x^209 + x^144 + x^54 + x^39 + x^14 + 1, and therefore also
 * that polynomial in x^128. Removing a 16-byte vector and adding it to the vectors 65, 155, 170, 195
 * and 209 places later thus leaves the CRC unchanged. Only the last 209 vectors then need tables.
 */
import { crc32c } from "../../core/bytes/crc32c.ts";

const VECTOR_BYTES = 16;
const DISTANCES = [65, 155, 170, 195, 209].map((vectors) => vectors * VECTOR_BYTES);
const SPAN = Math.max(...DISTANCES);
/** For shorter input, the tables alone are as fast. */
const MIN_BYTES = 2 * SPAN;
/** The input is folded in pieces that stay in the L1 cache. */
const PIECE_BYTES = 16 * 1024;

/** The memory holds the last `SPAN` folded bytes, followed by the current piece. */
interface Folder {
  readonly memory: Uint8Array;
  /** Adds the earlier vectors to each vector of a piece of `length` bytes, and stores at `to`. */
  readonly fold: (length: number, to: number) => void;
}

let folder: Folder | null | undefined;

/** The same as `crc32c`. */
export function fastCrc32c(bytes: Uint8Array, start: number, end: number, seed: number): number {
  if (end - start < MIN_BYTES) return crc32c(bytes, start, end, seed);
  if (folder === undefined) folder = instantiate();
  if (folder === null) return crc32c(bytes, start, end, seed);
  const { memory, fold } = folder;
  // The odd bytes come first, so that whole vectors remain.
  let at = start + ((end - start) % VECTOR_BYTES);
  let state = ~crc32c(bytes, start, at, seed);
  memory.fill(0, 0, SPAN);
  for (const tail = end - SPAN; at < tail;) {
    const length = Math.min(PIECE_BYTES, tail - at);
    memory.set(bytes.subarray(at, at + length), SPAN);
    // A CRC's state is equivalent to adding it to the next four bytes.
    for (let i = SPAN; state !== 0; state >>>= 8, i++) memory[i] = (memory[i] as number) ^ state;
    fold(length, SPAN);
    memory.copyWithin(0, length, length + SPAN);
    at += length;
  }
  // The last vectors are kept, so they must not be added to each other: fold into a separate place.
  memory.fill(0, SPAN, 2 * SPAN);
  memory.set(bytes.subarray(at, end), 2 * SPAN);
  fold(SPAN, 2 * SPAN);
  return crc32c(memory, 2 * SPAN, 3 * SPAN, ~0);
}

/** The members of `WebAssembly` that are used. Node's types do not declare it. */
interface WebAssemblyApi {
  readonly Module: new (binary: Uint8Array) => object;
  readonly Instance: new (module: object) => {
    readonly exports: { readonly memory: { buffer: ArrayBuffer }; readonly fold: Folder["fold"] };
  };
}

function instantiate(): Folder | null {
  try {
    const { Module, Instance } = Reflect.get(globalThis, "WebAssembly") as WebAssemblyApi;
    const { memory, fold } = new Instance(new Module(assemble())).exports;
    return { memory: new Uint8Array(memory.buffer), fold };
  } catch {
    // Node runs with `--jitless`, the CPU has no SIMD, or the address space is limited.
    return null;
  }
}

const I32 = 0x7f;
const [LENGTH, TO, AT] = [0, 1, 2];
const LOOP = [0x03, 0x40];
const END = [0x0b];
const REPEAT_IF = [0x0d, 0];
const I32_ADD = [0x6a];
const I32_LESS = [0x49];
const V128_XOR = [0xfd, 0x51];
const get = (local: number): number[] => [0x20, local];
const set = (local: number): number[] => [0x21, local];
const v128Load = (offset: number): number[] => [0xfd, 0x00, 4, ...leb128(offset)];
const V128_STORE = [0xfd, 0x0b, 4, 0];
const nextVector = (local: number): number[] =>
  [get(local), [0x41, VECTOR_BYTES], I32_ADD, set(local)].flat();

/** The binary of a module that exports one page of memory and `fold`. */
function assemble(): Uint8Array {
  // do { m[to] ^= m[at + SPAN - distance] for each distance; to += 16; at += 16 } while (at < length)
  const code = [
    LOOP,
    get(TO),
    get(TO),
    v128Load(0),
    ...DISTANCES.flatMap((distance) => [get(AT), v128Load(SPAN - distance), V128_XOR]),
    V128_STORE,
    nextVector(TO),
    nextVector(AT),
    get(AT),
    get(LENGTH),
    I32_LESS,
    REPEAT_IF,
    END,
    END,
  ].flat();
  const name = (text: string): number[] => sized([...Buffer.from(text)]);
  const header = [...Buffer.from("\0asm"), 1, 0, 0, 0];
  const types = [1, ...sized([1, 0x60, 2, I32, I32, 0])];
  const functions = [3, ...sized([1, 0])];
  const memories = [5, ...sized([1, 1, 1, 1])];
  const exported = [7, ...sized([2, ...name("fold"), 0, 0, ...name("memory"), 2, 0])];
  const bodies = [10, ...sized([1, ...sized([1, 1, I32, ...code])])];
  return Uint8Array.from([header, types, functions, memories, exported, bodies].flat());
}

function sized(bytes: readonly number[]): number[] {
  return [...leb128(bytes.length), ...bytes];
}

function leb128(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...leb128(value >> 7)];
}
