/**
 * When and where to dial a link that this server wants: URLs in turn, pauses that grow, what was learned of the other
 * side. It opens no connection and reads no clock: its driver asks `nextDeadline`, calls `dial`, and tells what became
 * of the attempt.
 */
import type { Millis } from "../contract/contract.ts";
import { after, type Life } from "../contract/state-table.ts";

export type DialState = "disabled" | "waiting" | "connecting" | "handshake" | "up" | "stopped";

type DialEvent = "start" | "dial" | "failed" | "connected" | "up" | "down" | "stop" | "end";

const ENDS = { stop: "disabled", end: "stopped" } as const;

/** The life of a dialled link. */
export const DIALLER_LIFE: Life<DialState, DialEvent> = {
  disabled: { ...ENDS, start: "waiting" },
  waiting: { ...ENDS, dial: "connecting" },
  connecting: { ...ENDS, connected: "handshake", failed: "waiting" },
  handshake: { ...ENDS, up: "up", down: "waiting" },
  up: { ...ENDS, down: "waiting" },
  stopped: { end: "stopped" },
};

/** How long a dialler waits, and when it gives up. */
export interface DialPolicy {
  /** The pause after an attempt that failed. */
  readonly delay: Millis;
  /**
   * Chance adds to that pause, so that many leaf nodes do not dial at once: up to `delay`, after a few failures twice
   * that, and so on up to this. 0: nothing is added.
   */
  readonly jitterMax: Millis;
  /** The pause after a link that was up, and what chance adds to it at most. */
  readonly lossDelay: Millis;
  readonly lossJitter: Millis;
  /** Attempts that may fail after the first one; `Infinity`: it never gives up. */
  readonly retries: number;
}

export interface DialUrl {
  readonly host: string;
  readonly port: number;
}

export interface DialHost<Url extends DialUrl> {
  /** Read anew for each pause: a reload may change it. */
  readonly policy: DialPolicy;
  /** In [0, 1). */
  random(): number;
  /** The URL of another server of the peer's cluster, which is dialled as `like` is. */
  discovered(address: DialUrl, like: Url): Url;
}

const MAX_DISCOVERED = 256;
/** So many failures pass before pauses grow. */
const PATIENCE = 4;
const DOUBLINGS_MAX = 16;

export class Dialler<Url extends DialUrl> {
  state: DialState = "disabled";
  /** When `state` was entered. */
  since: Millis;
  /** Why the last attempt failed or the last link ended; kept while the link is up. */
  lastError = "";
  lastErrorAt: Millis | null = null;
  /** Failed attempts, handshakes included, since the link was last up. */
  attempts = 0;
  /** Connections that could not be opened, in a row. */
  refusals = 0;
  /** How often a link that was up went down. */
  flaps = 0;
  wasEverUp = false;
  /** The other side once demanded TLS: later connections begin with it. */
  needsTls = false;
  /** In use, or tried last. */
  currentUrl: Url;
  readonly #host: DialHost<Url>;
  #configured: readonly Url[] = [];
  #urls: Url[] = [];
  /** A host name of the URLs: what an address without a name is verified against. */
  #tlsName = "";
  #deadline: Millis | null = null;
  /** The next pause is left out. */
  #hurries = false;
  #rests = false;

  /** At least one URL; with `shuffle` they are dialled in random order. */
  constructor(host: DialHost<Url>, urls: readonly [Url, ...Url[]], shuffle: boolean, now: Millis) {
    this.#host = host;
    this.since = now;
    this.currentUrl = urls[0];
    this.setUrls(urls, shuffle);
    this.currentUrl = this.#urls[0] ?? urls[0];
  }

  get urls(): readonly Url[] {
    return this.#urls;
  }

  /** Whom a certificate must name. */
  get serverName(): string {
    const { host } = this.currentUrl;
    return isAddress(host) && this.#tlsName !== "" ? this.#tlsName : host;
  }

  /** When `dial` must be called; null: not before something else happens. */
  nextDeadline(): Millis | null {
    return this.state === "waiting" && !this.#rests ? this.#deadline : null;
  }

  /** `delay`: how long the first attempt waits. */
  start(now: Millis, delay: Millis = 0): void {
    this.#enter("start", now);
    this.#rests = false;
    this.#deadline = now + delay;
  }

  /** The URL to dial now, or null if it is not time yet. */
  dial(now: Millis): Url | null {
    const deadline = this.nextDeadline();
    if (deadline === null || deadline > now) return null;
    const urls = this.#urls;
    const wasTried = this.wasEverUp || this.attempts > 0;
    if (wasTried && urls[0] === this.currentUrl) urls.push(urls.shift() as Url);
    this.currentUrl = urls[0] ?? this.currentUrl;
    this.#hurries = false;
    this.#enter("dial", now);
    return this.currentUrl;
  }

  /** There is no connection. */
  failed(now: Millis, error: string): void {
    this.refusals++;
    this.#note(now, error);
    this.#enter("failed", now);
    this.#tryAgain(now, 0);
  }

  /** There is a connection; a link is made of it. */
  connected(now: Millis): void {
    this.refusals = 0;
    this.#enter("connected", now);
  }

  /** The handshake of the link is over. */
  up(now: Millis): void {
    this.#enter("up", now);
    this.attempts = 0;
    this.wasEverUp = true;
    this.#hurries = false;
  }

  /** The link ended, up or not. `delay`: what a refusal of the other side adds to the pause. */
  down(now: Millis, error: string, delay: Millis): void {
    const wasUp = this.state === "up";
    // What we end ourselves is no error.
    if (!this.#hurries && !this.#rests) this.#note(now, error);
    this.#enter("down", now);
    if (!wasUp) {
      this.#tryAgain(now, delay);
      return;
    }
    if (!this.#hurries) this.flaps++;
    const { lossDelay, lossJitter } = this.#host.policy;
    this.#pause(now, delay + lossDelay + this.#host.random() * lossJitter);
  }

  /** The next attempt comes at once; the driver ends the link that there may be. */
  redial(now: Millis): void {
    if (this.state === "disabled" || this.state === "stopped") return;
    this.#hurries = true;
    if (this.state === "waiting") this.#deadline = now;
  }

  /** A link may live on, but there is no next attempt. */
  rest(): void {
    this.#rests = true;
  }

  /** No link and no attempts, until `start`. */
  stop(now: Millis): void {
    if (this.state !== "stopped") this.#enter("stop", now);
  }

  /** For good. */
  end(now: Millis): void {
    this.#enter("end", now);
  }

  /** Other URLs, from the next attempt on. */
  setUrls(urls: readonly Url[], shuffle: boolean): void {
    this.#configured = shuffle ? shuffled(urls, () => this.#host.random()) : urls;
    this.#urls = [...this.#configured];
    this.#tlsName = this.#configured.find(({ host }) => !isAddress(host))?.host ?? "";
  }

  /** The peer's cluster as it is now (`host:port`): dialled before the configured URLs. */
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

  /** A certificate was for others: a remembered name is forgotten for the next attempt. */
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
    const doublings = Math.max(0, Math.min(this.attempts - PATIENCE, DOUBLINGS_MAX));
    const jitter = Math.min(jitterMax, base * 2 ** doublings);
    this.#pause(now, delay + base + this.#host.random() * jitter);
  }

  #pause(now: Millis, delay: Millis): void {
    this.#deadline = this.#hurries ? now : now + delay;
  }

  #enter(event: DialEvent, now: Millis): void {
    const next = after(DIALLER_LIFE, this.state, event, "dialler");
    if (next !== this.state) this.since = now;
    this.state = next;
  }
}

/** Whether a host is an IP address, which has no name that a certificate could hold. */
export function isAddress(host: string): boolean {
  return /^[\d.]+$/.test(host) || host.includes(":");
}

const addressOf = ({ host, port }: DialUrl): string => `${host} ${port}`;

/** Null for what is no `host:port`. A peer's text must not get into a resolver's query or an HTTP request as it is. */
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
