/**
 * The open requests that count in one account, of both kinds: answers that are awaited through imports, and permissions to
 * answer under `allow_responses`. They share one table, so whoever holds most in all gives way first.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import type { EvictableCache, CacheShare } from "../../subject/cache-budget.ts";
import { type Place, LinkedQueue } from "../../contract/linked-queue.ts";
import { type RequesterId, type Claim, Requesters } from "./requesters.ts";

const EXPIRE_AT_ONCE = 512;

export interface OpenRequest {
  /** There is no room for it, or it has expired. Must call `release`. */
  giveUp(): void;
}

/** One that nothing ends when its time is over: it stays until others come, or room is needed. */
export interface Expiring extends OpenRequest {
  readonly at: Millis;
  /** Negative: for ever. */
  readonly lifetime: Millis;
  /** Among all of its table that live equally long; null: for ever. */
  place: Place<Expiring> | null;
}

export class OpenRequests implements EvictableCache {
  readonly holdsRequests = true;
  /** The reply of this account's last request to another one. */
  lastAsked: Latin1 = "";
  #isAgeing = false;
  /** Nothing expires before then. */
  #dueAt: Millis = Infinity;
  readonly #requesters = new Requesters<OpenRequest>();
  /** By their lifetime, the oldest first. */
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

  /** What has expired goes before anything that may still be answered. */
  age(): number {
    const before = this.weight;
    this.#isAgeing = true;
    try {
      if (!this.dropExpired()) this.#requesters.makeRoom((request) => request.giveUp());
    } finally {
      this.#isAgeing = false;
    }
    return before - this.weight;
  }

  /** It weighs nothing yet: its owner keeps the claim, and then calls `grow`. */
  claim<T extends OpenRequest>(
    from: RequesterId,
    request: T,
    responder: RequesterId | null = null,
  ): Claim<T> {
    return this.#requesters.add(from, request, 0, responder) as Claim<T>;
  }

  /** Others may give way now, or this very request. */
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

  /** Two of one lifetime; the lifetimes take turns. */
  expireSome(): void {
    for (const [lifetime, queue] of this.#expiring) {
      if (this.#expiring.size > 1 && this.#expiring.delete(lifetime))
        this.#expiring.set(lifetime, queue);
      this.expire(lifetime, 2);
      return;
    }
  }

  /** Forgets at most so many that are older than their `lifetime`; returns how many. */
  expire(lifetime: Millis, most: number): number {
    const queue = this.#expiring.get(lifetime);
    let count = 0;
    for (; count < most; count++) {
      const oldest = queue?.oldest;
      if (oldest === undefined || this.#share.now - oldest.at <= lifetime) break;
      oldest.giveUp();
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
