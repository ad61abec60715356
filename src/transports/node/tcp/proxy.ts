/**
 * Dials through an HTTP proxy with `CONNECT`, for a leaf remote with a `proxy {}` block. The
 * resulting wire behaves like a direct connection to the target.
 */
import { messageOf } from "../../../core/bytes/error-text.ts";
import { withCause } from "../../../core/contract/dial-cause.ts";
import type { SocketWire } from "./socket-wire.ts";
import { joinHostPort } from "../../address-format.ts";
import { dialTcp } from "./tcp.ts";
import type { ClientTls } from "../tls/tls-options.ts";
import { upgradeClientTls } from "../tls/tls.ts";
import { closeError, readResponse } from "../websocket/websocket-dial.ts";
import type { WireHandler } from "../../wire.ts";

/** The default timeout for the TLS handshake with an https proxy. */
const PROXY_TLS_TIMEOUT_MS = 2000;

export interface ProxyDialOptions {
  /** The proxy's URL; without a port 80 (http) or 443 (https). */
  readonly url: string;
  /** "" for none. */
  readonly username: string;
  readonly password: string;
  /** The target of the tunnel. */
  readonly targetHost: string;
  readonly targetPort: number;
  readonly timeoutMs: number;
  /** For an https proxy. */
  readonly tls: ClientTls | null;
  /** `tls.timeout` of the proxy block; absent, null or 0 for the default. */
  readonly tlsTimeoutMs?: number | null | undefined;
  /** Called once the proxy is reached. Returns the time that the line adds to each default timeout. */
  readonly lineTime?: (() => number) | undefined;
  /** `timeoutMs` is the user's, and also applies to the proxy's answer. */
  readonly isTimeoutFixed?: boolean;
  readonly localAddress?: string;
  readonly signal?: AbortSignal;
}

/** Dials the proxy and opens a tunnel. Rejects with nats-server's error texts. */
export async function dialThroughProxy(
  options: ProxyDialOptions,
  handler: WireHandler,
): Promise<SocketWire> {
  const url = new URL(options.url);
  const secure = url.protocol === "https:";
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const port = Number(url.port || (secure ? 443 : 80));
  const silent: WireHandler = { data() {}, drained() {}, closed() {} };
  const { localAddress, signal } = options;
  let wire: SocketWire;
  try {
    wire = await dialTcp(
      {
        host,
        port,
        timeoutMs: options.timeoutMs,
        ...(localAddress === undefined ? {} : { localAddress }),
        ...(signal === undefined ? {} : { signal }),
      },
      silent,
    );
  } catch (error) {
    throw prefixed("failed to connect to proxy", error);
  }
  const abort = (): void => wire.destroy();
  signal?.addEventListener("abort", abort);
  try {
    const lineTime = options.lineTime?.() ?? 0;
    if (secure) await secureProxy(wire, options, host, lineTime);
    await openTunnel(wire, options, options.isTimeoutFixed === true ? 0 : lineTime);
  } catch (error) {
    wire.destroy();
    throw error;
  } finally {
    signal?.removeEventListener("abort", abort);
  }
  wire.handler = handler;
  wire.setRemote(options.targetHost, options.targetPort);
  return wire;
}

async function secureProxy(
  wire: SocketWire,
  options: ProxyDialOptions,
  serverName: string,
  lineTime: number,
): Promise<void> {
  if (options.tls === null) throw new Error("proxy TLS handshake failed: no TLS settings");
  try {
    const timeoutMs = options.tlsTimeoutMs || PROXY_TLS_TIMEOUT_MS + lineTime;
    await upgradeClientTls(wire, options.tls, { serverName, timeoutMs });
    // The wire's `tls` must describe the connection to the target, not the one to the proxy.
    wire.tunnelled();
  } catch (error) {
    throw prefixed("proxy TLS handshake failed", error);
  }
}

async function openTunnel(
  wire: SocketWire,
  options: ProxyDialOptions,
  lineTime: number,
): Promise<void> {
  const target = joinHostPort(options.targetHost, options.targetPort);
  const lines = [`CONNECT ${target} HTTP/1.1`, `Host: ${target}`, "User-Agent: Go-http-client/1.1"];
  if (options.username !== "") {
    const credentials = Buffer.from(`${options.username}:${options.password}`).toBase64();
    lines.push(`Proxy-Authorization: Basic ${credentials}`);
  }
  wire.write(Buffer.from(`${lines.join("\r\n")}\r\n\r\n`));
  const answer = await readResponse(wire, options.timeoutMs + lineTime);
  if (answer === "timeout")
    throw withCause(new Error("failed to read proxy response: i/o timeout"), "timeout");
  if (answer === "closed") throw prefixed("failed to read proxy response", closeError(wire));
  if (answer.status === 0) {
    throw new Error(
      `failed to read proxy response: malformed HTTP response ${JSON.stringify(answer.statusLine)}`,
    );
  }
  if (answer.status !== 200)
    throw withCause(new Error(`proxy CONNECT failed: ${answer.statusLine}`), "http");
}

function prefixed(prefix: string, error: unknown): Error {
  const text = messageOf(error);
  return new Error(`${prefix}: ${text}`, { cause: error });
}
