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
const ALL_AHEAD_TIMES = 64;
const HEAD_END = /[^\r\n]\r\n\r\n/g;

/** A connection's open requests are not counted while they use no more than this many bytes. */
const WEIGHT_FREE = 4096;
/** The memory overhead of a header line, for which the parser creates two strings. */
const LINE_BYTES = 96;
const TAB = 9;
const LF = 10;
const BLANK = 32;

type OpenBounds = Pick<AdvancedLimits, "httpOpenRequests">;

/** Measures the memory of one connection's open requests. */
interface Scale {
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
  readonly #heavy = new Map<() => void, number>();
  readonly #bounds: () => OpenBounds;
  #weight = 0;

  constructor(bounds: () => OpenBounds) {
    this.#bounds = bounds;
  }

  /** Creates a connection's meter. `evict` must close the connection. */
  scaleOf(socket: Socket, crowdedOut: () => void): Scale {
    let [all, tail] = [0, 0];
    const end = (): void => {
      this.#forget(crowdedOut);
      // The listener would keep `evict` and its closure alive for as long as the socket lives.
      socket.removeListener("close", end);
    };
    const weigh = (weight: number): void => {
      all = weight;
      if (all > WEIGHT_FREE && !socket.destroyed) this.#weigh(crowdedOut, all);
      else this.#forget(crowdedOut);
    };
    const took = (chunk: Buffer): void => {
      const weight = weightOf(chunk);
      const last = chunk.lastIndexOf("\r\n\r\n");
      tail = last < 0 ? tail + weight : weightOf(chunk.subarray(last + 4));
      weigh(all + weight);
    };
    socket.once("close", end);
    return { took, answered: () => weigh(tail), end };
  }

  #weigh(one: () => void, weight: number): void {
    this.#weight += weight - (this.#heavy.get(one) ?? 0);
    this.#heavy.set(one, weight);
    const most = this.#bounds().httpOpenRequests;
    if (this.#weight <= most) return;
    for (const oldest of this.#heavy.keys()) {
      this.#forget(oldest);
      oldest();
      if (this.#weight <= most) return;
    }
  }

  #forget(one: () => void): void {
    this.#weight -= this.#heavy.get(one) ?? 0;
    this.#heavy.delete(one);
  }
}

function weightOf(bytes: Buffer): number {
  let weight = bytes.length;
  for (let at = bytes.indexOf(LF); at >= 0; at = bytes.indexOf(LF, at + 1)) weight += LINE_BYTES;
  return weight;
}

/** The estimated memory of a request's parsed headers. */
export function headerBytes({ rawHeaders }: IncomingMessage): number {
  return rawHeaders.reduce((sum, text) => sum + text.length + LINE_BYTES / 2, 0);
}

/**
 * Lets only the first request of a newly accepted socket reach the parser. Returns a function that
 * stops all parsing.
 */
export function parseOneRequest(socket: Socket, scale: Scale): () => void {
  const stop = screen(socket, (chunk) => {
    const [end = chunk.length] = headEnds(chunk, 1);
    scale.took(chunk.subarray(0, end));
    // HTTP treats a tab as a space, but after `Upgrade` the parser reads it as part of the word.
    for (let at = chunk.indexOf(TAB); at >= 0 && at < end; at = chunk.indexOf(TAB, at))
      chunk[at] = BLANK;
    // Pass one extra byte, so that the caller can tell that data follows the head.
    return chunk.subarray(0, end + 1);
  });
  return () => {
    scale.end();
    stop();
  };
}

/** Node reads these members of a server anew for each connection. */
export function applyHttpLimits(
  server: object,
  bounds: Pick<AdvancedLimits, "httpHeaders" | "httpHeaderTimeout" | "httpIdleTimeout">,
): void {
  const { httpHeaders, httpHeaderTimeout, httpIdleTimeout } = bounds;
  Object.assign(server, {
    maxHeaderSize: httpHeaders,
    headersTimeout: httpHeaderTimeout,
    keepAliveTimeout: httpIdleTimeout,
  });
}

type HttpBound = "http_requests_ahead" | "http_open_requests" | "http_idle_timeout";

/**
 * Closes connections that pipeline too many requests, whose open requests exceed the memory limit,
 * or that stay idle.
 */
export function limitRequests(
  server: Server<typeof NumberedRequest>,
  bounds: () => OpenBounds & Pick<AdvancedLimits, "httpIdleTimeout" | "httpRequestsAhead">,
  closed: (bound: HttpBound) => void,
): void {
  const open = new Map<Socket, number>();
  const requests = new PendingHttpRequests(bounds);
  const scales = new WeakMap<Socket, Scale>();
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
    idle.set(socket, unref(setTimeout(end, bounds().httpIdleTimeout)));
  };
  server.prependListener("request", (request, response) => {
    const { socket } = request;
    count(socket, 1);
    response.once("finish", () => {
      count(socket, -1);
      if (request.isLastAndComplete) scales.get(socket)?.answered();
    });
  });
  server.on("connection", (socket: Socket) => {
    open.set(socket, 0);
    count(socket, 0);
    socket.once("close", () => {
      count(socket, -(open.get(socket) ?? 0));
      open.delete(socket);
    });
    const scale = requests.scaleOf(socket, () => {
      socket.destroy();
      closed("http_open_requests");
    });
    scales.set(socket, scale);
    screen(socket, (chunk) => {
      scale.took(chunk);
      const most = bounds().httpRequestsAhead;
      const ahead = (open.get(socket) ?? 0) + headEnds(chunk, most + 2).length - 1;
      // Always allow one, since the next request may arrive before the last response is marked
      // sent.
      if (ahead > (allAhead < ALL_AHEAD_TIMES * most ? most : 1)) {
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
  const look = (chunk: Buffer): void => {
    const passed = pass(chunk);
    if (!socket.destroyed) parse(passed);
  };
  socket.on("data", look).removeListener("data", parse);
  return () => void socket.removeListener("data", look);
}

/** The end offsets of up to `max` request heads, or of what looks like them. */
function headEnds(chunk: Buffer, most: number): number[] {
  const ends: number[] = [];
  for (const found of chunk.toString("latin1").matchAll(HEAD_END))
    if (ends.push(found.index + found[0].length) === most) break;
  return ends;
}
