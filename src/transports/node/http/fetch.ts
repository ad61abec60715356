/** A small `fetch` that trusts the machine's certificate authorities, which the global one ignores. */
import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { Readable } from "node:stream";
import { socketLookup } from "../dns/lookup.ts";
import { systemRoots } from "../tls/system-roots.ts";

export interface FetchOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal?: AbortSignal;
}

const WITHOUT_BODY = new Set([204, 205, 304]);

/** Sends one request. Redirects are returned, not followed, and bodies are not decompressed. */
export function fetchWithSystemRoots(url: URL, options: FetchOptions = {}): Promise<Response> {
  const { body, ...rest } = options;
  const common = { ...rest, agent: false, lookup: socketLookup(options.signal) };
  return new Promise((resolve, reject) => {
    const request =
      url.protocol === "https:"
        ? requestHttps(url, { ...common, ca: systemRoots() })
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
