/** Formats and classifies host addresses. */

/** Puts brackets around an IPv6 address, as URLs require. */
function hostInUrl(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}

export function joinHostPort(host: string, port: number): string {
  return `${hostInUrl(host)}:${port}`;
}

/** Whether a listener on this host accepts connections on all of the machine's addresses. */
export function isWildcard(host: string): boolean {
  if (!/^[\da-f.]*:[\da-f:.]*$/i.test(host)) return host === "" || host === "0.0.0.0";
  const url = `http://[${host}]`;
  return URL.canParse(url) && ["[::]", "[::ffff:0:0]"].includes(new URL(url).hostname);
}

export const isLocal = (host: string): boolean =>
  /^(?:localhost|127\.[\d.]+|\[?::1\]?)$/i.test(host);
