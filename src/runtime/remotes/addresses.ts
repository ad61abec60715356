/**
 * Decides which address of a remote is dialled next, and when. Each address has its own history, so
 * that a dead one does not delay the others. `LONGEST_PAUSE` maps the causes of failures to delays.
 */
import type { ServerUrl } from "../../config/index.ts";
import {
  type DialCause,
  type DialUrl,
  DialUrls,
  jitterRange,
  LineEstimate,
  type Millis,
} from "../../core/index.ts";
import { joinHostPort } from "../../transports/address-format.ts";
import type { KeptAddress } from "./host.ts";

/**
 * The longest time between the starts of two attempts at an address, unless `reconnect_max` is set.
 * It is shortest for `closed`, where a balancer may lead the next attempt to a member that works,
 * and longest where an attempt costs a handshake.
 */
const LONGEST_PAUSE: Readonly<Record<DialCause, Millis>> = {
  lookup: 8000,
  unreachable: 8000,
  timeout: 8000,
  closed: 4000,
  lost: 8000,
  http: 8000,
  local: 11_000,
  tls: 12_000,
  certificate_name: 12_000,
  protocol: 12_000,
  authentication: 13_000,
  limit: 13_000,
};

/** Refusals that last longer than this are spaced so that they cost `DAILY_BYTES`. */
const EAGER_TIME: Millis = 600_000;
const MAX_EAGER_PAUSE: Millis = 15_000;
const DAY: Millis = 86_400_000;
const DAILY_BYTES = 1_200_000;
/** The TCP and IP headers of one attempt. */
const HEADER_BYTES = 1500;
/** The first refusals are retried like any failure. Later ones wait for nearly the longest pause. */
const FREE_REFUSALS = 4;
const REFUSAL_JITTER = 0.1;

export const isRefusal = (cause: DialCause | null): boolean =>
  cause === "authentication" || cause === "limit";

export const isSameAddress = (a: DialUrl, b: DialUrl): boolean =>
  a.host === b.host && a.port === b.port;

export class Address {
  url: ServerUrl;
  readonly line = new LineEstimate();
  /** The failed attempts since the remote was last up, and the cause of the last one. */
  failures = 0;
  cause: DialCause | null = null;
  /** A hub has answered here at some time. */
  hasAnswered = false;
  dueAt: Millis = 0;
  /** Orders the addresses by when they were last dialled. */
  turn = 0;
  /** Counts from a random start, so that attempts take the addresses of a host name in turn. */
  record: number;

  constructor(url: ServerUrl, random: number) {
    this.url = url;
    this.record = Math.floor(random * 2 ** 16);
  }

  get text(): string {
    return joinHostPort(this.url.host, this.url.port);
  }
}

interface AddressesHost {
  random(): number;
  /** `reconnect`, and `reconnect_max` if it is set. */
  delays(): { readonly reconnect: Millis; readonly limit: Millis | null };
}

/** An attempt or a link that has ended. */
interface Outcome {
  readonly cause: DialCause;
  /** How long the attempt took. */
  readonly duration: Millis;
  /** Its TCP payload. */
  readonly bytes: number;
}

export class Addresses {
  all: readonly Address[] = [];
  readonly urls: DialUrls<ServerUrl>;
  /** If it is set, no other URL is dialled. */
  only: ServerUrl | undefined;
  readonly #host: AddressesHost;
  #kept: KeptAddress | undefined;
  #turns = 0;
  #refusals = 0;
  /** How long the hub has refused, without the outages in between, and when it last did. */
  #refusedFor: Millis = 0;
  #refusedAt: Millis = 0;

  constructor(host: AddressesHost) {
    this.#host = host;
    this.urls = new DialUrls({ random: () => host.random(), discovered: discoveredUrl });
  }

  get isRefused(): boolean {
    return this.#refusals > 0;
  }

  configure(urls: readonly ServerUrl[], shuffle: boolean): void {
    this.urls.configure(urls, shuffle);
    this.#follow();
  }

  /** The next attempts follow the new order from its start. */
  reorder(urls: readonly ServerUrl[], shuffle: boolean): void {
    this.urls.reorder(urls, shuffle);
    this.#follow();
    for (const address of this.all) address.turn = 0;
  }

  discovered(addresses: readonly string[], like: ServerUrl): void {
    this.urls.discovered(addresses, like);
    this.#follow();
  }

  /** Sets the address that comes after all others. */
  keep(address: KeptAddress | undefined): void {
    this.#kept = address;
    this.#follow();
  }

  /** The name that the certificate at a URL must have. */
  serverName(url: ServerUrl): string {
    const usual = this.urls.serverName(url);
    return this.#kept?.serverName(url, usual) ?? usual;
  }

  wrongName(url: ServerUrl): void {
    this.#kept?.wrongName(url, this.serverName(url));
    this.urls.wrongName(url);
  }

  /**
   * Takes the next of the addresses that are due. They take turns, except that those at which a hub
   * has answered before get every second attempt, however many others there are.
   */
  choose(due: readonly Address[]): Address | undefined {
    const inTurn = due.toSorted((a, b) => a.turn - b.turn);
    const last = this.all.find(({ turn }) => turn === this.#turns);
    const proven = inTurn.find(({ hasAnswered, failures }) => hasAnswered && failures > 0);
    const next = (last?.hasAnswered === false ? proven : undefined) ?? inTurn[0];
    if (next !== undefined) next.turn = ++this.#turns;
    return next;
  }

  /** A link is up, or the user asks for an attempt now. */
  endPauses(): void {
    for (const address of this.all) address.dueAt = 0;
  }

  /** A link has worked, or the login may have changed. */
  forgetFailures(): void {
    this.#refusals = 0;
    this.endPauses();
    for (const address of this.all) Object.assign(address, { failures: 0, cause: null });
  }

  failed(address: Address, { cause, duration, bytes }: Outcome, now: Millis): void {
    const { reconnect, limit } = this.#host.delays();
    const longest = LONGEST_PAUSE[cause] - duration;
    const range = Math.max(reconnect, limit ?? longest - reconnect);
    address.cause = cause;
    address.failures++;
    address.dueAt =
      now + reconnect + this.#host.random() * jitterRange(reconnect, address.failures, range);
    if (!isRefusal(cause)) return;
    const step = Math.min(now - this.#refusedAt, Math.max(MAX_EAGER_PAUSE, 2 * reconnect));
    this.#refusedFor = this.#refusals++ === 0 ? 0 : this.#refusedFor + step;
    this.#refusedAt = now;
    if (limit !== null || this.#refusals <= FREE_REFUSALS) return;
    const isLasting = this.#refusedFor > EAGER_TIME;
    const pause = isLasting
      ? (DAY * (bytes + HEADER_BYTES)) / DAILY_BYTES
      : Math.min(longest, reconnect * 2 ** (this.#refusals - FREE_REFUSALS));
    const dueAt = now + Math.max(reconnect, pause * (1 - REFUSAL_JITTER * this.#host.random()));
    // The members of a cluster refuse alike, and share the bytes. A member that is down does not wait.
    for (const other of this.all)
      if (isRefusal(other.cause) || (isLasting && !other.hasAnswered)) other.dueAt = dueAt;
  }

  #follow(): void {
    const keyOf = ({ scheme, host, port, path }: ServerUrl): string =>
      [scheme, host, port, path].join(" ");
    const known = new Map(this.all.map((address) => [keyOf(address.url), address]));
    const [{ all }, kept] = [this.urls, this.#kept?.url];
    const isExtra = kept !== undefined && !all.some((url) => isSameAddress(url, kept));
    this.all = (this.only ? [this.only] : isExtra ? [...all, kept] : all).map((url) => {
      const address = known.get(keyOf(url)) ?? new Address(url, this.#host.random());
      known.delete(keyOf(url));
      address.url = url;
      return address;
    });
  }
}

/** The URL of another server of the hub's cluster; credentials are found in the configured ones. */
export function discoveredUrl({ host, port }: DialUrl, like: ServerUrl): ServerUrl {
  return { ...like, host, port, user: null, password: null, text: joinHostPort(host, port) };
}
