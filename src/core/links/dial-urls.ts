/** The URLs of an outgoing link, configured and discovered, in the order in which they are dialled. */

export interface DialUrl {
  readonly host: string;
  readonly port: number;
}

export interface UrlsHost<Url extends DialUrl> {
  /** Returns a random number in [0, 1). */
  random(): number;
  /** Builds the URL of a discovered server, with the same settings as `like`. */
  discovered(address: DialUrl, like: Url): Url;
}

const MAX_DISCOVERED = 256;

export class DialUrls<Url extends DialUrl> {
  all: readonly Url[] = [];
  readonly #host: UrlsHost<Url>;
  #configured: readonly Url[] = [];
  /** A host name from the URLs, used to verify the certificate when an IP address is dialled. */
  #tlsName = "";

  constructor(host: UrlsHost<Url>) {
    this.#host = host;
  }

  configure(urls: readonly Url[], shuffle: boolean): void {
    this.all = this.#configured = shuffle ? shuffled(urls, () => this.#host.random()) : urls;
    this.#tlsName = this.#configured.find(({ host }) => !isAddress(host))?.host ?? "";
  }

  /** Changes the order of the configured URLs, and keeps the discovered ones. */
  reorder(urls: readonly Url[], shuffle: boolean): void {
    const discovered = this.all.filter((url) => !this.#configured.includes(url));
    this.#configured = shuffle ? shuffled(urls, () => this.#host.random()) : urls;
    this.all = [...discovered, ...this.#configured];
  }

  /** Sets the `host:port` addresses of the peer's cluster. They come before the configured URLs. */
  discovered(addresses: readonly string[], like: Url): void {
    if (addresses.length === 0) return;
    const known = new Set(this.#configured.map(addressOf));
    const fresh: Url[] = [];
    for (const text of addresses.slice(0, MAX_DISCOVERED)) {
      const address = parseAddress(text);
      if (address === null || known.has(addressOf(address))) continue;
      known.add(addressOf(address));
      fresh.push(this.#host.discovered(address, like));
      if (this.#tlsName === "" && !isAddress(address.host)) this.#tlsName = address.host;
    }
    this.all = [...fresh, ...this.#configured];
  }

  forgetDiscovered(): void {
    this.all = this.#configured;
  }

  /** Moves a URL that was dialled to the end, if it is the first. */
  rotate(url: Url): void {
    if (this.all[0] === url) this.all = [...this.all.slice(1), url];
  }

  /** The name that the peer's certificate must have. */
  serverName({ host }: Url): string {
    return isAddress(host) && this.#tlsName !== "" ? this.#tlsName : host;
  }

  /** Reports a certificate name mismatch, so that the next attempt drops the remembered name. */
  wrongName({ host }: Url): void {
    if (isAddress(host)) this.#tlsName = "";
  }
}

/** Whether a host is an IP address rather than a name. */
export function isAddress(host: string): boolean {
  return /^[\d.]+$/.test(host) || host.includes(":");
}

const addressOf = ({ host, port }: DialUrl): string => `${host} ${port}`;

/**
 * Parses `host:port`; null if it is malformed. The check is strict because a peer supplies the
 * text, which ends up in DNS queries and HTTP requests.
 */
function parseAddress(text: string): DialUrl | null {
  const at = text.lastIndexOf(":");
  const host = text.slice(0, at).replace(/^\[|\]$/g, "");
  const port = /:\d+$/.test(text) ? Number(text.slice(at + 1)) : 0;
  return !/^[\p{L}\p{N}_.:%-]{1,255}$/u.test(host) || port < 1 || port > 65535
    ? null
    : { host, port };
}

function shuffled<T>(list: readonly T[], random: () => number): T[] {
  const out = [...list];
  for (let i = out.length - 1; i > 0; i--) {
    const j = Math.floor(random() * (i + 1));
    [out[i], out[j]] = [out[j] as T, out[i] as T];
  }
  return out;
}
