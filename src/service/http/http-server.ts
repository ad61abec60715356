/**
 * HTTP around the service: reads requests whole, within bounds of size and time, and finds out who asks. What is
 * answered is the business of the handler.
 */
import { once } from "node:events";
import { type IncomingMessage, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import type { ServiceLog } from "../store/account-store.ts";
import type { HttpBounds } from "../options.ts";
import { originOf } from "./client-address.ts";
import { Refusal } from "../refusal.ts";
import { guardTls } from "../../transports/node/tls/tls-guard.ts";
import { plainAddress, ByteAccumulator, stackOf } from "../../core/index.ts";
import { HardenedHttpServer } from "../../transports/node/http/hardened-server.ts";

export interface HttpRequest {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  readonly authorization: string;
  readonly body: string;
  /** Who asks, as far as that can be believed: an IPv4 address, or the network of an IPv6 one. */
  readonly origin: string;
  /** From this machine, and through no proxy. */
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
  bounds(): HttpBounds;
  trustedProxies(): readonly string[];
  answer(request: HttpRequest): Promise<HttpAnswer>;
}

const MIB = 1024 * 1024;
/** All bodies that are still coming may take as much memory as so many of the largest. Beyond it only small ones are taken, as nearly all tokens are. */
const BODIES_TIMES = 32;
const SMALL_BODY = 16 * 1024;
/** Of a body that was refused, so many times the largest is still read, and thrown away. */
const REST_TIMES = 16;
/** A whole request has so many times the time of its headers. */
const REQUEST_TIMES = 3;
/** For requests that have begun when the server closes. */
const CLOSE_WITHIN = 5000;
/** A bound that is reached again and again is logged so often. */
const TOLD_EVERY = 600_000;

/** How often each bound took effect. */
class Reached extends Map<string, number> {
  readonly #toldAt = new Map<string, number>();

  tell(bound: string, log: ServiceLog): void {
    this.set(bound, (this.get(bound) ?? 0) + 1);
    const now = performance.now();
    if (now - (this.#toldAt.get(bound) ?? -Infinity) < TOLD_EVERY) return;
    this.#toldAt.set(bound, now);
    log("notice", `Account service reached ${bound}: a connection or a request was refused`);
  }
}

export class HttpServer {
  /** How often each limit was reached. */
  readonly reached = new Reached();
  readonly #server: HardenedHttpServer;
  #context: SecureContext | null;
  #port = 0;

  private constructor(options: HttpOptions) {
    const tell = (limit: string): void => this.reached.tell(limit, options.log);
    const bodies = { memory: 0, tell };
    this.#context = options.certificate && secureContext(options.certificate);
    this.#server = new HardenedHttpServer({
      limits: () => options.bounds(),
      reached: tell,
      connections: {
        max: () => options.bounds().connections,
        whenFull: "refuse newest",
        reached: () => tell("connections"),
      },
      tls: this.#context && { accept: (socket) => this.#acceptTls(socket, options) },
      allowHalfOpen: false,
      handle(request, response) {
        limitAnswer(request.socket, response, options.bounds().answerTimeout, tell);
        void serve(options, bodies, request, response);
      },
    });
    const { http } = this.#server;
    http.on("connection", () => (http.requestTimeout = REQUEST_TIMES * http.headersTimeout));
  }

  static async listen(options: HttpOptions): Promise<HttpServer> {
    const server = new HttpServer(options);
    const { listener } = server.#server;
    try {
      await once(listener.listen(Math.max(options.port, 0), options.host), "listening");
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

  /** Lets requests finish that have begun. */
  close(): Promise<void> {
    return this.#server.close(CLOSE_WITHIN);
  }

  #acceptTls(socket: Socket, options: HttpOptions): TLSSocket {
    const secure = new TLSSocket(socket, {
      isServer: true,
      secureContext: this.#context ?? undefined,
      ALPNProtocols: ["http/1.1"],
    });
    return secure.once("secure", () => guardTls(secure, options.bounds().tlsRecords));
  }
}

const secureContext = (certificate: Certificate): SecureContext =>
  createSecureContext({ ...certificate, honorCipherOrder: true });

const answerTimers = new WeakMap<Socket, Set<NodeJS.Timeout>>();

/** An answer that waits behind another does not hear that its socket has closed, and its timer would keep both. */
function limitAnswer(
  socket: Socket,
  response: ServerResponse,
  within: number,
  tell: (bound: string) => void,
): void {
  const known = answerTimers.get(socket);
  const timers = known ?? new Set();
  if (known === undefined) {
    answerTimers.set(socket, timers);
    socket.once("close", () => timers.forEach(clearTimeout));
  }
  const timer = setTimeout(() => {
    if (!socket.destroyed) tell("answer_timeout");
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
  tell(bound: string): void;
}

async function serve(
  options: HttpOptions,
  bodies: Bodies,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  let answer: HttpAnswer;
  try {
    const body = await readBody(request, bodies, options.bounds().body);
    if (typeof body !== "string") bodies.tell("body");
    answer =
      typeof body === "string"
        ? await options.answer(requestOf(request, body, options.trustedProxies()))
        : body;
  } catch (error) {
    // Nobody waits any more, or it is our fault: the log says which, the client does not need to know.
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
  dropRest(request, REST_TIMES * options.bounds().body);
}

/** Most clients hear an answer only once all that they send is taken. A body without end is cut off. */
function dropRest(request: IncomingMessage, most: number): void {
  let left = most;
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
const tooLarge = (most: number): HttpAnswer =>
  text(
    413,
    `the request is larger than ${most % MIB === 0 ? `${most / MIB} MiB` : `${most} bytes`}\n`,
  );
const BUSY = text(503, "too many large requests are under way: try again in a moment\n");
const FAILED = text(500, "the service has failed: its log says why\n");

/** The text, or the answer that refuses it. Rejects if the rest never comes. */
async function readBody(
  request: IncomingMessage,
  all: Bodies,
  most: number,
): Promise<string | HttpAnswer> {
  if (Number(request.headers["content-length"] ?? 0) > most) return tooLarge(most);
  const body = new ByteAccumulator();
  try {
    return await new Promise((resolve, reject) => {
      const take = (chunk: Buffer): void => {
        all.memory -= body.memory;
        body.add(chunk);
        all.memory += body.memory;
        if (body.length <= (all.memory > BODIES_TIMES * most ? Math.min(SMALL_BODY, most) : most))
          return;
        request.off("data", take);
        resolve(body.length > most ? tooLarge(most) : BUSY);
      };
      request.on("data", take);
      request.once("end", () => resolve(Buffer.from(body.bytes).toString()));
      request.once("error", reject);
    });
  } finally {
    all.memory -= body.memory;
    body.take();
  }
}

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
    isLocal: forwarded === "" && /^(127\.|::1$)/.test(peer),
  };
}

/** What a refusal looks like to programs. */
export function jsonRefusal({ status, code, message }: Refusal): HttpAnswer {
  return json(status, { error: { code, message } });
}

export function json(status: number, body: unknown): HttpAnswer {
  return { status, type: "application/json", body: `${JSON.stringify(body)}\n` };
}

/** What nsc shows to its user, line by line. */
export function words(status: number, lines: string): HttpAnswer {
  return text(status, `${lines}\n`);
}

/** The members of a JSON object; a body that is none is refused. */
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
