/** Hosts and ports as texts. */

/** A host as it stands in URLs: an IPv6 address has brackets around it. */
function hostInUrl(host: string): string {
  return host.includes(":") ? `[${host}]` : host;
}

export function joinHostPort(host: string, port: number): string {
  return `${hostInUrl(host)}:${port}`;
}

/** Whether a listener at this host answers on all addresses of the machine. */
export function isWildcard(host: string): boolean {
  if (!/^[\da-f.]*:[\da-f:.]*$/i.test(host)) return host === "" || host === "0.0.0.0";
  const url = `http://[${host}]`;
  return URL.canParse(url) && ["[::]", "[::ffff:0:0]"].includes(new URL(url).hostname);
}
