/** The dashboard's HTTP rules: response headers, and the checks of a request's origin and host. */
import { createHash, timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { text as bodyText } from "node:stream/consumers";
import { MonitorError } from "../../monitoring/index.ts";

const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join("; ");

/** There is no CORS header, so pages of other origins cannot read any response. */
export const SECURITY_HEADERS = {
  "Content-Security-Policy": CONTENT_SECURITY_POLICY,
  "Cross-Origin-Resource-Policy": "same-origin",
  "Referrer-Policy": "same-origin",
  "X-Content-Type-Options": "nosniff",
};

const CROSS_ORIGIN =
  "cross-origin requests are refused; a proxy must pass on Host or send X-Forwarded-Host";

const MAX_FORM_BYTES = 32 * 1024;

const digest = (text: string): Buffer => createHash("sha256").update(text).digest();

/** Throws unless the request may change something. `token` is the configured one. */
export function authorize(request: IncomingMessage, token: string | null): void {
  if (token === null)
    throw new MonitorError(403, "the dashboard is read-only, because ui { token } is not set");
  if (!isSameOrigin(request)) throw new MonitorError(403, CROSS_ORIGIN);
  // The `Authorization` header stays free for a proxy's own login.
  const given = String(request.headers["x-frond-token"] ?? "");
  // Digests have equal lengths, so the comparison does not reveal the token's length either.
  if (!timingSafeEqual(digest(percentDecoded(given)), digest(token)))
    throw new MonitorError(401, "the token is wrong");
}

/** Reads a form that the dashboard's own page has posted. Secrets in a URL would reach a proxy's log. */
export async function readForm(request: IncomingMessage): Promise<URLSearchParams> {
  if (!isSameOrigin(request)) throw new MonitorError(403, CROSS_ORIGIN);
  const length = request.headers["content-length"];
  if (length === undefined) throw new MonitorError(411, "the request needs a Content-Length");
  if (Number(length) > MAX_FORM_BYTES)
    throw new MonitorError(413, `the request is larger than ${MAX_FORM_BYTES} bytes`);
  const body = await bodyText(request).catch(() => {
    throw new MonitorError(400, "the request ended early");
  });
  return new URLSearchParams(body);
}

/** A request without `Sec-Fetch-Site` and `Origin` does not come from a browser, and passes. */
function isSameOrigin({ headers }: IncomingMessage): boolean {
  const { "sec-fetch-site": site, origin } = headers;
  // The browser's own verdict is right even if a proxy rewrites `Host`.
  if (site !== undefined) return site === "same-origin";
  if (origin === undefined) return true;
  const host = String(headers["x-forwarded-host"] ?? headers.host).split(",")[0];
  return URL.canParse(origin) && new URL(origin).host === host?.trim().toLowerCase();
}

/**
 * Whether the request cannot come from a foreign page that resolves its own name to this server
 * (DNS rebinding). Such a page can set `X-Forwarded-Host`, so that header does not count.
 */
export function isKnownHost({ headers }: IncomingMessage, hosts: readonly string[]): boolean {
  // Browsers send these headers only to HTTPS and loopback URLs, and scripts cannot set them.
  if (headers["sec-fetch-site"] === "same-origin" || headers["sec-fetch-mode"] === "navigate")
    return true;
  const name = hostName(headers.host ?? "");
  if (isIP(name) !== 0 || name === "localhost") return true;
  return name !== "" && hosts.some((host) => hostName(host) === name);
}

/** The name or address in `host:port` or in a URL, in lower case. "" if there is none. */
function hostName(text: string): string {
  const url = text.includes("://") ? text : `http://${text}`;
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$|\.$/g, "") : "";
}

/** The page percent-encodes the token, because a header cannot carry every character. */
function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
