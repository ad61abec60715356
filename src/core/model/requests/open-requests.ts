/**
 * The pending requests charged to one account: replies awaited through imports, and
 * `allow_responses` entries. Both kinds share one table, so eviction starts with the requester that
 * holds the most in total.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import type { EvictableCache, CacheShare } from "../../subject/cache-budget.ts";
import { type Place, LinkedQueue } from "../../contract/linked-queue.ts";
import { type RequesterId, type Claim, Requesters } from "./requesters.ts";

const EXPIRE_AT_ONCE = 512;

export interface OpenRequest {
  /** Called when the request is evicted or expires. Must call `release`. */
  evict(): void;
}

/**
 * A request without a timer. After it expires, it is removed when others arrive or memory is short.
 */
export interface Expiring extends OpenRequest {
  readonly at: Millis;
  /** Negative means that it never expires. */
  readonly lifetime: Millis;
  /** Its position in the queue of requests with the same lifetime; null if it never expires. */
  place: Place<Expiring> | null;
}

export class OpenRequests implements EvictableCache {
  readonly holdsRequests = true;
  /** The reply of this account's last request to another one. */
  lastReply: Latin1 = "";
  #isAgeing = false;
  /** No request expires before this time. */
  #dueAt: Millis = Infinity;
  readonly #requesters = new Requesters<OpenRequest>();
  /** One queue for each lifetime, oldest first. */
  readonly #expiring = new Map<Millis, LinkedQueue<Expiring>>();
  readonly #share: CacheShare;

  constructor(share: CacheShare) {
    this.#share = share;
  }

  get weight(): number {
    return this.#requesters.weight;
  }

  get youngWeight(): number {
    return this.weight / 2;
  }

  /** Frees memory and returns how much. Expired requests are evicted before live ones. */
  age(): number {
    const before = this.weight;
    this.#isAgeing = true;
    try {
      if (!this.dropExpired()) this.#requesters.makeRoom((request) => request.evict());
    } finally {
      this.#isAgeing = false;
    }
    return before - this.weight;
  }

  /** Adds a request of size 0. The caller stores the claim and then calls `grow`. */
  claim<T extends OpenRequest>(
    from: RequesterId,
    request: T,
    responder: RequesterId | null = null,
  ): Claim<T> {
    return this.#requesters.add(from, request, 0, responder) as Claim<T>;
  }

  /** Charges more bytes to a request. This may evict any request, including this one. */
  grow(claim: Claim<OpenRequest>, bytes: number): void {
    this.#requesters.grew(claim, bytes);
    if (!this.#isAgeing) this.#share.grew(this, bytes);
  }

  release(claim: Claim<OpenRequest>): void {
    const { weight } = claim;
    this.#requesters.remove(claim);
    if (!this.#isAgeing) this.#share.shrank(this, weight);
  }

  watch(request: Expiring): void {
    const { at, lifetime } = request;
    if (lifetime < 0) return;
    this.#dueAt = Math.min(this.#dueAt, at + lifetime);
    let queue = this.#expiring.get(lifetime);
    if (queue === undefined) this.#expiring.set(lifetime, (queue = new LinkedQueue()));
    request.place = queue.add(request);
  }

  unwatch({ place, lifetime }: Expiring): void {
    if (place === null) return;
    const queue = this.#expiring.get(lifetime);
    queue?.remove(place);
    if (queue?.isEmpty === true) this.#expiring.delete(lifetime);
  }

  dropExpired(): boolean {
    if (this.#share.now <= this.#dueAt) return false;
    let left = EXPIRE_AT_ONCE;
    this.#dueAt = Infinity;
    for (const [lifetime, queue] of this.#expiring) {
      left -= this.expire(lifetime, left);
      this.#dueAt = Math.min(this.#dueAt, (queue.oldest?.at ?? Infinity) + lifetime);
    }
    return left < EXPIRE_AT_ONCE;
  }

  /** Removes up to two expired requests of one lifetime, rotating through the lifetimes. */
  expireSome(): void {
    for (const [lifetime, queue] of this.#expiring) {
      if (this.#expiring.size > 1 && this.#expiring.delete(lifetime))
        this.#expiring.set(lifetime, queue);
      this.expire(lifetime, 2);
      return;
    }
  }

  /** Removes up to `limit` expired requests of this lifetime. Returns how many. */
  expire(lifetime: Millis, limit: number): number {
    const queue = this.#expiring.get(lifetime);
    let count = 0;
    for (; count < limit; count++) {
      const oldest = queue?.oldest;
      if (oldest === undefined || this.#share.now - oldest.at <= lifetime) break;
      oldest.evict();
    }
    return count;
  }
}

const tables = new WeakMap<CacheShare, OpenRequests>();

export function openRequestsOf(share: CacheShare): OpenRequests {
  let table = tables.get(share);
  if (table === undefined) tables.set(share, (table = new OpenRequests(share)));
  return table;
}
