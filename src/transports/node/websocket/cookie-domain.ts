/** Decides which pages share a login cookie's domain with the server, by the Public Suffix List. */

/** Hosting providers such as fly.dev are in the list's private part. The callers pass bare host names. */
const LOOKUP = { allowPrivateDomains: true, extractHostname: false };

let ownedDomainOf: ((host: string) => string | null) | null = null;

/** Only a server with a cookie login needs the list. Until it is loaded, no two host names share a domain. */
export async function loadPublicSuffixes(): Promise<void> {
  const { getDomain } = await import("tldts");
  ownedDomainOf = (host) => getDomain(host, LOOKUP);
}

/**
 * A page such as app.example.com usually sets the login cookie for a server such as nats.example.com.
 * The page must be in the host's parent domain, and below the same registered name.
 */
export function sharesDomain(page: string, host: string): boolean {
  if (page === host) return true;
  const owned = ownedDomainOf?.(host) ?? null;
  if (owned === null || ownedDomainOf?.(page) !== owned) return false;
  return host === owned || `.${page}`.endsWith(host.slice(host.indexOf(".")));
}
