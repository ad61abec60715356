/**
 * Limits the input that reaches Node's HTTP parser. The parser creates objects for all requests in
 * a chunk, even if the first one destroys the socket, so 64 KB of requests can take megabytes. Each
 * chunk is therefore inspected before it is parsed.
 */
import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import type { AdvancedLimits } from "../../../core/contract/limits.ts";
import { clearTimeout, setTimeout, type Timer, unref } from "../../timers.ts";
import type { NumberedRequest } from "./numbered-request.ts";

/** The server-wide limit on pipelined requests, as a multiple of the limit per connection. */
const TOTAL_PIPELINE_FACTOR = 64;
const HEAD_END = /[^\r\n]\r\n\r\n/g;

/** A connection's open requests are not counted while they use no more than this many bytes. */
const UNCOUNTED_BYTES = 4096;
/** The memory overhead of a header line, for which the parser creates two strings. */
const LINE_BYTES = 96;
const TAB = 9;
const LF = 10;
const BLANK = 32;

type OpenRequestLimits = Pick<AdvancedLimits, "httpOpenRequests">;

/** Measures the memory of one connection's open requests. */
interface RequestMeter {
  took(chunk: Buffer): void;
  /** Resets the size once all requests are answered. Input after the last head still counts. */
  answered(): void;
  /** Stops measuring. */
  end(): void;
}

/**
 * Limits the memory of unfinished and unanswered requests. At the limit, the oldest connection with
 * large requests is evicted.
 */
export class PendingHttpRequests {
  readonly #sizes = new Map<() => void, number>();
  readonly #limits: () => OpenRequestLimits;
  #totalSize = 0;

  constructor(limits: () => OpenRequestLimits) {
    this.#limits = limits;
  }

  /** Creates a connection's meter. `evict` must close the connection. */
  meterOf(socket: Socket, evict: () => void): RequestMeter {
    let [all, tail] = [0, 0];
    const end = (): void => {
      this.#forget(evict);
      // The listener would keep `evict` and its closure alive for as long as the socket lives.
      socket.removeListener("close", end);
    };
    const resize = (size: number): void => {
      all = size;
      if (all > UNCOUNTED_BYTES && !socket.destroyed) this.#setSize(evict, all);
      else this.#forget(evict);
    };
    const took = (chunk: Buffer): void => {
      const size = parsedSize(chunk);
      const last = chunk.lastIndexOf("\r\n\r\n");
      tail = last < 0 ? tail + size : parsedSize(chunk.subarray(last + 4));
      resize(all + size);
    };
    socket.once("close", end);
    return { took, answered: () => resize(tail), end };
  }

  #setSize(one: () => void, size: number): void {
    this.#totalSize += size - (this.#sizes.get(one) ?? 0);
    this.#sizes.set(one, size);
    const max = this.#limits().httpOpenRequests;
    if (this.#totalSize <= max) return;
    for (const oldest of this.#sizes.keys()) {
      this.#forget(oldest);
      oldest();
      if (this.#totalSize <= max) return;
    }
  }

  #forget(one: () => void): void {
    this.#totalSize -= this.#sizes.get(one) ?? 0;
    this.#sizes.delete(one);
  }
}

function parsedSize(bytes: Buffer): number {
  let size = bytes.length;
  for (let at = bytes.indexOf(LF); at >= 0; at = bytes.indexOf(LF, at + 1)) size += LINE_BYTES;
  return size;
}

/** The estimated memory of a request's parsed headers. */
export function headerBytes({ rawHeaders }: IncomingMessage): number {
  return rawHeaders.reduce((sum, text) => sum + text.length + LINE_BYTES / 2, 0);
}

/**
 * Lets only the first request of a newly accepted socket reach the parser. Returns a function that
 * stops all parsing.
 */
export function parseOneRequest(socket: Socket, meter: RequestMeter): () => void {
  const stop = screen(socket, (chunk) => {
    const [end = chunk.length] = headEnds(chunk, 1);
    meter.took(chunk.subarray(0, end));
    // HTTP treats a tab as a space, but after `Upgrade` the parser reads it as part of the word.
    for (let at = chunk.indexOf(TAB); at >= 0 && at < end; at = chunk.indexOf(TAB, at))
      chunk[at] = BLANK;
    // Pass one extra byte, so that the caller can tell that data follows the head.
    return chunk.subarray(0, end + 1);
  });
  return () => {
    meter.end();
    stop();
  };
}

/** Node reads these members of a server anew for each connection. */
export function applyHttpLimits(
  server: object,
  limits: Pick<AdvancedLimits, "httpHeaders" | "httpHeaderTimeout" | "httpIdleTimeout">,
): void {
  const { httpHeaders, httpHeaderTimeout, httpIdleTimeout } = limits;
  Object.assign(server, {
    maxHeaderSize: httpHeaders,
    headersTimeout: httpHeaderTimeout,
    keepAliveTimeout: httpIdleTimeout,
  });
}

type HttpLimitName = "http_requests_ahead" | "http_open_requests" | "http_idle_timeout";

/**
 * Closes connections that pipeline too many requests, whose open requests exceed the memory limit,
 * or that stay idle.
 */
export function limitRequests(
  server: Server<typeof NumberedRequest>,
  limits: () => OpenRequestLimits & Pick<AdvancedLimits, "httpIdleTimeout" | "httpRequestsAhead">,
  closed: (limit: HttpLimitName) => void,
): void {
  const open = new Map<Socket, number>();
  const requests = new PendingHttpRequests(limits);
  const meters = new WeakMap<Socket, RequestMeter>();
  const idle = new WeakMap<Socket, Timer>();
  let allAhead = 0;
  const count = (socket: Socket, more: number): void => {
    const before = open.get(socket);
    if (before === undefined) return;
    open.set(socket, before + more);
    allAhead += Math.max(1, before + more) - Math.max(1, before);
    clearTimeout(idle.get(socket));
    if (before + more > 0 || socket.destroyed) return;
    const { bytesRead } = socket;
    // Node's own idle timeout restarts on each empty line. Report only peers that sent something,
    // because closing a silent connection is normal.
    const end = (): void => {
      if (socket.bytesRead > bytesRead) closed("http_idle_timeout");
      socket.destroy();
    };
    idle.set(socket, unref(setTimeout(end, limits().httpIdleTimeout)));
  };
  server.prependListener("request", (request, response) => {
    const { socket } = request;
    count(socket, 1);
    response.once("finish", () => {
      count(socket, -1);
      if (request.isLastAndComplete) meters.get(socket)?.answered();
    });
  });
  server.on("connection", (socket: Socket) => {
    open.set(socket, 0);
    count(socket, 0);
    socket.once("close", () => {
      count(socket, -(open.get(socket) ?? 0));
      open.delete(socket);
    });
    const meter = requests.meterOf(socket, () => {
      socket.destroy();
      closed("http_open_requests");
    });
    meters.set(socket, meter);
    screen(socket, (chunk) => {
      meter.took(chunk);
      const max = limits().httpRequestsAhead;
      const ahead = (open.get(socket) ?? 0) + headEnds(chunk, max + 2).length - 1;
      // Always allow one, since the next request may arrive before the last response is marked
      // sent.
      if (ahead > (allAhead < TOTAL_PIPELINE_FACTOR * max ? max : 1)) {
        socket.destroy();
        closed("http_requests_ahead");
      }
      return chunk;
    });
  });
}

/**
 * Passes each chunk through `pass` before the parser sees it. The parser reads through the `data`
 * event once that event has another listener.
 */
function screen(socket: Socket, pass: (chunk: Buffer) => Buffer): () => void {
  const [parse] = socket.listeners("data") as ((chunk: Buffer) => void)[];
  // Other runtimes have parsers of their own.
  if (parse === undefined) return () => {};
  const inspect = (chunk: Buffer): void => {
    const passed = pass(chunk);
    if (!socket.destroyed) parse(passed);
  };
  socket.on("data", inspect).removeListener("data", parse);
  return () => void socket.removeListener("data", inspect);
}

/** The end offsets of up to `max` request heads, or of what looks like them. */
function headEnds(chunk: Buffer, max: number): number[] {
  const ends: number[] = [];
  for (const found of chunk.toString("latin1").matchAll(HEAD_END))
    if (ends.push(found.index + found[0].length) === max) break;
  return ends;
}
