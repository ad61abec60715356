/**
 * The HTTP(S) listener for the endpoints in `monitoring/`. It owns only its sockets: every request
 * reads a fresh state from the server.
 *
 * It never asks for a client certificate, even if the client listener does.
 */
import { isLocal, joinHostPort } from "../../transports/address-format.ts";
import { type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from "node:http";
import { type Server as TcpServer, type Socket } from "node:net";
import { type LogLevel, type Millis, stackOf, type Task } from "../../core/index.ts";
import {
  answer,
  countRequest,
  isOwnEndpoint,
  normalBasePath,
  ROSTER_PATHS,
  type MonitorReply,
  type MonitorState,
} from "../../monitoring/index.ts";
import {
  bind,
  type BoundAddress,
  serverSocket,
  type ServerTls,
} from "../../transports/node/index.ts";
import { isKnownHost } from "../dashboard/http.ts";
import { isDashboardPath } from "../dashboard/slot.ts";
import { listenErrorText } from "../../platform/os-error.ts";
import { encoded, Latest, type Slices } from "../sliced-tasks.ts";
import { StartError } from "../../runtime/start-error.ts";
import { performanceNow, setImmediate } from "../../transports/timers.ts";
import type { LimitName, AdvancedLimits } from "../../core/contract/limits.ts";
import { ResponseDeadline } from "../../transports/node/http/response-deadline.ts";
import { HardenedHttpServer } from "../../transports/node/http/hardened-server.ts";

/** The estimated memory of a queued request, excluding its URL. */
const REQUEST_BYTES = 1024;
/** Beyond this backlog, a streamed response waits outside the JavaScript heap. */
const MAX_QUEUED_TEXT = 128 * 1024;

export interface MonitorOptions {
  readonly host: string;
  /** -1 or 0: any free port. */
  readonly port: number;
  /** Called for each connection, so that reloaded certificates are used. Null for plain HTTP. */
  readonly tls: (() => ServerTls) | null;
  /** The base path as configured, not yet normalized. */
  readonly basePath: string;
  readonly slices: Slices;
  /** The number of requests so far, by path. */
  readonly requests: Map<string, number>;
  /** Beyond this many connections the oldest is closed; 0 means no limit. */
  maxConnections(): number;
  limits(): AdvancedLimits;
  /** The names of `ui { hosts }`. */
  hosts(): readonly string[];
  state(): MonitorState;
  /** Calls `done` when the roster knows which devices have moved to other cluster members. */
  whenRosterIsCurrent?(done: () => void): void;
  /** Answers the request and returns true if `path`, without the base path, is the dashboard's. */
  dashboard?(path: string, request: IncomingMessage, response: ServerResponse): boolean;
  log(level: LogLevel, text: string): void;
}

export interface Monitor extends BoundAddress {
  /** Stops listening and ends the connections; the port is free when it resolves. */
  close(): Promise<void>;
}

/** Starts listening, or rejects with a `StartError` that has nats-server's text. */
export async function startMonitor(options: MonitorOptions): Promise<Monitor> {
  const { tls } = options;
  const monitor = { ...options, isLoopback: true };
  const server = new HardenedHttpServer({
    limits: () => options.limits(),
    reached: (limit) => report(options, limit),
    connections: {
      max: () => options.maxConnections(),
      whenFull: "close oldest",
      reached: () => report(options, "max_unauthenticated"),
    },
    tls: tls && {
      accept: (socket) => serverSocket(socket, tls(), false),
      failed: (from, error) =>
        options.log(
          "error",
          `monitoring: http: TLS handshake error from ${from}: ${tlsReason(error)}`,
        ),
    },
    allowHalfOpen: true,
    handle: oneAtATime((request, response, receivedAt, others) => {
      response.once("prefinish", () => watchReader(options, request.socket));
      handle(monitor, request, response, receivedAt, others);
    }),
  });
  const { http, listener } = server;
  http.prependListener("connection", () => {
    http.timeout = options.limits().monitorWriteDeadline;
  });
  // This listener also keeps Node from closing an idle connection, which has its own timeout.
  http.on("timeout", (socket: Socket) => watchReader(options, socket));
  // Node answers some requests by itself, and any input restarts the timeout above.
  http.on("connection", (socket) => socket.on("data", () => watchReader(options, socket)));
  const bound = await listen(listener, options);
  monitor.isLoopback = isLocal(bound.host);
  listener.on("error", (error: Error) => options.log("error", `monitoring: ${error.message}`));
  const scheme = tls === null ? "http" : "https";
  options.log("notice", `Starting ${scheme} monitor on ${joinHostPort(options.host, bound.port)}`);
  return { ...bound, close: () => server.close() };
}

const deadlines = new WeakMap<Socket, ResponseDeadline>();

function watchReader(options: MonitorOptions, socket: Socket): void {
  const missed = (): void => {
    report(options, "monitor_write_deadline");
    socket.destroy();
  };
  const deadline =
    deadlines.get(socket) ??
    new ResponseDeadline(socket, options.limits().monitorWriteDeadline, missed);
  deadlines.set(socket, deadline);
  deadline.watch();
}

/** The monitor has no account, so its limits are reported for the system account. */
function report(options: MonitorOptions, limit: LimitName): void {
  const { engine } = options.state();
  engine.limits.report(limit, engine.options.systemAccount || "$G");
}

/** The pipelined requests of one connection. */
class Pipeline {
  readonly waiting: (() => void)[] = [];
  /** The last response, which identical queued requests can reuse. */
  readonly latest = new Latest();
}

/** `receivedAt` is the request's arrival time, from `performanceNow`. */
type Handler = (
  request: IncomingMessage,
  response: ServerResponse,
  receivedAt: Millis,
  others: Pipeline,
) => void;

/**
 * Handles a pipelined request only after the peer has read the previous response. A connection thus
 * holds one response in memory, and other connections are served in between.
 */
function oneAtATime(
  handler: Handler,
): (request: IncomingMessage, response: ServerResponse) => void {
  const sent = new WeakMap<Socket, Pipeline>();
  return (request, response) => {
    const { socket } = request;
    if (socket.destroyed) return;
    const receivedAt = performanceNow();
    const before = sent.get(socket);
    const others = before ?? new Pipeline();
    const run = (): void => {
      response.once("close", () => {
        const next = others.waiting.shift();
        if (next === undefined) sent.delete(socket);
        else if (!socket.destroyed) setImmediate(next);
      });
      handler(request, response, receivedAt, others);
    };
    if (before === undefined) {
      sent.set(socket, others);
      run();
    } else before.waiting.push(run);
  };
}

async function listen(listener: TcpServer, options: MonitorOptions): Promise<BoundAddress> {
  const port = Math.max(0, options.port);
  try {
    return await bind(listener, { host: options.host, port });
  } catch (error) {
    const inUse = (error as NodeJS.ErrnoException).code === "EADDRINUSE";
    const why = listenErrorText(options.host, port, error);
    throw new StartError(
      inUse ? "PORT_IN_USE" : "LISTEN_FAILED",
      `Can't start monitoring: can't listen to the monitor port: ${why}`,
      error,
    );
  }
}

/** OpenSSL's reason alone, without its file and line. */
function tlsReason(error: Error): string {
  return "reason" in error && typeof error.reason === "string" ? error.reason : error.message;
}

interface Page {
  readonly status: number;
  readonly headers: OutgoingHttpHeaders;
  readonly body: Uint8Array;
  /** When the page's data was read. */
  readonly madeAt: Millis;
}

interface Listening extends MonitorOptions {
  readonly isLoopback: boolean;
}

const UNKNOWN_HOST =
  "use localhost or an IP address as the host, or list this name in ui { hosts }\n";

/** A port that only this machine reaches has no other names, unless a foreign page has pointed its own at it. */
function isRebound(options: Listening, endpoint: string, request: IncomingMessage): boolean {
  if (!options.isLoopback || !(isOwnEndpoint(endpoint) || isDashboardPath(endpoint))) return false;
  // Every browser sends the header, and accepts no certificate of this server for a foreign name.
  if (request.headers.host === undefined || options.tls !== null) return false;
  // `frond links -c FILE` asks under the name that the port is bound to.
  return !isKnownHost(request, [options.host, ...options.hosts()]);
}

function handle(
  options: Listening,
  request: IncomingMessage,
  response: ServerResponse,
  receivedAt: Millis,
  { latest, waiting }: Pipeline,
): void {
  // A client that treats this server as a proxy sends an absolute URL.
  const url = (request.url ?? "/").replace(/^https?:\/\/[^/?]*/i, "");
  const [rawPath, search] = splitOnce(url, "?");
  const path = decode(rawPath);
  const clean = cleanPath(path);
  if (clean !== path && path.startsWith("/")) {
    redirect(response, `${clean}${search === "" ? "" : `?${search}`}`);
    return;
  }
  const endpoint = withoutBase(path, normalBasePath(options.basePath));
  if (isRebound(options, endpoint, request)) {
    response.writeHead(403, { "Content-Type": "text/plain; charset=utf-8" }).end(UNKNOWN_HOST);
    return;
  }
  if (options.dashboard?.(endpoint, request, response) === true) return;
  countRequest(options.requests, endpoint);
  const ask = <A>(text: string | null, work: () => Task<A>, done: (made: A) => void): void => {
    const bytes = REQUEST_BYTES + url.length;
    const enqueue = (): void => {
      if (options.slices.ask({ who: options, text, bytes, work, answer: done })) return;
      report(options, "max_waiting_requests");
      response.writeHead(503).end("too many requests are queued\n");
    };
    if (options.whenRosterIsCurrent && ROSTER_PATHS.includes(endpoint))
      options.whenRosterIsCurrent(enqueue);
    else enqueue();
  };
  if (endpoint === "/metrics") {
    ask(
      null,
      () => streamPage(options, endpoint, search, response),
      () => {},
    );
    return;
  }
  const send = ({ status, headers, body }: Page): void => {
    response.writeHead(status, { ...headers, "Content-Length": body.length });
    response.end(request.method === "HEAD" ? undefined : body);
  };
  if (latest.has(url, receivedAt)) {
    send(latest.answer as Page);
    return;
  }
  ask(
    url,
    () => pageOf(options, endpoint, search),
    (page) => {
      if (waiting.length > 0) latest.keep(url, page.madeAt, page);
      send(page);
    },
  );
}

function* replyOf(options: MonitorOptions, path: string, search: string): Task<MonitorReply> {
  const reply = yield* answer(options.state(), path, queryOf(search));
  if (reply.warning !== null) options.log("warn", reply.warning);
  return reply;
}

function* pageOf(options: MonitorOptions, path: string, search: string): Task<Page> {
  const madeAt = performanceNow();
  try {
    const { status, headers, body } = yield* replyOf(options, path, search);
    return { status, headers, body: yield* encoded(body), madeAt };
  } catch (error) {
    options.log("error", `monitoring: ${path}: ${stackOf(error)}`);
    return { status: 500, headers: {}, body: new Uint8Array(0), madeAt };
  }
}

/**
 * Writes a page while it is produced. A buffer for the whole page would outlive the young
 * generation, so regular requests for a large page would cause full garbage collections.
 */
function* streamPage(
  options: MonitorOptions,
  path: string,
  search: string,
  response: ServerResponse,
): Task {
  if (response.destroyed) return;
  try {
    const { status, headers, body } = yield* replyOf(options, path, search);
    response.writeHead(status, headers);
    for (const text of body) {
      if (response.destroyed) return;
      response.write(response.writableLength < MAX_QUEUED_TEXT ? text : Buffer.from(text));
      yield;
    }
    response.end();
  } catch (error) {
    options.log("error", `monitoring: ${path}: ${stackOf(error)}`);
    if (response.headersSent) response.destroy();
    else response.writeHead(500).end();
  }
}

/** As in nats-server, ignores pairs that contain a `;` or an incomplete escape. */
function queryOf(search: string): URLSearchParams {
  const pairs = search.split("&").filter((pair) => !/;|%(?![\da-f]{2})/i.test(pair));
  return new URLSearchParams(pairs.join("&"));
}

/** Strips the base path. Returns "", which matches no endpoint, for a path outside it. */
function withoutBase(path: string, base: string): string {
  if (base === "") return path;
  // As in nats-server, the index page is at the base path, and only without a trailing slash.
  if (path === base) return "/";
  return path.startsWith(`${base}/`) && path !== `${base}/` ? path.slice(base.length) : "";
}

/** Removes empty, `.` and `..` segments, and keeps a trailing slash. */
function cleanPath(path: string): string {
  const normal = normalBasePath(path);
  return path.endsWith("/") ? `${normal}/` : normal;
}

function redirect(response: ServerResponse, location: string): void {
  const to = encodeURI(location);
  response.writeHead(307, { "Content-Type": "text/html; charset=utf-8", Location: to });
  response.end(`<a href="${to}">Temporary Redirect</a>.\n\n`);
}

function decode(path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    return "";
  }
}

function splitOnce(text: string, separator: string): readonly [string, string] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}
