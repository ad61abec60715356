/** Fetches account JWTs over HTTP for the URL resolver. Error texts match nats-server's. */
import { get as httpGet, type IncomingMessage } from "node:http";
import { Agent, get as httpsGet } from "node:https";
import type { ConnectionOptions } from "node:tls";
import type { HttpGet } from "../../auth/index.ts";
import { redactedUrl } from "../../core/index.ts";
import { clientSocket, type ClientTls, socketLookup } from "../../transports/node/index.ts";
import { osErrorText } from "../../platform/os-error.ts";
import { setImmediate } from "../../transports/timers.ts";
import { Timer } from "../../runtime/timer.ts";

/** The timeout of the whole request, including redirects. */
const TIMEOUT_MS = 1900;
const IDLE_MS = 5000;
const BODY_MAX = 1024 * 1024;
/** Go's client gives up at the same count. */
const MAX_REQUESTS = 10;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);

/** `tls` is built from the `resolver_tls` block, or from the defaults if there is none. */
export function accountGet(tls: ClientTls): HttpGet {
  const agent = agentOf(tls);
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
    const get = (location: string, base: URL | undefined, count: number): void => {
      // A relative location keeps the user and password of its base; an absolute one does not.
      const target = URL.canParse(location, base?.href) ? new URL(location, base) : null;
      if (target === null || !/^https?:$/.test(target.protocol)) {
        const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(location)?.[1]?.toLowerCase() ?? "";
        // The callback is never called synchronously.
        setImmediate(() => failed(`unsupported protocol scheme "${scheme}"`));
        return;
      }
      const receive = (response: IncomingMessage): void => {
        const next = REDIRECTS.has(response.statusCode ?? 0) && response.headers.location;
        if (!next) return collect(response, finish, failed);
        response.destroy();
        if (count === MAX_REQUESTS) return failed(`stopped after ${MAX_REQUESTS} redirects`);
        return get(next, target, count + 1);
      };
      const options = { signal: abort.signal, lookup: socketLookup(abort.signal) };
      try {
        const request =
          target.protocol === "https:"
            ? httpsGet(target, { ...options, agent }, receive)
            : httpGet(target, options, receive);
        request.on("error", (error) => failed(dialText(error)));
      } catch (error) {
        // Node throws for a URL whose user or password cannot be decoded.
        setImmediate(() => failed(osErrorText(error)));
      }
    };
    get(url, undefined, 1);
  };
}

/** Uses its own agent: the global one would reuse connections verified with other TLS settings. */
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
    // Do not read the body, which may never end.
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
