/**
 * Decides when and where to dial an outgoing link: URL rotation, backoff and discovered URLs. It
 * opens no connection and reads no clock. Its driver asks `nextDeadline`, calls `dial` and reports
 * the outcome.
 */
import type { Millis } from "../contract/contract.ts";
import { nextState, type StateTable } from "../contract/state-table.ts";

export type DialState = "disabled" | "waiting" | "connecting" | "handshake" | "up" | "stopped";

type DialEvent = "start" | "dial" | "failed" | "connected" | "up" | "down" | "stop" | "end";

const ENDS = { stop: "disabled", end: "stopped" } as const;

/** The state table of an outgoing link. */
export const DIALLER_STATES: StateTable<DialState, DialEvent> = {
  disabled: { ...ENDS, start: "waiting" },
  waiting: { ...ENDS, dial: "connecting" },
  connecting: { ...ENDS, connected: "handshake", failed: "waiting" },
  handshake: { ...ENDS, up: "up", down: "waiting" },
  up: { ...ENDS, down: "waiting" },
  stopped: { end: "stopped" },
};

/** How long a dialler waits, and when it gives up. */
export interface DialPolicy {
  /** The delay after a failed attempt. */
  readonly delay: Millis;
  /**
   * The maximum random jitter added to `delay`, so that leaf nodes do not all dial at once. The
   * jitter range starts at `delay` and doubles after repeated failures. 0 disables jitter.
   */
  readonly jitterMax: Millis;
  /** The delay after an established link was lost, and the maximum jitter added to it. */
  readonly lossDelay: Millis;
  readonly lossJitter: Millis;
  /** The number of retries after the first failed attempt; `Infinity` retries forever. */
  readonly retries: number;
}

export interface DialUrl {
  readonly host: string;
  readonly port: number;
}

export interface DialHost<Url extends DialUrl> {
  /** Read again for each delay, because a reload may change it. */
  readonly policy: DialPolicy;
  /** Returns a random number in [0, 1). */
  random(): number;
  /** Builds the URL of a discovered server, with the same settings as `like`. */
  discovered(address: DialUrl, like: Url): Url;
}

const MAX_DISCOVERED = 256;
/** The number of failures after which the jitter starts to double. */
const FAILURES_BEFORE_BACKOFF = 4;
const MAX_DOUBLINGS = 16;

export class Dialler<Url extends DialUrl> {
  state: DialState = "disabled";
  /** When `state` was entered. */
  since: Millis;
  /** When the link last came up, went down, or was disabled or enabled. Attempts do not count. */
  changed: Millis;
  /** Why the last attempt failed or the last link ended; kept while the link is up. */
  lastError = "";
  lastErrorAt: Millis | null = null;
  /** Failed attempts, handshakes included, since the link was last up. */
  attempts = 0;
  /** The number of consecutive attempts that opened no connection. */
  refusals = 0;
  /** How often a link that was up went down. */
  flaps = 0;
  wasEverUp = false;
  /** The peer has required TLS before, so later connections use it. */
  needsTls = false;
  /** The next attempt dials `currentUrl` again, because its server is known to be reachable. */
  keepsUrl = false;
  /** The URL in use, or the one tried last. */
  currentUrl: Url;
  readonly #host: DialHost<Url>;
  #configured: readonly Url[] = [];
  #urls: Url[] = [];
  /** A host name from the URLs, used to verify the certificate when an IP address is dialled. */
  #tlsName = "";
  #deadline: Millis | null = null;
  /** The next attempt is made without a delay. */
  #skipsDelay = false;
  #isSuspended = false;

  /** At least one URL; with `shuffle` they are dialled in random order. */
  constructor(host: DialHost<Url>, urls: readonly [Url, ...Url[]], shuffle: boolean, now: Millis) {
    this.#host = host;
    this.since = now;
    this.changed = now;
    this.currentUrl = urls[0];
    this.setUrls(urls, shuffle);
    this.currentUrl = this.#urls[0] ?? urls[0];
  }

  get urls(): readonly Url[] {
    return this.#urls;
  }

  /** The name that the peer's certificate must have. */
  get serverName(): string {
    const { host } = this.currentUrl;
    return isAddress(host) && this.#tlsName !== "" ? this.#tlsName : host;
  }

  /** When `dial` must be called next, or null if no attempt is scheduled. */
  nextDeadline(): Millis | null {
    return this.state === "waiting" && !this.#isSuspended ? this.#deadline : null;
  }

  /** Schedules the first attempt after `delay`. */
  start(now: Millis, delay: Millis = 0): void {
    this.#enter("start", now);
    this.#isSuspended = false;
    this.#deadline = now + delay;
  }

  /** The URL to dial now, or null if it is not time yet. */
  dial(now: Millis): Url | null {
    const deadline = this.nextDeadline();
    if (deadline === null || deadline > now) return null;
    const urls = this.#urls;
    const wasTried = this.wasEverUp || this.attempts > 0;
    if (!this.keepsUrl) {
      if (wasTried && urls[0] === this.currentUrl) urls.push(urls.shift() as Url);
      this.currentUrl = urls[0] ?? this.currentUrl;
    }
    this.keepsUrl = false;
    this.#skipsDelay = false;
    this.#enter("dial", now);
    return this.currentUrl;
  }

  /** Reports that the connection could not be opened. */
  failed(now: Millis, error: string): void {
    this.refusals++;
    this.#note(now, error);
    this.#enter("failed", now);
    this.#tryAgain(now, 0);
  }

  /** Reports that the connection is open and the handshake begins. */
  connected(now: Millis): void {
    this.refusals = 0;
    this.#enter("connected", now);
  }

  /** Reports that the handshake succeeded. */
  up(now: Millis): void {
    this.#enter("up", now);
    this.attempts = 0;
    this.wasEverUp = true;
    this.#skipsDelay = false;
  }

  /**
   * Reports that the link closed, during or after the handshake. `delay` is added to the backoff.
   */
  down(now: Millis, error: string, delay: Millis): void {
    const wasUp = this.state === "up";
    // A close that this server asked for is not recorded as an error.
    if (!this.#skipsDelay && !this.#isSuspended) this.#note(now, error);
    this.#enter("down", now);
    if (!wasUp) {
      this.#tryAgain(now, delay);
      return;
    }
    if (!this.#skipsDelay) this.flaps++;
    const { lossDelay, lossJitter } = this.#host.policy;
    this.#pause(now, delay + lossDelay + this.#host.random() * lossJitter);
  }

  /** Makes the next attempt immediate. The driver closes the current link, if there is one. */
  redial(now: Millis): void {
    if (this.state === "disabled" || this.state === "stopped") return;
    this.#skipsDelay = true;
    if (this.state === "waiting") this.#deadline = now;
  }

  /** Stops further attempts but leaves the current link open. */
  suspend(): void {
    this.#isSuspended = true;
  }

  /** Disables dialling until `start` is called. */
  stop(now: Millis): void {
    if (this.state !== "stopped") this.#enter("stop", now);
  }

  /** Stops dialling permanently. */
  end(now: Millis): void {
    this.#enter("end", now);
  }

  /** Replaces the configured URLs, from the next attempt on. */
  setUrls(urls: readonly Url[], shuffle: boolean): void {
    this.#configured = shuffle ? shuffled(urls, () => this.#host.random()) : urls;
    this.#urls = [...this.#configured];
    this.keepsUrl = false;
    this.#tlsName = this.#configured.find(({ host }) => !isAddress(host))?.host ?? "";
  }

  /**
   * Sets the `host:port` addresses of the peer's cluster. They are dialled before configured URLs.
   */
  discovered(addresses: readonly string[]): void {
    if (addresses.length === 0) return;
    const known = new Set(this.#configured.map(addressOf));
    const fresh: Url[] = [];
    for (const text of addresses.slice(0, MAX_DISCOVERED)) {
      const address = parseAddress(text);
      if (address === null || known.has(addressOf(address))) continue;
      known.add(addressOf(address));
      fresh.push(this.#host.discovered(address, this.currentUrl));
      if (this.#tlsName === "" && !isAddress(address.host)) this.#tlsName = address.host;
    }
    this.#urls = [...fresh, ...this.#configured];
  }

  /**
   * Reports a certificate name mismatch, so that the next attempt drops the remembered host name.
   */
  wrongName(): void {
    if (isAddress(this.currentUrl.host)) this.#tlsName = "";
  }

  #note(now: Millis, error: string): void {
    this.lastError = error;
    this.lastErrorAt = now;
  }

  #tryAgain(now: Millis, delay: Millis): void {
    this.attempts++;
    const { delay: base, jitterMax, retries } = this.#host.policy;
    if (this.attempts > retries) {
      this.#enter("end", now);
      return;
    }
    const doublings = Math.max(0, Math.min(this.attempts - FAILURES_BEFORE_BACKOFF, MAX_DOUBLINGS));
    const jitter = Math.min(jitterMax, base * 2 ** doublings);
    this.#pause(now, delay + base + this.#host.random() * jitter);
  }

  #pause(now: Millis, delay: Millis): void {
    this.#deadline = this.#skipsDelay ? now : now + delay;
  }

  #enter(event: DialEvent, now: Millis): void {
    const next = nextState(DIALLER_STATES, this.state, event, "dialler");
    if (next !== this.state) this.since = now;
    if (next !== this.state && !(isDialling(next) && isDialling(this.state))) this.changed = now;
    this.state = next;
  }
}

function isDialling(state: DialState): boolean {
  return state === "waiting" || state === "connecting" || state === "handshake";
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
