/**
 * The service's HTTP server. It reads whole requests within size and time limits, determines the
 * client's address, and passes each request to a handler.
 */
import { once } from "node:events";
import { type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import type { ServiceLog } from "../store/account-store.ts";
import type { HttpLimits } from "../options.ts";
import { originOf } from "./client-address.ts";
import { isLocal } from "../../transports/node/index.ts";
import { Refusal } from "../refusal.ts";
import { guardTls } from "../../transports/node/tls/tls-guard.ts";
import { plainAddress, ByteWriter, stackOf } from "../../core/index.ts";
import { HardenedHttpServer } from "../../transports/node/http/hardened-server.ts";
import { defaultCiphers } from "../../transports/node/tls/tls-options.ts";

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly authorization: string;
  readonly body: string;
  /** The client's IPv4 address or IPv6 network, taking trusted proxies into account. */
  readonly origin: string;
  /** Whether the request comes from this machine and not through a proxy. */
  readonly isLocal: boolean;
}

export interface HttpAnswer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A certificate and its key, as PEM. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

export interface HttpOptions {
  readonly host: string;
  /** -1: any free port. */
  readonly port: number;
  readonly certificate: Certificate | null;
  readonly log: ServiceLog;
  limits(): HttpLimits;
  trustedProxies(): readonly string[];
  answer(request: HttpRequest): Promise<HttpAnswer>;
}

const MIB = 1024 * 1024;
/**
 * All incomplete bodies together may use this multiple of the body limit. Beyond that only small
 * bodies are accepted, which covers nearly all tokens.
 */
const TOTAL_BODY_FACTOR = 32;
const SMALL_BODY = 16 * 1024;
/** A rejected body is read and discarded up to this multiple of the body limit. */
const DISCARD_FACTOR = 16;
/** The timeout of a whole request, as a multiple of the header timeout. */
const REQUEST_TIMEOUT_FACTOR = 3;
/** The grace period for running requests when the server closes. */
const CLOSE_WITHIN = 5000;
/** The minimum time between two log lines about the same limit. */
const LOG_INTERVAL = 600_000;

/** Counts how often each limit was reached. */
class LimitCounts extends Map<string, number> {
  readonly #loggedAt = new Map<string, number>();

  report(limit: string, log: ServiceLog): void {
    this.set(limit, (this.get(limit) ?? 0) + 1);
    const now = performance.now();
    if (now - (this.#loggedAt.get(limit) ?? -Infinity) < LOG_INTERVAL) return;
    this.#loggedAt.set(limit, now);
    log("notice", `Account service reached ${limit}: a connection or a request was refused`);
  }
}

export class HttpServer {
  /** How often each limit was reached. */
  readonly reached = new LimitCounts();
  readonly #server: HardenedHttpServer;
  #context: SecureContext | null;
  #port = 0;

  private constructor(options: HttpOptions) {
    const report = (limit: string): void => this.reached.report(limit, options.log);
    const bodies = { memory: 0, report };
    this.#context = options.certificate && secureContext(options.certificate);
    this.#server = new HardenedHttpServer({
      limits: () => options.limits(),
      reached: report,
      connections: {
        max: () => options.limits().connections,
        whenFull: "refuse newest",
        reached: () => report("connections"),
      },
      tls: this.#context && { accept: (socket) => this.#acceptTls(socket, options) },
      allowHalfOpen: false,
      handle(request, response) {
        limitAnswer(request.socket, response, options.limits().answerTimeout, report);
        void serve(options, bodies, request, response);
      },
    });
    const { http } = this.#server;
    http.on(
      "connection",
      () => (http.requestTimeout = REQUEST_TIMEOUT_FACTOR * http.headersTimeout),
    );
  }

  static async listen(options: HttpOptions): Promise<HttpServer> {
    const server = new HttpServer(options);
    const { listener } = server.#server;
    try {
      const place = { port: Math.max(options.port, 0), host: options.host, exclusive: true };
      await once(listener.listen(place), "listening");
    } catch (error) {
      await server.close();
      throw error;
    }
    const address = listener.address();
    server.#port = typeof address === "object" && address !== null ? address.port : options.port;
    listener.on("error", (error) => options.log("error", `Account service: ${error.message}`));
    return server;
  }

  get port(): number {
    return this.#port;
  }

  /** New connections get this certificate. A server that started without TLS stays without. */
  renew(certificate: Certificate | null): void {
    if (certificate !== null && this.#context !== null) this.#context = secureContext(certificate);
  }

  /** Stops listening and lets running requests finish. */
  close(): Promise<void> {
    return this.#server.close(CLOSE_WITHIN);
  }

  #acceptTls(socket: Socket, options: HttpOptions): TLSSocket {
    const secure = new TLSSocket(socket, {
      isServer: true,
      secureContext: this.#context ?? undefined,
      ALPNProtocols: ["http/1.1"],
    });
    return secure.once("secure", () => guardTls(secure, options.limits().tlsRecords));
  }
}

const secureContext = (certificate: Certificate): SecureContext =>
  createSecureContext({ ...certificate, ciphers: defaultCiphers(), honorCipherOrder: true });

const answerTimers = new WeakMap<Socket, Set<NodeJS.Timeout>>();

/**
 * Starts a response's timeout. The timers are also cleared when the socket closes, because a
 * pipelined response gets no `close` event and its timer would retain both.
 */
function limitAnswer(
  socket: Socket,
  response: ServerResponse,
  within: number,
  report: (limit: string) => void,
): void {
  const known = answerTimers.get(socket);
  const timers = known ?? new Set();
  if (known === undefined) {
    answerTimers.set(socket, timers);
    socket.once("close", () => timers.forEach(clearTimeout));
  }
  const timer = setTimeout(() => {
    if (!socket.destroyed) report("answer_timeout");
    socket.destroy();
  }, within).unref();
  timers.add(timer);
  response.once("close", () => {
    clearTimeout(timer);
    timers.delete(timer);
  });
}

interface Bodies {
  memory: number;
  report(limit: string): void;
}

async function serve(
  options: HttpOptions,
  bodies: Bodies,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  let answer: HttpAnswer;
  try {
    const body = await readBody(request, bodies, options.limits().body);
    if (typeof body !== "string") bodies.report("body");
    answer =
      typeof body === "string"
        ? await options.answer(requestOf(request, body, options.trustedProxies()))
        : body;
  } catch (error) {
    // Either the client has left or this is an internal error, whose details go only to the log.
    if (!request.complete) return void response.destroy();
    const reason = stackOf(error);
    options.log("error", `Account service: ${request.method ?? ""} failed: ${reason}`);
    answer = FAILED;
  }
  const body = Buffer.from(answer.body);
  response.writeHead(answer.status, {
    "content-type": answer.type,
    "content-length": body.length,
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    ...answer.headers,
  });
  response.end(request.method === "HEAD" ? undefined : body);
  dropRest(request, DISCARD_FACTOR * options.limits().body);
}

/**
 * Discards the rest of a body, up to a limit. Most clients read a response only after sending all.
 */
function dropRest(request: IncomingMessage, maxBytes: number): void {
  let left = maxBytes;
  request.on("data", (chunk: Buffer) => {
    left -= chunk.length;
    if (left < 0) request.destroy();
  });
}

const text = (status: number, body: string): HttpAnswer => ({
  status,
  type: "text/plain; charset=utf-8",
  body,
});
const tooLarge = (maxBytes: number): HttpAnswer =>
  text(
    413,
    `the request is larger than ${maxBytes % MIB === 0 ? `${maxBytes / MIB} MiB` : `${maxBytes} bytes`}\n`,
  );
const BUSY = text(503, "too many large requests are in progress: try again in a moment\n");
const FAILED = text(500, "the service has failed: its log says why\n");

/** Resolves with the body, or with an error response. Rejects if the request is aborted. */
async function readBody(
  request: IncomingMessage,
  all: Bodies,
  maxBytes: number,
): Promise<string | HttpAnswer> {
  if (Number(request.headers["content-length"] ?? 0) > maxBytes) return tooLarge(maxBytes);
  const body = new ByteWriter();
  try {
    return await new Promise((resolve, reject) => {
      const take = (chunk: Buffer): void => {
        all.memory -= body.memory;
        body.put(chunk);
        all.memory += body.memory;
        if (
          body.length <=
          (all.memory > TOTAL_BODY_FACTOR * maxBytes ? Math.min(SMALL_BODY, maxBytes) : maxBytes)
        )
          return;
        request.off("data", take);
        resolve(body.length > maxBytes ? tooLarge(maxBytes) : BUSY);
      };
      request.on("data", take);
      request.once("end", () => resolve(Buffer.from(body.written()).toString()));
      request.once("error", reject);
    });
  } finally {
    all.memory -= body.memory;
    body.take();
  }
}

const PROXY_HEADERS = ["x-forwarded-for", "x-forwarded-host", "x-real-ip", "forwarded", "via"];

function requestOf(
  request: IncomingMessage,
  body: string,
  proxies: readonly string[],
): HttpRequest {
  const url = request.url ?? "/";
  const at = url.indexOf("?");
  const peer = plainAddress(request.socket.remoteAddress ?? "");
  const forwarded = [request.headers["x-forwarded-for"] ?? []].flat().join(",");
  return {
    method: request.method ?? "GET",
    path: at < 0 ? url : url.slice(0, at),
    query: new URLSearchParams(at < 0 ? "" : url.slice(at + 1)),
    authorization: request.headers.authorization ?? "",
    body,
    origin: originOf(peer, forwarded, proxies),
    isLocal: isLocal(peer) && !PROXY_HEADERS.some((name) => name in request.headers),
  };
}

/** A refusal as a JSON response. */
export function jsonRefusal({ status, code, message }: Refusal): HttpAnswer {
  return json(status, { error: { code, message } });
}

export function json(status: number, body: unknown): HttpAnswer {
  return { status, type: "application/json", body: `${JSON.stringify(body)}\n` };
}

/** A plain text response, which nsc prints line by line. */
export function plainText(status: number, lines: string): HttpAnswer {
  return text(status, `${lines}\n`);
}

/** Parses a body as a JSON object. Throws a `Refusal` if it is not one. */
export function members(body: string): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(body);
  } catch {
    value = null;
  }
  if (typeof value === "object" && value !== null && !Array.isArray(value)) {
    return value as Readonly<Record<string, unknown>>;
  }
  throw new Refusal(400, "BAD_REQUEST", "the body must be a JSON object");
}
