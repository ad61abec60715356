/**
 * Limits the decompression of untrusted input: S2 blocks and WebSocket frames. A decoder calls
 * `room` before each block or frame. It therefore stops when the link pauses, closes or waits for a
 * login decision, never decompresses a block larger than the link accepts, and yields to the event
 * loop after a fixed number of bytes. The remaining input stays compressed, and the socket is not
 * read meanwhile.
 */
import { ByteWriter } from "../../core/bytes/byte-writer.ts";
import { Spare } from "../../core/bytes/spare.ts";
import { setImmediate } from "../timers.ts";

/** The bytes that one wire may decompress in one event loop iteration. */
const TURN_BYTES = 1024 * 1024;
/** The fixed cost of a block or frame, in bytes, however small it is. */
const UNIT_BYTES = 1024;
/** A busy link buffers input in every iteration, so it reuses this buffer. */
const spareRest = new Spare<ByteWriter>();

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
  /** The buffered input. Its bytes from `#restStart` on are still to be decoded. */
  #rest: ByteWriter | null = null;
  #restStart = 0;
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
    return this.#rest?.memory ?? 0;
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
    if (this.#rest !== null) return this.#append(this.#rest, chunk);
    const taken = this.#run(chunk);
    if (taken === chunk.length && !this.#isSuspended) return;
    // A link that has paused may wait for long, so it must not keep the large spare buffer.
    const spare = this.#left <= 0 && !this.#isSuspended ? spareRest.take() : undefined;
    this.#hold((spare ?? new ByteWriter()).put(chunk, taken), 0);
    this.#host.flow();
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
    const start = this.#restStart + this.#run(rest.bytes.subarray(this.#restStart, rest.length));
    if (start < rest.length || this.#isSuspended) this.#hold(rest, start);
    else {
      rest.length = 0;
      spareRest.give(rest);
    }
    this.#host.flow();
    if (this.#afterRest !== null) this.afterRest(this.#afterRest);
  }

  #run(chunk: Uint8Array): number {
    this.#left = TURN_BYTES;
    return this.#host.decompress(chunk);
  }

  #hold(rest: ByteWriter, start: number): void {
    this.#rest = rest;
    this.#restStart = start;
    // If the budget is not used up, the reader has paused and calls `resume` itself.
    if (this.#left <= 0) this.resume();
  }

  /** Removes the decoded bytes first, so that the buffer grows only with the waiting ones. */
  #append(rest: ByteWriter, chunk: Uint8Array): void {
    if (this.#restStart > 0) rest.bytes.copyWithin(0, this.#restStart, rest.length);
    rest.length -= this.#restStart;
    this.#restStart = 0;
    rest.put(chunk);
  }
}

function runRest(guard: DecompressionGuard): void {
  guard.runRest();
}
