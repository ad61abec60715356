/**
 * Runs the WebAssembly module of `assembly/`. HOT PATH on links with S2 framing.
 *
 * A thread has one instance. Each call copies its input into the module's memory and its result
 * out, so no caller ever holds a view of that memory. The memory has a fixed size, and a page of it
 * takes RAM only once a block has reached it.
 */
import { decodeBase64Url } from "../base64.ts";
import { type Allocate, type BlockCodec, MAX_BLOCK_BYTES } from "./format.ts";
import { WASM_BASE64URL } from "./wasm-binary.ts";

const PAGE_BYTES = 64 * 1024;
/** A block in both forms. The encoded one may be up to half as long again. */
const DATA_BYTES = 2.5 * MAX_BLOCK_BYTES;
/** `crc32c` takes its input in pieces that stay in the CPU's cache. */
const CRC_PIECE_BYTES = 128 * 1024;

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly DATA: { readonly value: number };
  readonly SLACK_BYTES: { readonly value: number };
  encode(start: number, end: number, output: number, level: number): number;
  decode(input: number, inputEnd: number, output: number, outputEnd: number): number;
  crc32c(start: number, end: number, seed: number): number;
}

/** The members of `WebAssembly` that are used. The core's `lib` does not declare them. */
interface WebAssemblyApi {
  readonly Module: new (binary: Uint8Array | null) => object;
  readonly Instance: new (module: object) => { readonly exports: Exports };
}

class WasmCodec implements BlockCodec {
  checksum = 0;
  readonly #module: Exports;
  readonly #memory: Uint8Array;
  readonly #start: number;
  readonly #slack: number;

  constructor() {
    const { Module, Instance } = Reflect.get(globalThis, "WebAssembly") as WebAssemblyApi;
    this.#module = new Instance(new Module(decodeBase64Url(WASM_BASE64URL))).exports;
    this.#module.memory.grow(DATA_BYTES / PAGE_BYTES);
    this.#memory = new Uint8Array(this.#module.memory.buffer);
    this.#start = this.#module.DATA.value;
    this.#slack = this.#module.SLACK_BYTES.value;
  }

  encode(
    level: number,
    frames: readonly Uint8Array[],
    maxBytes: number,
    headroom: number,
    allocate: Allocate,
  ): Uint8Array | null {
    let end = this.#start;
    for (const frame of frames) {
      this.#memory.set(frame, end);
      end += frame.length;
    }
    const output = end + this.#slack;
    const outputEnd = this.#module.encode(this.#start, end, output, level);
    this.checksum = this.#module.crc32c(this.#start, end, 0);
    if (outputEnd - output > maxBytes) return null;
    const encoded = allocate(headroom + outputEnd - output);
    encoded.set(this.#memory.subarray(output, outputEnd), headroom);
    return encoded;
  }

  decode(elements: Uint8Array, plain: Uint8Array): boolean {
    const output = this.#start + elements.length + this.#slack;
    const outputEnd = output + plain.length;
    if (outputEnd + this.#slack > this.#memory.length) return false;
    this.#memory.set(elements, this.#start);
    if (this.#module.decode(this.#start, output - this.#slack, output, outputEnd) === 0)
      return false;
    plain.set(this.#memory.subarray(output, outputEnd));
    this.checksum = this.#module.crc32c(output, outputEnd, 0);
    return true;
  }

  crc32c(bytes: Uint8Array, start: number, end: number, seed: number): number {
    let crc = seed;
    for (let at = start; at < end; at += CRC_PIECE_BYTES) {
      const length = Math.min(CRC_PIECE_BYTES, end - at);
      this.#memory.set(bytes.subarray(at, at + length), this.#start);
      crc = this.#module.crc32c(this.#start, this.#start + length, crc);
    }
    return crc;
  }
}

let instance: WasmCodec | null | undefined;

/** The thread's instance, which the first call compiles. Null where WebAssembly cannot run. */
export function wasmCodec(): WasmCodec | null {
  if (instance !== undefined) return instance;
  try {
    return (instance = new WasmCodec());
  } catch {
    // Node runs with `--jitless`, the CPU has no SIMD, the address space is limited, or a page's
    // Content-Security-Policy forbids it.
    return (instance = null);
  }
}
