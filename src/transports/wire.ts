/**
 * What every transport looks like from above: one open byte stream. TCP, TLS, WebSocket and the in-process
 * pair all implement `Wire`; the server layer joins it to an engine's link.
 *
 * A wire is born silent: nothing is delivered before the first `resume()`, so its owner can open the link,
 * write INFO and run a TLS or WebSocket handshake first. `closed` is reported in any case, exactly once.
 */
import type { ClosedState, CompressionMode, TlsState } from "../core/index.ts";

export interface Wire {
  readonly remoteHost: string;
  readonly remotePort: number;
  /** Who hears of this wire; may be replaced between events (a layer on top, a link that opened). */
  handler: WireHandler;
  /** Sends a frame; returns the bytes still held here (0: all taken by the kernel, the buffer is free again). */
  write(frame: Uint8Array): number;
  writev(frames: readonly Uint8Array[]): number;
  pause(): void;
  resume(): void;
  /**
   * Sends what is held, then closes; gives up and destroys after `timeoutMs`. A WebSocket tells its peer
   * `reason` in a Close frame.
   */
  end(timeoutMs: number, reason?: ClosedState): void;
  /** Closes at once, dropping what is held. */
  destroy(): void;
  /** After `end` or `destroy`: calls `then` when the stream is gone, whoever its handler is by then. */
  whenClosed(then: () => void): void;
  /** From the next written (or received) chunk on, this direction is S2-framed. */
  compress(direction: "write" | "read", mode: CompressionMode): void;
  /** Bytes held here and not yet taken by the kernel. */
  readonly queued: number;
  /** Changes whenever the kernel takes bytes, be it a part of what was written. */
  readonly progress: number;
  readonly tls: TlsState | null;
}

/** How a wire reports. */
export type Party = readonly [account: object, user: string];

/** The bound on what is still read of sockets whose peers have left. */
export interface LastInput {
  /** Bytes, of all such sockets at one moment. */
  readonly most: number;
  /** There was more, and it is lost. */
  reached(): void;
}

/** Whether a connection was closed because its peer exceeded the limit `tls_records`. */
export const isTlsRecordsError = (error: Error | null): boolean =>
  error !== null && "bound" in error && error.bound === "tls_records";

/** Ignores all events: the handler of a wire that has no owner yet. */
export const NO_HANDLER: WireHandler = { data: () => {}, drained: () => {}, closed: () => {} };

export interface WireHandler {
  /** The chunk is borrowed for the call: its memory is read into again afterwards. */
  data(chunk: Uint8Array): void;
  /**
   * The most that a compressed block or message may unpack to now, after `unpacked` bytes so far. 0: nothing is unpacked
   * before the next `resume`, which is also what holds where this is missing.
   */
  room?(unpacked: number): number;
  /** Whose share long work on its input counts towards. */
  party?(): Party;
  /** A block or message was refused for its size; the wire closes. */
  tooLarge?(): void;
  /** A write has failed, and what the peer sent before is read. Where this is missing, one buffer is. */
  lastInput?(): LastInput | undefined;
  /** The socket has gone: whether so many bytes that were read of it may wait for their turns, and `closed` behind them. */
  mayKeep?(bytes: number, error: Error | null): boolean;
  /**
   * `queued` bytes are held here: a write was taken late, or the wire answered its peer by itself. Called at least when
   * it reaches 0.
   */
  drained(queued: number): void;
  /**
   * The peer sends no more, but may still read: whoever hears of it calls `end`. Where this is missing, the stream is
   * closed at once.
   */
  ended?(): void;
  /** The stream is gone: null = the peer or we ended it, else the error. Called exactly once. */
  closed(error: Error | null): void;
}
