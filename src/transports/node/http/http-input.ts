/**
 * What Node's HTTP parser gets to see. It makes objects for all requests in a chunk before anybody can stop it, also on a
 * socket that was destroyed at the first one: 64 KB of them take megabytes. So each chunk is looked at before it does.
 */
import type { IncomingMessage, Server } from "node:http";
import type { Socket } from "node:net";
import type { AdvancedLimits } from "../../../core/contract/limits.ts";
import { clearTimeout, setTimeout, type Timer, unref } from "../../timers.ts";
import type { NumberedRequest } from "./numbered-request.ts";

/** Requests that may wait behind another one, of all connections of a server: so many times those of one. */
const ALL_AHEAD_TIMES = 64;
const HEAD_END = /[^\r\n]\r\n\r\n/g;

/** What the open requests of one connection may weigh without being counted. */
const WEIGHT_FREE = 4096;
/** The parser makes two texts of each line. */
const LINE_BYTES = 96;
const TAB = 9;
const LF = 10;
const BLANK = 32;

type OpenBounds = Pick<AdvancedLimits, "httpOpenRequests">;

/** The scale of one connection. */
interface Scale {
  took(chunk: Buffer): void;
  /** All requests are answered: what came behind the last head stays, as it may begin another. */
  answered(): void;
  /** Nothing is parsed any more. */
  end(): void;
}

/** Requests that have not ended or are not answered, which stay on the heap. Beyond the bound the oldest heavy one goes. */
export class PendingHttpRequests {
  readonly #heavy = new Map<() => void, number>();
  readonly #bounds: () => OpenBounds;
  #weight = 0;

  constructor(bounds: () => OpenBounds) {
    this.#bounds = bounds;
  }

  /** `crowdedOut` must end the connection. */
  scaleOf(socket: Socket, crowdedOut: () => void): Scale {
    let [all, tail] = [0, 0];
    const end = (): void => {
      this.#forget(crowdedOut);
      // It would keep `crowdedOut`, and all that this knows, for as long as the socket lives.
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

/** What the headers of a request take in memory, once parsed. */
export function headerBytes({ rawHeaders }: IncomingMessage): number {
  return rawHeaders.reduce((sum, text) => sum + text.length + LINE_BYTES / 2, 0);
}

/** For a socket that an HTTP server has just taken: no chunk brings it a second request. Returns what ends all parsing. */
export function parseOneRequest(socket: Socket, scale: Scale): () => void {
  const stop = screen(socket, (chunk) => {
    const [end = chunk.length] = headEnds(chunk, 1);
    scale.took(chunk.subarray(0, end));
    // A tab is a blank like any other, but behind `Upgrade` the parser takes it for a part of the word.
    for (let at = chunk.indexOf(TAB); at >= 0 && at < end; at = chunk.indexOf(TAB, at))
      chunk[at] = BLANK;
    // One byte more shows that something follows.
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
 * Closes connections that send too many requests ahead of their answers, whose open requests find no room, or that stay
 * without a request.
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
    // Node's own limit begins anew with each empty line. To stay silent and be closed is usual, and worth no word.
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
      // The next request may come before the answer to the last one is known to have left.
      if (ahead > (allAhead < ALL_AHEAD_TIMES * most ? most : 1)) {
        socket.destroy();
        closed("http_requests_ahead");
      }
      return chunk;
    });
  });
}

/** Steps in front of the parser, which reads through the `data` event as soon as somebody else listens to that. */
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

/** Where the first heads of requests end, or what looks like them. */
function headEnds(chunk: Buffer, most: number): number[] {
  const ends: number[] = [];
  for (const found of chunk.toString("latin1").matchAll(HEAD_END))
    if (ends.push(found.index + found[0].length) === most) break;
  return ends;
}
