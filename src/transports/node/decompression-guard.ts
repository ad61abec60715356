/**
 * The one gate that everything passes which unpacks what strangers send: S2 blocks and WebSocket frames. A decoder asks
 * for `room` before each of them, so it stops where the link pauses, closes or waits for its verdict, unpacks no block
 * that is larger than the link takes now, and leaves the thread to others after a turn's worth of bytes. What it has not
 * taken stays packed, and nothing more is read in the meantime.
 */
import { setImmediate } from "../timers.ts";

/** What one turn of the event loop may unpack for one wire. */
const TURN_BYTES = 1024 * 1024;
/** A block or frame costs time however little is in it. */
const UNIT_BYTES = 1024;

export interface Unpacking {
  /** Decodes `chunk` as long as there is room; returns how much of it is done with. */
  unpack(chunk: Uint8Array): number;
  /** The most that a block may unpack to now, after `unpacked` bytes so far; 0 while nobody reads. */
  readerRoom(unpacked: number): number;
  /** Reads on from the source, or not while `isHolding`. */
  flow(): void;
}

export class DecompressionGuard {
  readonly #host: Unpacking;
  /** Packed bytes that wait, in memory of our own. */
  #rest: Uint8Array | null = null;
  #left = 0;
  #unpacked = 0;
  #isScheduled = false;
  #isSuspended = false;
  #afterRest: (() => void) | null = null;

  constructor(host: Unpacking) {
    this.#host = host;
  }

  get isHolding(): boolean {
    return this.#rest !== null;
  }

  /** The memory of what waits. */
  get held(): number {
    return this.#rest?.buffer.byteLength ?? 0;
  }

  /** What the next block or frame may unpack to; 0: it must wait. */
  room(): number {
    return this.#left > 0 ? this.#host.readerRoom(this.#unpacked) : 0;
  }

  /** A block or frame of so many bytes was unpacked; `more`: what it cost besides, in bytes of a turn. */
  spend(bytes: number, more = 0): void {
    this.#unpacked += bytes;
    this.#left -= bytes + more + UNIT_BYTES;
  }

  /** Takes a borrowed chunk. */
  feed(chunk: Uint8Array): void {
    if (this.#rest === null) this.#run(chunk, false);
    else this.#rest = Buffer.concat([this.#rest, chunk]);
  }

  /** The reader takes bytes again: what waits is unpacked in a later turn. */
  resume(): void {
    if (this.#rest === null || this.#isScheduled || this.#isSuspended) return;
    this.#isScheduled = true;
    setImmediate(runRest, this);
  }

  /** The decoder waits for another thread: it counts as holding, and is not called before `goOn`. */
  suspend(): void {
    this.#isSuspended = true;
    this.#left = 0;
  }

  /** The decoder is called once there is room, also if no bytes wait. */
  goOn(): void {
    this.#isSuspended = false;
    this.resume();
  }

  /** Calls `then` once nothing waits. Under TLS the end of a stream comes also while its socket is paused. */
  afterRest(then: () => void): void {
    this.#afterRest = this.isHolding ? then : null;
    if (!this.isHolding) then();
  }

  /** @internal */
  runRest(): void {
    this.#isScheduled = false;
    const rest = this.#rest;
    if (rest === null || this.#isSuspended || this.#host.readerRoom(this.#unpacked) === 0) return;
    this.#rest = null;
    this.#run(rest, true);
    this.#host.flow();
    if (this.#afterRest !== null) this.afterRest(this.#afterRest);
  }

  #run(chunk: Uint8Array, isOurs: boolean): void {
    this.#left = TURN_BYTES;
    const taken = this.#host.unpack(chunk);
    if (taken === chunk.length && !this.#isSuspended) return;
    const rest = chunk.subarray(taken);
    // Not `slice`: a Buffer's would still be a view of the borrowed memory.
    this.#rest = isOurs ? rest : new Uint8Array(rest);
    if (!isOurs) this.#host.flow();
    // Otherwise the reader says when it goes on.
    if (this.#left <= 0) this.resume();
  }
}

function runRest(unpacker: DecompressionGuard): void {
  unpacker.runRest();
}
