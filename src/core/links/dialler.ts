/**
 * Decides when and where to dial an outgoing link: URL rotation, backoff and discovered URLs. It
 * opens no connection and reads no clock. Its driver asks `nextDeadline`, calls `dial` and reports
 * the outcome.
 */
import type { Millis } from "../contract/contract.ts";
import { nextState, type StateTable } from "../contract/state-table.ts";
import { type DialUrl, DialUrls, type UrlsHost } from "./dial-urls.ts";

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

export interface DialHost<Url extends DialUrl> extends UrlsHost<Url> {
  /** Read again for each delay, because a reload may change it. */
  readonly policy: DialPolicy;
}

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
  /** The URL in use, or the one tried last. */
  currentUrl: Url;
  readonly #host: DialHost<Url>;
  readonly #urls: DialUrls<Url>;
  #deadline: Millis | null = null;
  /** The next attempt is made without a delay. */
  #skipsDelay = false;
  #isSuspended = false;

  /** At least one URL; with `shuffle` they are dialled in random order. */
  constructor(host: DialHost<Url>, urls: readonly [Url, ...Url[]], shuffle: boolean, now: Millis) {
    this.#host = host;
    this.since = now;
    this.changed = now;
    this.#urls = new DialUrls(host);
    this.setUrls(urls, shuffle);
    this.currentUrl = this.urls[0] ?? urls[0];
  }

  get urls(): readonly Url[] {
    return this.#urls.all;
  }

  /** The name that the peer's certificate must have. */
  get serverName(): string {
    return this.#urls.serverName(this.currentUrl);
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
    if (this.wasEverUp || this.attempts > 0) this.#urls.rotate(this.currentUrl);
    this.currentUrl = this.urls[0] ?? this.currentUrl;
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
    this.#urls.configure(urls, shuffle);
  }

  discovered(addresses: readonly string[]): void {
    this.#urls.discovered(addresses, this.currentUrl);
  }

  wrongName(): void {
    this.#urls.wrongName(this.currentUrl);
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
    const jitter = jitterRange(base, this.attempts, jitterMax);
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

/** The most jitter after this many failures in a row. */
export function jitterRange(base: Millis, failures: number, limit: Millis): Millis {
  const doublings = Math.max(0, Math.min(failures - FAILURES_BEFORE_BACKOFF, MAX_DOUBLINGS));
  return Math.min(limit, base * 2 ** doublings);
}

export function isDialling(state: DialState): boolean {
  return state === "waiting" || state === "connecting" || state === "handshake";
}
