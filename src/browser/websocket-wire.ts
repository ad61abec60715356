/** A `Wire` over the browser's WebSocket. */
import { type DialCause, withCause } from "../core/contract/dial-cause.ts";
import type { ServerUrl } from "../config/index.ts";
import type { TlsState } from "../core/index.ts";
import type { ConnectOptions } from "../runtime/platform.ts";
import { Timer } from "../runtime/timer.ts";
import { joinHostPort } from "../transports/address-format.ts";
import { NO_HANDLER, type Wire, type WireHandler } from "../transports/wire.ts";

/** Output is sent in messages of at most this size, because hubs limit the size of a frame. */
const MAX_MESSAGE_BYTES = 64 * 1024;
/** The browser's buffer stands in for the kernel's: this much of it does not count as queued. */
const SEND_BUFFER_BYTES = 1024 * 1024;
/** A WebSocket cannot stop reading, so a paused wire queues its input up to this size. */
const MAX_UNREAD_BYTES = 64 * 1024 * 1024;
/** A WebSocket has no event for a drained buffer. */
const DRAIN_POLL_INTERVAL = 10;

/** Opens the leaf node endpoint of a hub's WebSocket listener. */
export function openWebSocket(
  url: ServerUrl,
  { signal, timeoutMs }: ConnectOptions,
): Promise<Wire> {
  return new Promise((resolve, reject) => {
    const target = new URL(`${url.scheme}://${joinHostPort(url.host, url.port)}${url.path}`);
    target.pathname = `${target.pathname}/leafnode`.replaceAll(/\/+/g, "/");
    target.hash = "";
    const socket = new WebSocket(target);
    const settled = new AbortController();
    const settle = (fault: string | null, cause: DialCause = "closed"): void => {
      settled.abort();
      timer.cancel();
      if (fault === null) return resolve(new WebSocketWire(socket, url));
      socket.close();
      reject(withCause(new Error(fault), cause));
    };
    const timer = new Timer(() => settle("i/o timeout", "timeout")).after(timeoutMs);
    const until = { signal: settled.signal };
    signal.addEventListener("abort", () => settle("cancelled"), until);
    socket.addEventListener("open", () => settle(null), until);
    // Browsers hide the cause from scripts.
    const fault = "the WebSocket did not open; the browser's console shows why";
    socket.addEventListener("error", () => settle(fault), until);
    socket.addEventListener("close", () => settle(fault), until);
  });
}

class WebSocketWire implements Wire {
  readonly remoteHost: string;
  readonly remotePort: number;
  readonly tls: TlsState | null;
  handler: WireHandler = NO_HANDLER;
  readonly #socket: WebSocket;
  readonly #poll = new Timer(() => this.#checkDrained());
  readonly #unread: Uint8Array[] = [];
  readonly #closed: Promise<void>;
  readonly #ended = Promise.withResolvers<Error | null>();
  #unreadBytes = 0;
  #sentBytes = 0;
  #isPaused = true;
  #isClosed = false;
  /** Set when the hub has closed the connection. Unread input is delivered first. */
  #hubClose: CloseEvent | null = null;

  constructor(socket: WebSocket, url: ServerUrl) {
    this.#socket = socket;
    this.remoteHost = url.host;
    this.remotePort = url.port;
    // Browsers do not reveal the version or the cipher.
    this.tls = url.scheme === "wss" ? { version: "", cipher: "", peerCertificates: [] } : null;
    this.#closed = this.#ended.promise.then((error) => this.handler.closed(error));
    socket.binaryType = "arraybuffer";
    socket.addEventListener("message", ({ data }: MessageEvent<ArrayBuffer | string>) => {
      this.#received(
        typeof data === "string" ? new TextEncoder().encode(data) : new Uint8Array(data),
      );
    });
    socket.addEventListener("close", (event) => {
      this.#hubClose = event;
      this.#deliver();
    });
  }

  get queued(): number {
    return Math.max(0, this.#socket.bufferedAmount - SEND_BUFFER_BYTES);
  }

  get progress(): number {
    return this.#sentBytes - this.#socket.bufferedAmount;
  }

  write(frame: Uint8Array): number {
    if (this.#socket.readyState !== WebSocket.OPEN) return 0;
    for (let at = 0; at < frame.length; at += MAX_MESSAGE_BYTES) {
      // The engine reuses the frame, and jsdom's WebSocket reads its argument only later.
      this.#socket.send(new Uint8Array(frame.subarray(at, at + MAX_MESSAGE_BYTES)));
    }
    this.#sentBytes += frame.length;
    const { queued } = this;
    if (queued > 0 && !this.#poll.isSet) this.#poll.after(DRAIN_POLL_INTERVAL);
    return queued;
  }

  writev(frames: readonly Uint8Array[]): number {
    let queued = 0;
    for (const frame of frames) queued = this.write(frame);
    return queued;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    // The engine may be the caller, and must not be re-entered.
    queueMicrotask(() => this.#deliver());
  }

  /** The browser sends what is buffered before it closes, so this is the same as `destroy`. */
  end(): void {
    this.#close(null);
  }

  destroy(): void {
    this.#close(null);
  }

  whenClosed(then: () => void): void {
    void this.#closed.then(then);
  }

  /** Never called: a browser's remotes do not offer S2. */
  compress(): void {}

  #received(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    this.#unread.push(chunk);
    this.#unreadBytes += chunk.length;
    if (this.#unreadBytes > MAX_UNREAD_BYTES) this.#close(new Error("too much unread input"));
    // Input arrives on time in a background tab, where the timer is throttled.
    if (this.#poll.isSet) this.#checkDrained();
    this.#deliver();
  }

  #deliver(): void {
    while (!this.#isPaused) {
      const chunk = this.#unread.shift();
      if (chunk === undefined) break;
      this.#unreadBytes -= chunk.length;
      this.handler.data(chunk);
    }
    const event = this.#hubClose;
    if (event === null || this.#unread.length > 0) return;
    this.#close(event.wasClean ? null : new Error(`WebSocket closed with code ${event.code}`));
  }

  #checkDrained(): void {
    const { queued } = this;
    if (queued > 0) this.#poll.after(DRAIN_POLL_INTERVAL);
    else this.#poll.cancel();
    this.handler.drained(queued);
  }

  /** Does not wait for the socket's own event, which takes a minute on a dead line. */
  #close(error: Error | null): void {
    this.#isClosed = true;
    this.#unread.length = 0;
    this.#poll.cancel();
    this.#socket.close();
    this.#ended.resolve(error);
  }
}
