/**
 * A pair of wires inside one process. Each receives the other's writes in a later task of the given
 * scheduler: a microtask in a server, or virtual time in a simulation. It uses no platform API.
 *
 * A write copies its bytes, so the writer can reuse its buffer at once. Unread bytes count as
 * `queued` for the writer, so backpressure works as on a socket. `compress` does nothing on either
 * end.
 */
import type { ClosedState, CompressionMode, TlsState } from "../../core/index.ts";

export interface MemoryWireHandler {
  /** The chunk is borrowed for the call. */
  data(chunk: Uint8Array): void;
  drained(queued: number): void;
  closed(error: Error | null): void;
}

export interface MemoryWireOptions {
  /** Runs tasks soon and in order, but never synchronously. */
  readonly schedule: (task: () => void) => void;
  /** The `remoteHost` of both ends; `pipe` by default. */
  readonly host?: string;
  /** The maximum size of a delivered chunk. */
  readonly maxChunkBytes?: number;
}

const DEFAULT_MAX_CHUNK_BYTES = 64 * 1024;

/** One end of a pair. It has the same shape as `Wire`. */
export class MemoryWire {
  readonly remoteHost: string;
  readonly remotePort = 0;
  readonly tls: TlsState | null = null;
  handler: MemoryWireHandler;
  readonly #schedule: (task: () => void) => void;
  readonly #maxChunkBytes: number;
  #peer: MemoryWire | null = null;
  /** Written by the peer and not delivered yet. */
  #incoming: Uint8Array[] = [];
  #incomingBytes = 0;
  #paused = true;
  #scheduled = false;
  #peerEnded = false;
  #state: "open" | "ending" | "closed" = "open";
  #afterClose: (() => void) | null = null;

  constructor(options: MemoryWireOptions, handler: MemoryWireHandler) {
    this.remoteHost = options.host ?? "pipe";
    this.handler = handler;
    this.#schedule = options.schedule;
    this.#maxChunkBytes = options.maxChunkBytes ?? DEFAULT_MAX_CHUNK_BYTES;
  }

  /** @internal */
  static join(a: MemoryWire, b: MemoryWire): void {
    a.#peer = b;
    b.#peer = a;
  }

  get progress(): number {
    return this.queued;
  }

  /** The bytes that the peer has not read yet. */
  get queued(): number {
    return this.#peer === null ? 0 : this.#peer.#incomingBytes;
  }

  /** Whether the peer has paused reading. */
  get isHeldBack(): boolean {
    return this.#peer !== null && this.#peer.#paused;
  }

  write(frame: Uint8Array): number {
    const peer = this.#peer;
    if (this.#state !== "open" || peer === null) return 0;
    peer.#accept(frame);
    return this.queued;
  }

  writev(frames: readonly Uint8Array[]): number {
    for (const frame of frames) this.write(frame);
    return this.queued;
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    if (this.#incoming.length > 0 || this.#peerEnded) this.#wake();
  }

  /**
   * Closes after the peer has read everything. There is no timeout, because no network is involved.
   */
  end(_timeoutMs: number, _reason?: ClosedState): void {
    if (this.#state !== "open") return;
    this.#state = "ending";
    const peer = this.#peer;
    if (peer !== null) peer.#endOfPeer();
    this.#schedule(() => this.#close());
  }

  destroy(): void {
    if (this.#state === "closed") return;
    const peer = this.#peer;
    if (peer !== null && this.#state === "open") {
      peer.#incoming = [];
      peer.#incomingBytes = 0;
      peer.#endOfPeer();
    }
    this.#state = "ending";
    this.#incoming = [];
    this.#incomingBytes = 0;
    this.#schedule(() => this.#close());
  }

  whenClosed(then: () => void): void {
    if (this.#state === "closed") then();
    else this.#afterClose = then;
  }

  compress(_direction: "write" | "read", _mode: CompressionMode): void {}

  #accept(frame: Uint8Array): void {
    if (this.#state !== "open") return;
    for (let at = 0; at < frame.length; at += this.#maxChunkBytes) {
      // Do not use `slice`: on a Buffer it returns a view of the writer's memory.
      this.#incoming.push(new Uint8Array(frame.subarray(at, at + this.#maxChunkBytes)));
    }
    this.#incomingBytes += frame.length;
    this.#wake();
  }

  #endOfPeer(): void {
    this.#peerEnded = true;
    this.#wake();
  }

  #wake(): void {
    if (this.#scheduled || this.#paused || this.#state === "closed") return;
    this.#scheduled = true;
    this.#schedule(() => {
      this.#scheduled = false;
      this.#deliver();
    });
  }

  #deliver(): void {
    const chunks = this.#incoming;
    let next = 0;
    let taken = 0;
    while (next < chunks.length && !this.#paused && this.#state === "open") {
      const chunk = chunks[next++];
      if (chunk === undefined) break;
      taken += chunk.length;
      this.#incomingBytes -= chunk.length;
      this.handler.data(chunk);
    }
    // `destroy` inside `data` may have replaced the queue.
    if (chunks === this.#incoming) this.#incoming = chunks.slice(next);
    const peer = this.#peer;
    if (taken > 0 && peer !== null && peer.#state === "open") {
      peer.handler.drained(this.#incomingBytes);
    }
    if (this.#incoming.length > 0) this.#wake();
    else if (this.#peerEnded && !this.#paused) this.#close();
  }

  #close(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#incoming = [];
    this.#incomingBytes = 0;
    const peer = this.#peer;
    this.#peer = null;
    if (peer !== null && !peer.#peerEnded) peer.#endOfPeer();
    this.handler.closed(null);
    this.#afterClose?.();
  }
}

export interface MemoryPair {
  readonly a: MemoryWire;
  readonly b: MemoryWire;
}

/** Two joined wires; neither delivers anything before its `resume()`. */
export function memoryPair(
  options: MemoryWireOptions,
  aHandler: MemoryWireHandler,
  bHandler: MemoryWireHandler,
): MemoryPair {
  const a = new MemoryWire(options, aHandler);
  const b = new MemoryWire(options, bHandler);
  MemoryWire.join(a, b);
  return { a, b };
}
