/**
 * A small `fetch` that trusts the machine's certificate authorities, which the global one ignores.
 */
import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { Readable } from "node:stream";
import type { ConnectionOptions } from "node:tls";
import { socketLookup } from "../dns/lookup.ts";
import { systemRoots } from "../tls/system-roots.ts";
import { dialOptions } from "../tls/tls-options.ts";

export interface FetchOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal?: AbortSignal;
  /** By default, a redirect is followed with the same request. */
  readonly redirect?: "error";
  /** With `ca`, it replaces the system's roots. */
  readonly tls?: ConnectionOptions;
}

const WITHOUT_BODY = new Set([204, 205, 304]);

const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const MAX_REDIRECTS = 10;

/** Bodies are not decompressed; the request asks for no compression. */
export async function fetchWithSystemRoots(
  url: URL,
  options: FetchOptions = {},
): Promise<Response> {
  for (let target = url, count = 0; ; count++) {
    const response = await send(target, options);
    const location = REDIRECTS.has(response.status) ? response.headers.get("location") : null;
    if (location === null) return response;
    await response.body?.cancel();
    if (options.redirect === "error") throw new Error("unexpected redirect");
    if (count === MAX_REDIRECTS) throw new Error(`stopped after ${MAX_REDIRECTS} redirects`);
    target = new URL(location, target);
  }
}

function send(url: URL, options: FetchOptions): Promise<Response> {
  const { body, tls, redirect: _, ...rest } = options;
  const common = { ...rest, agent: false, lookup: socketLookup(options.signal) };
  return new Promise((resolve, reject) => {
    const request =
      url.protocol === "https:"
        ? requestHttps(url, {
            ...common,
            ...dialOptions(url.hostname),
            ...tls,
            ca: tls?.ca ?? systemRoots(),
          })
        : requestHttp(url, common);
    request.on("error", reject).on("response", (response) => {
      const { statusCode: status = 0 } = response;
      if (status < 200 || status > 599) {
        request.destroy(new Error(`unexpected status ${status}`));
        return;
      }
      const headers = Object.entries(response.headers).map(([name, value]) => [
        name,
        String(value),
      ]);
      if (WITHOUT_BODY.has(status)) response.resume();
      const stream = WITHOUT_BODY.has(status) ? null : Readable.toWeb(response);
      resolve(new Response(stream, { status, headers: Object.fromEntries(headers) }));
    });
    request.end(body);
  });
}
