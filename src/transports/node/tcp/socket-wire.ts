/**
 * A TCP or TLS socket as a `Wire`. HOT PATH (every bench row that uses a socket).
 *
 * All sockets of the thread read into one shared buffer (Node's `onread`). This allocates nothing
 * per chunk, and reads two to three times as many bytes per CPU second as `data` events. An accepted
 * socket's handle has to move to a new `net.Socket` for that. If the handle is not as expected, the
 * wire falls back to `data` events.
 *
 * Each connection has one closure, the write callback. Event listeners are shared functions.
 */
import type { BoundSocket, Server, Socket } from "node:net";
import { Socket as NetSocket } from "node:net";
import {
  plainAddress,
  nextState,
  type ClosedState,
  type CompressionMode,
  type SendQueueReport,
  type StateTable,
  type TlsState,
} from "../../../core/index.ts";
import { reportOn, type SendQueue, watchSendQueue } from "./send-queues.ts";
import { stayAwake } from "./busy-poll.ts";
import { isTcpHandle, kernelTook, type TcpHandle, unread } from "./tcp-handle.ts";
import { S2Reader, S2Writer, sizeOnWire } from "../s2-stream.ts";
import { addRecord, deliverRecords } from "../tls/record-batch.ts";
import { readInto } from "../tls/tls-read.ts";
import type { TransportMeter, Wire, WireHandler } from "../../wire.ts";
import { clearTimeout, nextTick, setImmediate, setTimeout } from "../../timers.ts";
import { detachHandle, handleOf, memberOf, tcpHandleOf } from "../handle.ts";
import { RUNTIME } from "../runtime.ts";

/** Larger reads save system calls, but above this size a chunk no longer fits the L2 cache. */
const READ_BUFFER_BYTES = 256 * 1024;
/** How long a flushed socket waits for the peer's FIN. Closing earlier could lose the last -ERR. */
const LINGER_MS = 100;
/** How long to flush to a half-closed peer if the handler has no `ended` method. */
const FLUSH_AFTER_EOF_MS = 2000;

/** Sockets that filled the buffer in this turn of the event loop. */
const yielding: OwnedSocket[] = [];
const readBuffer = new Uint8Array(READ_BUFFER_BYTES);
const NOTHING = new Uint8Array(0);
/** The header and authentication tag of a TLS 1.3 record. */
const TLS_RECORD_BYTES = 22;
const SMALL_WRITE = 16 * 1024;
/** Deno cannot start TLS on a socket that reads into the shared buffer, as leaf links need to. */
const CAN_UPGRADE_SHARED = RUNTIME !== "Deno";
const WIRE = Symbol("wire");
/** Set on sockets that read into the shared buffer. */
const SHARED = Symbol("shared");

type OwnedSocket = Socket & { [WIRE]?: SocketWire | undefined; [SHARED]?: boolean };

/** `idle`: not reading yet. `lent`: an upgrade owns the socket. `ending`: input is discarded. */
type SocketState = "idle" | "open" | "lent" | "ending" | "closed";
type SocketEvent = "read" | "lend" | "return" | "end" | "close";

const ENDS = { end: "ending", close: "closed" } as const;

export const SOCKET_LIFE: StateTable<SocketState, SocketEvent> = {
  idle: { ...ENDS, read: "open", lend: "lent" },
  open: { ...ENDS, lend: "lent" },
  lent: { ...ENDS, return: "idle" },
  ending: ENDS,
  closed: {},
};

export class SocketWire implements Wire, SendQueue, TransportMeter {
  handler: WireHandler;
  tls: TlsState | null = null;
  remoteHost: string;
  remotePort: number;
  written = 0;
  #socket: OwnedSocket;
  /** The socket below TLS, whose counters include the handshake and the records. */
  #tcp: Socket;
  #state: SocketState = "idle";
  #queued = 0;
  #paused = true;
  /** Input that was read before the wire opened, or that arrived after a pause. */
  #early: Uint8Array | null = null;
  /** The unread input that was recovered when a write failed. */
  #last: Uint8Array | null = null;
  error: Error | null = null;
  #writer: S2Writer | null = null;
  #reader: S2Reader | null = null;
  /**
   * Destroys a socket that does not close in time. It must be cleared, or it retains the socket.
   */
  #destroyer: NodeJS.Timeout | null = null;
  #isGone = false;
  /** Whether the peer has closed its sending side. */
  #hasEnded = false;
  #hasTls = false;
  /** The bytes that the TCP socket had read at the last TLS record. */
  #encryptedBytes = 0;
  /** The number of pending write callbacks. */
  #callbacks = 0;
  /** How often the peer was seen reading while the kernel accepted no output. */
  #acknowledgements = 0;
  #afterClose: (() => void) | null = null;
  readonly #written: () => void;
  /** Whether another server still tracks the socket, in which case its handle must not be moved. */
  readonly #isForeign: boolean;

  constructor(socket: Socket, handler: WireHandler, isForeign = false) {
    this.handler = handler;
    this.#isForeign = isForeign;
    this.#socket = this.#tcp = socket;
    this.remoteHost = plainAddress(socket.remoteAddress);
    this.remotePort = socket.remotePort ?? 0;
    this.#written = (): void => this.#afterWrite();
    this.#own(socket);
  }

  get localPort(): number {
    return this.#socket.localPort ?? 0;
  }

  /** Whether the wire is closing or closed, so that input is discarded. */
  get isEnding(): boolean {
    return this.#state === "ending" || this.#state === "closed";
  }

  get queued(): number {
    return this.#queued === 0 ? 0 : this.#socket.writableLength;
  }

  get progress(): number {
    return this.taken + this.#acknowledgements;
  }

  get taken(): number {
    return kernelTook(tcpHandleOf(this.#socket));
  }

  get descriptor(): number {
    return Number(memberOf(tcpHandleOf(this.#socket), "fd") ?? -1);
  }

  get meter(): TransportMeter {
    return this;
  }

  get compresses(): boolean {
    return this.#writer !== null && this.#writer.mode !== "s2_uncompressed";
  }

  tcpBytes(way: "in" | "out"): number {
    return way === "in" ? this.#tcp.bytesRead : this.#tcp.bytesWritten;
  }

  compressedSize(frames: readonly Uint8Array[]): number {
    return sizeOnWire(frames, this.compresses);
  }

  sendQueue(): SendQueueReport | null {
    return reportOn(this);
  }

  acknowledged(): void {
    this.#acknowledgements++;
  }

  write(frame: Uint8Array): number {
    if (this.#writer !== null) return this.writev([frame]);
    return this.isEnding ? 0 : this.#writeOne(frame);
  }

  writev(frames: readonly Uint8Array[]): number {
    if (this.isEnding) return 0;
    const pieces = this.#writer?.compress(frames) ?? frames;
    if (pieces.length === 1) return this.#writeOne(pieces[0] as Uint8Array);
    const socket = this.#socket;
    socket.cork();
    for (const piece of pieces) this.#send(piece);
    socket.uncork();
    return this.#sent();
  }

  pause(): void {
    this.#paused = true;
    if (this.#state === "open") this.#socket.pause();
  }

  resume(): void {
    this.#paused = false;
    if (this.#state === "idle") this.#open();
    if (this.#state !== "open") return;
    // After a pause, both the S2 reader and `#early` may hold input. The latter is then appended.
    if (this.#early !== null) nextTick(deliverEarly, this);
    if (this.#reader?.guard.isHolding === true) this.#reader.guard.resume();
    else if (this.#early === null) this.#socket.resume();
  }

  end(timeoutMs: number, _reason?: ClosedState, awaitsPeer = false): void {
    if (this.#state === "ending" || this.#state === "closed") return;
    this.#enter("end");
    const socket = this.#socket;
    if (this.#hasEnded && socket.writableLength === 0) {
      // Both directions are finished, so no graceful shutdown is needed.
      socket.destroy();
      return;
    }
    this.#destroyIn(timeoutMs);
    if (!awaitsPeer) socket.once("finish", () => this.#destroyIn(LINGER_MS));
    socket.end();
    // Keep reading and discarding: closing with unread input sends a reset, which loses the output.
    socket.resume();
  }

  destroy(): void {
    if (this.#state === "closed") return;
    this.#enter("end");
    this.#socket.destroy();
  }

  compress(direction: "write" | "read", mode: CompressionMode): void {
    const framed = mode !== "off" && mode !== "not supported";
    if (direction === "read") {
      this.#reader = framed ? new S2Reader(this) : null;
    } else if (!framed) {
      this.#writer = null;
    } else if (this.#writer === null) {
      this.#writer = new S2Writer(mode);
    } else {
      this.#writer.mode = mode;
    }
  }

  /** Sets the peer's real address, from a PROXY header or a proxy tunnel. */
  setRemote(host: string, port: number): void {
    this.remoteHost = host;
    this.remotePort = port;
  }

  /** Clears `tls`, because the socket's TLS session is with a proxy and not with the peer. */
  tunnelled(): void {
    this.tls = null;
  }

  /**
   * Lends the socket to an upgrade (peek, TLS or HTTP). No data is delivered until `giveBack`, but
   * the wire still reports errors and the end of the socket.
   */
  lend(): Socket {
    if (this.#state === "open") {
      this.#socket.pause();
      this.#socket.removeListener("data", onData);
    }
    if (this.#state === "idle" || this.#state === "open") this.#enter("lend");
    return this.#socket;
  }

  /**
   * Ends a `lend` with the same socket or one that wraps it. Reading starts at the next `resume`.
   */
  giveBack(socket: Socket, tls: TlsState | null = this.tls): void {
    this.tls = tls;
    if (socket !== this.#socket) {
      // Clear text must not be delivered as if it had arrived inside TLS.
      this.#early = null;
      this.#release(this.#socket);
      this.#socket = socket;
      this.#own(socket);
    }
    if (this.#state === "lent") this.#enter("return");
    this.#paused = true;
    if (this.#state === "ending") socket.resume();
  }

  #enter(event: SocketEvent): void {
    this.#state = nextState(SOCKET_LIFE, this.#state, event, "socket");
  }

  #own(socket: OwnedSocket): void {
    this.#hasTls = "encrypted" in socket;
    if (!this.#hasTls) this.#tcp = socket;
    socket[WIRE] = this;
    socket.on("error", onError);
    socket.on("end", onEnd);
    socket.on("close", onClose);
  }

  #release(socket: OwnedSocket): void {
    socket[WIRE] = undefined;
    socket.removeListener("end", onEnd);
    socket.removeListener("close", onClose);
    // `onError` stays, because an error without a listener would be thrown.
  }

  #open(): void {
    this.#enter("read");
    const socket = this.#socket;
    // A half-closed peer may still read.
    socket.allowHalfOpen = true;
    // Bytes that a peek, TLS or the HTTP parser read ahead. Without a size, Node 26 reads one chunk.
    if (socket.readableLength > 0) this.#early = socket.read(socket.readableLength) as Buffer;
    const isShared =
      !this.#isForeign &&
      CAN_UPGRADE_SHARED &&
      (this.#hasTls ? readInto(socket, readBuffer, onDecrypted) : this.#moveHandle(socket));
    if (!isShared) socket.on("data", onData);
    if (socket === this.#socket) socket.pause();
  }

  /**
   * Moves the handle to a new socket that reads into the shared buffer. Returns false if it cannot.
   */
  #moveHandle(old: OwnedSocket): boolean {
    if (old[SHARED] === true) return true;
    // `_handle` is internal to Node, so check every assumption before changing anything.
    const handle = handleOf(old);
    if (!isTcpHandle(handle)) return false;
    if (old.destroyed || old.readableEnded || !old.writable || old.connecting) return false;
    if (old.writableLength > 0) return false;
    handle.readStop();
    handle.reading = false;
    this.#release(old);
    detachHandle(old);
    const socket = sharedSocket(handle);
    this.#socket = socket;
    this.#own(socket);
    return true;
  }

  /**
   * An idle TLS socket encrypts and sends a small frame at once, but confirms that only in the next
   * iteration. Reporting the frame as queued would make the engine track a backlog for every write.
   */
  #writeOne(frame: Uint8Array): number {
    const isAtOnce =
      this.#hasTls && frame.length <= SMALL_WRITE && this.#socket.writableLength === 0;
    this.#send(frame);
    if (isAtOnce && tcpHandleOf(this.#socket)?.writeQueueSize === 0) return (this.#queued = 0);
    return this.#sent();
  }

  /**
   * Writes a frame. Each write callback costs Node a tick, so small writes get none: they usually
   * reach the kernel at once. If one does not, `#sent` adds an empty write with a callback.
   */
  #send(frame: Uint8Array): void {
    this.written += frame.length + (this.#hasTls ? TLS_RECORD_BYTES : 0);
    if (this.#hasTls || frame.length > SMALL_WRITE) {
      this.#callbacks++;
      this.#socket.write(frame, this.#written);
    } else this.#socket.write(frame);
  }

  #sent(): number {
    const queued = this.#socket.writableLength;
    if (queued === 0) this.#writer?.buffers.release();
    if (queued > 0) watchSendQueue(this);
    // Skip a socket that is ending: it would drop its queue and call back at once, in a loop.
    if (queued > 0 && this.#callbacks === 0 && this.#socket.writable) {
      this.#callbacks++;
      this.#socket.write(NOTHING, this.#written);
    }
    return (this.#queued = queued);
  }

  #afterWrite(): void {
    this.#callbacks--;
    if (this.#socket.writableLength === 0) this.#writer?.buffers.release();
    if (this.#queued === 0) return;
    this.#sent();
    if (this.#state !== "closed") this.handler.drained(this.#queued);
  }

  #received(chunk: Uint8Array): void {
    if (this.#state !== "open") return;
    // A full buffer means that more input is ready, so there is no need to poll.
    if (chunk.length < READ_BUFFER_BYTES) stayAwake();
    if (this.#reader === null) {
      this.handler.data(chunk);
      return;
    }
    this.#reader.guard.feed(chunk);
  }

  /**
   * @internal This and the following methods are for the shared event listeners only. Input that
   * was read before a pause is kept until `resume`.
   */
  arrived(chunk: Uint8Array): void {
    if (!this.#paused && this.#early === null) this.#received(chunk);
    else if (this.#state === "open") this.#early = Buffer.concat([this.#early ?? NOTHING, chunk]);
  }

  /** @internal */
  decrypted(record: Uint8Array): void {
    const before = this.#encryptedBytes;
    this.#encryptedBytes = Number(tcpHandleOf(this.#socket)?.bytesRead ?? 0);
    addRecord(this, record, this.#encryptedBytes - before);
  }

  /** @internal */
  readerRoom(decompressed: number): number {
    return this.#state === "open" && !this.#paused ? (this.handler.room?.(decompressed) ?? 0) : 0;
  }

  /** @internal Pauses or resumes the socket, depending on backpressure and buffered input. */
  flow(): void {
    if (this.#state !== "open") return;
    if (this.#paused || this.#reader?.guard.isHolding === true) this.#socket.pause();
    else this.#socket.resume();
  }

  /** @internal */
  broken(error: string): void {
    this.error = new Error(error);
    this.destroy();
  }

  /** @internal */
  readOn(): void {
    if (!this.#paused || this.#state === "ending") this.#socket.resume();
  }

  /** @internal */
  deliverEarly(): void {
    if (this.#state !== "open" || this.#early === null || this.#paused) return;
    const early = this.#early;
    this.#early = null;
    this.#received(early);
    this.flow();
    if (this.#hasEnded) this.ended();
  }

  /** @internal */
  failed(error: Error): void {
    this.error ??= error;
  }

  /**
   * @internal Recovers unread input before Node closes the socket, so that a failed write does not
   * lose the last messages of a peer that has disconnected.
   */
  writeFailed(): void {
    if (this.#state !== "open") return;
    this.#last = unread(this.descriptor, READ_BUFFER_BYTES, this.handler.lastInput?.());
  }

  /** @internal */
  ended(): void {
    if (this.#state === "closed" || this.#state === "ending") return;
    this.#hasEnded = true;
    // `deliverEarly` calls this again.
    if (this.#state === "open" && this.#early !== null) return;
    const guard = this.#reader?.guard;
    if (guard?.isHolding === true) guard.afterRest(() => this.ended());
    else if (this.#state === "open" && this.handler.ended !== undefined) this.handler.ended();
    else this.end(FLUSH_AFTER_EOF_MS);
  }

  /** @internal */
  gone(socket: Socket): void {
    if (socket !== this.#socket) return;
    if (this.#destroyer !== null) clearTimeout(this.#destroyer);
    this.#isGone = true;
    if (this.#last !== null && this.#early === null) this.#received(this.#last);
    this.#close();
  }

  whenClosed(then: () => void): void {
    if (this.#state === "closed") then();
    else this.#afterClose = then;
  }

  #destroyIn(ms: number): void {
    if (this.#isGone) return;
    if (this.#destroyer !== null) clearTimeout(this.#destroyer);
    this.#destroyer = setTimeout(destroySocket, ms, this.#socket).unref();
  }

  #close(): void {
    if (this.#state === "closed") return;
    this.#enter("close");
    this.#early = null;
    this.#last = null;
    this.handler.closed(this.error);
    this.#afterClose?.();
  }
}

class SharedSocket extends NetSocket {
  override _destroy(
    error: NodeJS.ErrnoException | null,
    done: (error?: Error | null) => void,
  ): void {
    if (error?.syscall === "write") (this as OwnedSocket)[WIRE]?.writeFailed();
    super._destroy(error, done);
  }
}

/** Creates a paused socket for a handle. It reads into the shared buffer. */
function sharedSocket(handle: TcpHandle): OwnedSocket {
  const options = {
    // Node's types know only a bound socket here.
    handle: handle as unknown as BoundSocket,
    readable: true,
    writable: true,
    pauseOnCreate: true,
    allowHalfOpen: true,
    onread: { buffer: readBuffer, callback: onRead },
  };
  const socket: OwnedSocket = new SharedSocket(options);
  socket[SHARED] = true;
  return socket;
}

/**
 * Makes a listener create shared-buffer sockets directly, which saves a second socket for each
 * connection. It applies only while `isPlain`, because TLS and peeking need an ordinary socket.
 */
export function acceptShared(
  server: Server,
  isPlain: () => boolean,
  onConnection: (socket: Socket) => void,
): void {
  // `_handle` is internal to Node. If anything is unexpected, Node's own code handles it.
  const listening = handleOf(server);
  const usual = memberOf(listening, "onconnection");
  if (typeof listening !== "object" || listening === null || typeof usual !== "function") return;
  const accept = (error: unknown, handle: unknown): void => {
    if (error || !isTcpHandle(handle) || !isPlain()) {
      Reflect.apply(usual, listening, [error, handle]);
      return;
    }
    handle.setNoDelay(true);
    onConnection(sharedSocket(handle));
  };
  Reflect.set(listening, "onconnection", accept);
}

/** Wraps an accepted or connected socket; nothing is delivered before `resume()`. */
export function wireFromSocket(socket: Socket, handler: WireHandler): SocketWire {
  return new SocketWire(socket, handler);
}

/**
 * The `onread` callback; returning false stops reading. libuv reads a busy socket 32 times in a
 * row, so a socket that fills the buffer yields to the others.
 */
function onRead(this: OwnedSocket, length: number, buffer: Uint8Array): boolean {
  deliverRecords();
  this[WIRE]?.arrived(buffer.subarray(0, length));
  if (length < READ_BUFFER_BYTES) return true;
  if (yielding.length === 0) setImmediate(readOn);
  yielding.push(this);
  return false;
}

function onDecrypted(this: OwnedSocket, length: number, buffer: Uint8Array): boolean {
  this[WIRE]?.decrypted(buffer.subarray(0, length));
  return true;
}

function readOn(): void {
  for (const socket of yielding.splice(0)) socket[WIRE]?.readOn();
}

function onData(this: OwnedSocket, chunk: Uint8Array): void {
  deliverRecords();
  this[WIRE]?.arrived(chunk);
}

function onError(this: OwnedSocket, error: Error): void {
  this[WIRE]?.failed(error);
}

function onEnd(this: OwnedSocket): void {
  deliverRecords();
  this[WIRE]?.ended();
}

function onClose(this: OwnedSocket): void {
  deliverRecords();
  // Bun emits this before promise callbacks run, which would hide why a handshake has failed.
  if (RUNTIME === "Bun") setImmediate(() => this[WIRE]?.gone(this));
  else this[WIRE]?.gone(this);
}

function deliverEarly(wire: SocketWire): void {
  wire.deliverEarly();
}

function destroySocket(socket: Socket): void {
  socket.destroy();
}
