/**
 * The memory budget (`max_cache_size`) that all caches of a server share, and its eviction policy.
 * One account may use half. The limit is in bytes, so long subjects and large results count fully.
 *
 * Entries that can be recomputed are evicted first. Pending requests cannot be, so they are evicted
 * only when they alone fill most of the limit.
 */
import type { Task } from "../contract/task.ts";
import { SeenOnce } from "./seen-filter.ts";
import { MemoryBudget } from "../contract/memory-budget.ts";

/** The fraction of a limit that pending requests may fill before they are evicted. */
const REQUEST_FRACTION = 3 / 4;
/** The fraction of memory that one eviction frees, which amortizes the scan of all caches. */
export const STEP = 1 / 16;
/** The bytes by which a lowered limit takes effect per step, a few hundred pending requests. */
const STEP_DOWN_BYTES = 128 * 1024;

/** If dropping expired entries frees this many bytes, no live request is evicted in that round. */
const EXPIRED_STEP = 64 * 1024;

/** A cache that can evict its oldest entries. Its `weight` is its memory in bytes. */
export interface EvictableCache {
  readonly weight: number;
  /** The bytes in the young generation alone. */
  readonly youngWeight: number;
  /** Set if the cache holds pending requests, whose eviction loses a response. */
  readonly holdsRequests?: true;
  /**
   * Drops some expired entries, for caches that expire lazily. Returns false if there were none.
   */
  dropExpired?(): boolean;
  /** Evicts the oldest entries and returns the bytes freed. Repeated calls empty the cache. */
  age(): number;
}

/** The level to which the largest users must shrink to free `bytes`. `weights` is descending. */
export function ceilingOf(weights: readonly number[], bytes: number): number {
  let above = 0;
  for (const [i, weight] of weights.entries()) {
    above += weight;
    const ceiling = (above - bytes) / (i + 1);
    if (ceiling >= (weights[i + 1] ?? 0)) return ceiling;
  }
  return 0;
}

/** The size from which a cache or account is evicted in this round. The largest always is. */
function evictionThreshold(weights: readonly number[]): number {
  const sum = weights.reduce((all, weight) => all + weight, 0);
  return ceilingOf(
    weights.toSorted((a, b) => b - a),
    sum * STEP,
  );
}

/** The caches of one account. */
export class CacheShare {
  readonly account: string;
  used = 0;
  /** The part of `used` that is pending requests. */
  requestBytes = 0;
  /** The number of evictions that the limit caused. */
  evictions = 0;
  readonly #budget: CacheBudget;
  /** The account's non-empty caches. */
  readonly #caches = new Set<EvictableCache>();

  constructor(account: string, budget: CacheBudget) {
    this.account = account;
    this.#budget = budget;
  }

  get seen(): SeenOnce {
    return this.#budget.seen;
  }

  get hasFewRequests(): boolean {
    return this.requestBytes < this.#budget.room / 16;
  }

  get now(): number {
    return this.#budget.now();
  }

  /** Accounts for `bytes` added to `cache`, and evicts if a limit is exceeded. */
  grew(cache: EvictableCache, bytes: number): void {
    const budget = this.#budget;
    this.#caches.add(cache);
    this.#count(cache, bytes);
    const { room } = budget;
    if (cache.youngWeight > room / 4) this.#age(cache);
    this.fit(room / 2);
    if (budget.used > room) budget.enforce();
  }

  fit(limit: number): void {
    while (this.used > limit && this.#caches.size > 0)
      this.evict(this.requestBytes > limit * REQUEST_FRACTION);
  }

  dropExpired(): boolean {
    for (const cache of this.#caches) if (cache.dropExpired?.() === true) return true;
    return false;
  }

  /** Evicts from the account's largest caches: its pending requests, or its other caches. */
  evict(holdsRequests: boolean): void {
    const all = [...this.#caches];
    const first = all.filter((cache) => (cache.holdsRequests ?? false) === holdsRequests);
    const caches = first.length > 0 ? first : all;
    const threshold = evictionThreshold(caches.map(({ weight }) => weight));
    for (const cache of caches) if (cache.weight >= threshold) this.#age(cache);
  }

  /** Accounts for `bytes` that `cache` freed. */
  shrank(cache: EvictableCache, bytes: number): void {
    this.#count(cache, -bytes);
    if (cache.weight === 0) this.#caches.delete(cache);
  }

  #count(cache: EvictableCache, bytes: number): void {
    this.used += bytes;
    this.#budget.charge(bytes);
    if (cache.holdsRequests !== true) return;
    this.requestBytes += bytes;
    this.#budget.requestBytes += bytes;
  }

  #age(cache: EvictableCache): void {
    const dropped = cache.age();
    this.shrank(cache, dropped);
    if (dropped === 0) return;
    this.evictions++;
    this.#budget.report(this.account);
  }
}

export class CacheBudget extends MemoryBudget {
  readonly seen = new SeenOnce();
  /** The part of `used` that is pending requests. */
  requestBytes = 0;
  readonly shares = new Map<string, CacheShare>();
  /** The engine's time, for caches whose entries expire. */
  readonly now: () => number;
  /** The effective limit while it is stepping down to a lowered `limit`; otherwise 0. */
  #steppedLimit = 0;

  constructor(limit: () => number, report: (account: string) => void, now = (): number => 0) {
    super(limit, report);
    this.now = now;
  }

  share(account: string): CacheShare {
    let share = this.shares.get(account);
    if (share === undefined) this.shares.set(account, (share = new CacheShare(account, this)));
    return share;
  }

  /** The limit that applies now, which is above `limit` while stepping down to it. */
  get room(): number {
    return Math.max(this.limit, this.#steppedLimit);
  }

  /**
   * Call this when the limit may have been lowered. The returned task evicts the excess in steps.
   */
  follow(): Task {
    this.#steppedLimit = this.#needed();
    return this.#stepDown();
  }

  *#stepDown(): Task {
    try {
      while (this.#steppedLimit > this.limit) {
        this.#steppedLimit = Math.min(this.#steppedLimit, this.#needed()) - STEP_DOWN_BYTES;
        const limit = this.room / 2;
        for (const share of this.shares.values()) share.fit(limit);
        this.enforce();
        yield;
      }
    } finally {
      this.#steppedLimit = 0;
    }
  }

  /** The smallest limit that the current contents satisfy, including the half per account. */
  #needed(): number {
    let needed = this.used;
    for (const { used } of this.shares.values()) needed = Math.max(needed, 2 * used);
    return needed;
  }

  /** Drops expired entries, and returns whether that freed enough memory. */
  #dropExpired(): boolean {
    const enough = this.used - Math.min(EXPIRED_STEP, this.room / 64);
    for (const share of this.shares.values())
      if (share.dropExpired() && this.used <= enough) return true;
    return false;
  }

  /** Evicts from the largest accounts until the total is within the limit. */
  enforce(): void {
    const { room } = this;
    while (this.used > room) {
      const holdsRequests = this.requestBytes > room * REQUEST_FRACTION;
      if (holdsRequests && this.#dropExpired()) continue;
      const weightOf = ({ used, requestBytes }: CacheShare): number =>
        holdsRequests ? requestBytes : used - requestBytes;
      const holding = [...this.shares.values()].filter((share) => weightOf(share) > 0);
      const threshold = evictionThreshold(holding.map(weightOf));
      for (const share of holding) if (weightOf(share) >= threshold) share.evict(holdsRequests);
    }
  }
}
