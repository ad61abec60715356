/**
 * Limits the decompression of untrusted input: S2 blocks and WebSocket frames. A decoder calls
 * `room` before each block or frame. It therefore stops when the link pauses, closes or waits for a
 * login decision, never decompresses a block larger than the link accepts, and yields to the event
 * loop after a fixed number of bytes. The remaining input stays compressed, and the socket is not
 * read meanwhile.
 */
import { setImmediate } from "../timers.ts";

/** The bytes that one wire may decompress in one event loop iteration. */
const TURN_BYTES = 1024 * 1024;
/** The fixed cost of a block or frame, in bytes, however small it is. */
const UNIT_BYTES = 1024;

export interface Decompressor {
  /** Decodes `chunk` while there is room. Returns the number of bytes consumed. */
  decompress(chunk: Uint8Array): number;
  /**
   * The size limit for the next block, after `decompressed` bytes so far; 0 while reading is
   * paused.
   */
  readerRoom(decompressed: number): number;
  /** Pauses the source while the guard `isHolding`, and otherwise resumes it. */
  flow(): void;
}

export class DecompressionGuard {
  readonly #host: Decompressor;
  /** The compressed input that is still to be decoded, in a buffer that the guard owns. */
  #rest: Uint8Array | null = null;
  #left = 0;
  #decompressed = 0;
  #isScheduled = false;
  #isSuspended = false;
  #afterRest: (() => void) | null = null;

  constructor(host: Decompressor) {
    this.#host = host;
  }

  get isHolding(): boolean {
    return this.#rest !== null;
  }

  /** The memory of the buffered input. */
  get held(): number {
    return this.#rest?.buffer.byteLength ?? 0;
  }

  /** The size limit for the next block or frame; 0 means that it must wait. */
  room(): number {
    return this.#left > 0 ? this.#host.readerRoom(this.#decompressed) : 0;
  }

  /** Charges a decompressed block or frame. `more` is any extra cost, expressed in bytes. */
  spend(bytes: number, more = 0): void {
    this.#decompressed += bytes;
    this.#left -= bytes + more + UNIT_BYTES;
  }

  /** Decodes a chunk. The chunk is borrowed, so any remainder is copied. */
  feed(chunk: Uint8Array): void {
    if (this.#rest === null) this.#run(chunk, false);
    else this.#rest = Buffer.concat([this.#rest, chunk]);
  }

  /** Decodes the buffered input in a later iteration. Call it when the reader resumes. */
  resume(): void {
    if (this.#rest === null || this.#isScheduled || this.#isSuspended) return;
    this.#isScheduled = true;
    setImmediate(runRest, this);
  }

  /** Stops calling the decoder until `unsuspend`, while it waits for another thread. */
  suspend(): void {
    this.#isSuspended = true;
    this.#left = 0;
  }

  /** Calls the decoder again as soon as there is room, even if no input is buffered. */
  unsuspend(): void {
    this.#isSuspended = false;
    this.resume();
  }

  /**
   * Calls `then` once no input is buffered. With TLS, a stream can end while its socket is paused.
   */
  afterRest(then: () => void): void {
    this.#afterRest = this.isHolding ? then : null;
    if (!this.isHolding) then();
  }

  /** @internal */
  runRest(): void {
    this.#isScheduled = false;
    const rest = this.#rest;
    if (rest === null || this.#isSuspended || this.#host.readerRoom(this.#decompressed) === 0)
      return;
    this.#rest = null;
    this.#run(rest, true);
    this.#host.flow();
    if (this.#afterRest !== null) this.afterRest(this.#afterRest);
  }

  #run(chunk: Uint8Array, isOurs: boolean): void {
    this.#left = TURN_BYTES;
    const taken = this.#host.decompress(chunk);
    if (taken === chunk.length && !this.#isSuspended) return;
    const rest = chunk.subarray(taken);
    // Do not use `slice`: on a Buffer it returns a view of the borrowed memory.
    this.#rest = isOurs ? rest : new Uint8Array(rest);
    if (!isOurs) this.#host.flow();
    // If the budget is not used up, the reader has paused and calls `resume` itself.
    if (this.#left <= 0) this.resume();
  }
}

function runRest(guard: DecompressionGuard): void {
  guard.runRest();
}
