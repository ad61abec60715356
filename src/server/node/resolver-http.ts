/** `GET` of account tokens from an HTTP server, for the URL resolver. Reasons are in nats-server's words. */
import { get as httpGet, type IncomingMessage } from "node:http";
import { Agent, get as httpsGet } from "node:https";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import type { HttpGet } from "../../auth/index.ts";
import { redactedUrl } from "../../core/index.ts";
import {
  clientSocket,
  type ClientTls,
  guardTls,
  lookUpForSocket,
} from "../../transports/node/index.ts";
import { osErrorText } from "./os-error.ts";
import { setImmediate } from "../../transports/timers.ts";
import { Timer } from "../timer.ts";

const TIMEOUT_MS = 1900;
const IDLE_MS = 5000;
const BODY_MAX = 1024 * 1024;

/** `tls` holds the `resolver_tls` block; null: the system's roots. */
export function accountGet(tls: ClientTls | null, recordsMost?: number): HttpGet {
  const agent = tls === null ? undefined : agentOf(tls);
  return (url, done) => {
    let over = false;
    const finish = (answer: { readonly body: string } | { readonly reason: string }): void => {
      if (over) return;
      over = true;
      timer.cancel();
      done(answer);
    };
    const failed = (text: string): void => finish({ reason: `Get "${redactedUrl(url)}": ${text}` });
    const abort = new AbortController();
    const timer = new Timer(() => {
      failed("context deadline exceeded (Client.Timeout exceeded while awaiting headers)");
      abort.abort();
    }).after(TIMEOUT_MS);
    const parsed = URL.canParse(url) ? new URL(url) : null;
    const secure = parsed?.protocol === "https:";
    if (parsed === null || (!secure && parsed.protocol !== "http:")) {
      const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(url)?.[1]?.toLowerCase() ?? "";
      // Answers come later, whatever they are.
      setImmediate(() => failed(`unsupported protocol scheme "${scheme}"`));
      return;
    }
    const receive = (response: IncomingMessage): void => collect(response, finish, failed);
    const options = { signal: abort.signal, lookup: lookUpForSocket };
    const request = secure
      ? httpsGet(parsed, { ...options, agent }, receive)
      : httpGet(parsed, options, receive);
    // Those of our own agent are guarded from the start.
    if (agent === undefined)
      request.once("socket", (socket) => {
        if (secure && !request.reusedSocket)
          socket.once("secureConnect", () => guardTls(socket as TLSSocket, recordsMost));
      });
    request.on("error", (error) => failed(dialText(error)));
  };
}

/** The process's own agent would lend us connections that others made, with other roots and certificates. */
function agentOf(tls: ClientTls): Agent {
  return Object.assign(new Agent({ keepAlive: true, timeout: IDLE_MS }), {
    createConnection: (to: ConnectionOptions) => clientSocket(tls, to),
  });
}

function collect(
  response: IncomingMessage,
  finish: (answer: { readonly body: string } | { readonly reason: string }) => void,
  failed: (text: string) => void,
): void {
  const { statusCode = 0, statusMessage = "" } = response;
  if (statusCode !== 200) {
    // Its body may never end.
    response.destroy();
    finish({ reason: `${statusCode} ${statusMessage}` });
    return;
  }
  const chunks: Buffer[] = [];
  let size = 0;
  response.on("data", (chunk: Buffer) => {
    size += chunk.length;
    if (size > BODY_MAX) {
      response.destroy();
      failed("http: request body too large");
    } else chunks.push(chunk);
  });
  response.on("end", () => finish({ body: Buffer.concat(chunks).toString("utf8") }));
  response.on("error", (error) => failed(error.message));
}

function dialText(error: Error): string {
  const { syscall, address, port } = error as Error & {
    syscall?: string;
    address?: string;
    port?: number;
  };
  if (syscall !== "connect" || address === undefined) return osErrorText(error);
  const host = address.includes(":") ? `[${address}]` : address;
  return `dial tcp ${host}:${port ?? 0}: connect: ${osErrorText(error)}`;
}
