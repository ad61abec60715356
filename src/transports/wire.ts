/**
 * The interface of every transport: one open byte stream. TCP, TLS, WebSocket and the in-process
 * pair all implement `Wire`, and the server layer connects it to a link of the engine.
 *
 * A new wire delivers nothing before the first `resume()`, so its owner can open the link, write
 * INFO and run a TLS or WebSocket handshake first. `closed` is always reported, exactly once.
 */
import type { ClosedState, CompressionMode, TlsState, WireMeter } from "../core/index.ts";

export interface Wire {
  readonly remoteHost: string;
  readonly remotePort: number;
  /** Receives the wire's events. It may be replaced between events, for example by an upgrade. */
  handler: WireHandler;
  /** Sends a frame and returns the bytes still queued. At 0, the caller may reuse its buffer. */
  write(frame: Uint8Array): number;
  writev(frames: readonly Uint8Array[]): number;
  pause(): void;
  resume(): void;
  /**
   * Flushes the queued output and closes, or destroys the wire after `timeoutMs`. A WebSocket sends
   * `reason` in its Close frame. With `awaitsPeer`, the socket stays open until the peer closes it,
   * because input to a closed socket would make the kernel discard what it has not sent yet.
   */
  end(timeoutMs: number, reason?: ClosedState, awaitsPeer?: boolean): void;
  /** Closes at once and drops the queued output. */
  destroy(): void;
  /** Calls `then` when the stream has closed after `end` or `destroy`, whatever its handler is. */
  whenClosed(then: () => void): void;
  /** From the next written (or received) chunk on, this direction is S2-framed. */
  compress(direction: "write" | "read", mode: CompressionMode): void;
  /** The bytes that are queued here and that the kernel has not accepted yet. */
  readonly queued: number;
  /** A counter that changes whenever output makes progress, even within one write. */
  readonly progress: number;
  readonly tls: TlsState | null;
  /** Absent if the wire neither compresses nor adds framing, or cannot tell. */
  readonly meter?: TransportMeter;
}

export interface TransportMeter extends Omit<WireMeter, "traffic"> {
  /** The TCP payload so far, including handshakes. */
  tcpBytes(way: "in" | "out"): number;
}

/** The account and user that a connection's work is charged to, for fair queueing. */
export type Party = readonly [account: object, user: string];

/** The limit on input that is still read from sockets after their peers have disconnected. */
export interface LastInput {
  /** The total bytes for all such sockets in one event loop iteration. */
  readonly maxBytes: number;
  /** Called when input was dropped because of the limit. */
  reached(): void;
}

/** Whether a connection was closed because its peer exceeded the limit `tls_records`. */
export const isTlsRecordsError = (error: Error | null): boolean =>
  error !== null && "limit" in error && error.limit === "tls_records";

/** Ignores all events: the handler of a wire that has no owner yet. */
export const NO_HANDLER: WireHandler = { data: () => {}, drained: () => {}, closed: () => {} };

export interface WireHandler {
  /** The chunk is valid only during the call, because its buffer is reused. */
  data(chunk: Uint8Array): void;
  /**
   * The size limit for the next decompressed block or message, after `decompressed` bytes so far.
   * With 0, or without this method, nothing is decompressed before the next `resume`.
   */
  room?(decompressed: number): number;
  /** Who is charged for long work on this wire's input. */
  party?(): Party;
  /** Called when a block or message exceeds its size limit. The wire then closes. */
  tooLarge?(): void;
  /** The limit for recovering unread input after a failed write. Without it, one buffer is read. */
  lastInput?(): LastInput | undefined;
  /**
   * Called when the socket closes with `bytes` of input still buffered. Return true to have that
   * input delivered before `closed`.
   */
  mayKeep?(bytes: number, error: Error | null): boolean;
  /**
   * Reports the bytes still queued, after a delayed write or one that the wire made itself. It is
   * called at least when the number reaches 0.
   */
  drained(queued: number): void;
  /**
   * The peer has closed its sending side but may still read. The handler must call `end`. Without
   * this method, the wire closes by itself.
   */
  ended?(): void;
  /**
   * The stream has closed; `error` is null for a normal close by either side. Called exactly once.
   */
  closed(error: Error | null): void;
}
