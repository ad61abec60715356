/**
 * The client side of the WebSocket handshake, for leaf remotes. The wire is already connected, and
 * encrypted for `wss`. The request and the checks match nats-server's.
 */
import { randomBytes } from "node:crypto";
import { withCause } from "../../../core/contract/dial-cause.ts";
import { tlsAlert } from "../../tls-alert.ts";
import { peek } from "../tcp/peek.ts";
import type { SocketWire } from "../tcp/socket-wire.ts";
import { acceptKey } from "./websocket-accept.ts";
import { WebSocketWire } from "./websocket.ts";

export interface WebSocketDialOptions {
  /** `host:port` for the Host header. */
  readonly host: string;
  /** What follows the port in the URL: path, query and fragment. */
  readonly path: string;
  readonly compression: boolean;
  readonly noMasking: boolean;
  readonly maxPayload: number;
  readonly timeoutMs: number;
}

/**
 * Upgrades a connected wire. On failure it closes the wire and rejects with the text that follows
 * `Error soliciting websocket connection: ` in the log.
 */
export async function dialWebSocket(
  wire: SocketWire,
  options: WebSocketDialOptions,
): Promise<WebSocketWire> {
  try {
    const key = randomBytes(16).toBase64();
    wire.write(Buffer.from(requestText(options, key), "latin1"));
    const response = await readResponse(wire, options.timeoutMs);
    if (response === "timeout") throw withCause(new Error("i/o timeout"), "timeout");
    if (response === "closed") throw closeError(wire);
    return agree(wire, options, key, response);
  } catch (error) {
    wire.destroy();
    throw error;
  }
}

/** Why a connection has ended without a response. */
export function closeError(wire: SocketWire): Error {
  const alert = tlsAlert(wire.error);
  return alert === null
    ? new Error("unexpected EOF")
    : withCause(new Error(alert.error), alert.cause);
}

/**
 * The request target: `/leafnode` is appended to the path, and the query follows it. nats-server
 * drops the query; it is kept here because reverse proxies route and authorise by it.
 */
export function leafTarget(pathAndQuery: string): string {
  const { pathname, search } = new URL(`http://host/${pathAndQuery.replace(/^\/+/, "")}`);
  return `${pathname}/leafnode`.replaceAll(/\/+/g, "/") + search;
}

function requestText(options: WebSocketDialOptions, key: string): string {
  const lines = [
    `GET ${leafTarget(options.path)} HTTP/1.1`,
    `Host: ${options.host}`,
    "User-Agent: Go-http-client/1.1",
    "Upgrade: websocket",
    "Connection: Upgrade",
    `Sec-WebSocket-Key: ${key}`,
    "Sec-WebSocket-Version: 13",
  ];
  if (options.compression) {
    lines.push(
      "Sec-WebSocket-Extensions: permessage-deflate; server_no_context_takeover; client_no_context_takeover",
    );
  }
  if (options.noMasking) lines.push("Nats-No-Masking: true");
  return `${lines.join("\r\n")}\r\n\r\n`;
}

/** The head of a response. Header names are lower case, and repeated headers are joined. */
export interface HttpResponse {
  readonly status: number;
  /** For example `200 OK`. */
  readonly statusLine: string;
  readonly headers: ReadonlyMap<string, string>;
}

/**
 * Reads and consumes the head of an HTTP/1 response. It scans each byte once, however it is
 * chunked.
 */
export function readResponse(
  wire: SocketWire,
  timeoutMs: number,
): Promise<HttpResponse | "timeout" | "closed"> {
  return peek(wire, timeoutMs, (bytes, fresh) => {
    const head = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const end = head.indexOf("\r\n\r\n", Math.max(0, fresh - 3));
    if (end < 0) return null;
    return { answer: parseResponse(head.toString("latin1", 0, end)), skip: end + 4 };
  });
}

/**
 * Parses the head of an HTTP/1 response, without its empty line. The status is 0 if it is
 * malformed.
 */
function parseResponse(text: string): HttpResponse {
  const [first = "", ...lines] = text.split("\r\n");
  const match = /^HTTP\/1\.[01] ((\d{3})(?: .*)?)$/.exec(first);
  const headers = new Map<string, string>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    if (colon <= 0) continue;
    const name = line.slice(0, colon).trim().toLowerCase();
    const value = line.slice(colon + 1).trim();
    const earlier = headers.get(name);
    headers.set(name, earlier === undefined ? value : `${earlier}, ${value}`);
  }
  return { status: Number(match?.[2] ?? 0), statusLine: match?.[1] ?? first, headers };
}

function agree(
  wire: SocketWire,
  options: WebSocketDialOptions,
  key: string,
  response: HttpResponse,
): WebSocketWire {
  const header = (name: string): string => response.headers.get(name) ?? "";
  const valid =
    response.status === 101 &&
    header("upgrade").toLowerCase() === "websocket" &&
    header("connection").toLowerCase() === "upgrade" &&
    header("sec-websocket-accept") === acceptKey(key);
  if (!valid) throw withCause(new Error("invalid websocket connection"), "http");
  const deflate = header("sec-websocket-extensions")
    .split(",")
    .map((extension) => extension.split(";").map((part) => part.trim().toLowerCase()))
    .find((parts) => parts[0] === "permessage-deflate");
  if (options.compression && deflate !== undefined) {
    const complete =
      deflate.includes("server_no_context_takeover") &&
      deflate.includes("client_no_context_takeover");
    if (!complete) throw withCause(new Error("compression negotiation error"), "protocol");
  }
  return new WebSocketWire(wire, {
    role: "client",
    compression: options.compression && deflate !== undefined,
    noMasking: options.noMasking && header("nats-no-masking").toLowerCase() === "true",
    browser: false,
    maxPayload: options.maxPayload,
  });
}
