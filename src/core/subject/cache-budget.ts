/**
 * The memory budget (`max_cache_size`) that all caches of a server share, and its eviction policy.
 * One account may use half. The limit is in bytes, so long subjects and large results count fully.
 *
 * Entries that can be recomputed are evicted first. Pending requests cannot be, so they are evicted
 * only when they alone fill most of the limit.
 */
import type { Task } from "../contract/task.ts";
import { SeenOnce } from "./seen-once.ts";
import { MemoryBudget } from "../contract/memory-budget.ts";

/** The fraction of a limit that pending requests may fill before they are evicted. */
const OWED_PART = 3 / 4;
/** The fraction of memory that one eviction frees, which amortizes the scan of all caches. */
export const STEP = 1 / 16;
/** The bytes by which a lowered limit takes effect per step, a few hundred pending requests. */
const SINK_STEP = 128 * 1024;

/** If dropping expired entries frees this many bytes, no live request is evicted in that round. */
const EXPIRED_STEP = 64 * 1024;

/** A cache that can evict its oldest entries. Its `weight` is its memory in bytes. */
export interface Ageing {
  readonly weight: number;
  /** The bytes in the young generation alone. */
  readonly youngWeight: number;
  /** Set if the cache holds pending requests, whose eviction loses a response. */
  readonly isOwed?: true;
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
function heavyFrom(weights: readonly number[]): number {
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
  owed = 0;
  /** The number of evictions that the limit caused. */
  evictions = 0;
  readonly #budget: CacheBudget;
  /** The account's non-empty caches. */
  readonly #caches = new Set<Ageing>();

  constructor(account: string, budget: CacheBudget) {
    this.account = account;
    this.#budget = budget;
  }

  get seen(): SeenOnce {
    return this.#budget.seen;
  }

  get owesLittle(): boolean {
    return this.owed < this.#budget.room / 16;
  }

  get now(): number {
    return this.#budget.now();
  }

  /** Accounts for `bytes` added to `cache`, and evicts if a limit is exceeded. */
  grew(cache: Ageing, bytes: number): void {
    const budget = this.#budget;
    this.#caches.add(cache);
    this.#count(cache, bytes);
    const { room } = budget;
    if (cache.youngWeight > room / 4) this.#age(cache);
    this.fit(room / 2);
    if (budget.used > room) budget.enforce();
  }

  fit(most: number): void {
    while (this.used > most && this.#caches.size > 0) this.giveWay(this.owed > most * OWED_PART);
  }

  dropExpired(): boolean {
    for (const cache of this.#caches) if (cache.dropExpired?.() === true) return true;
    return false;
  }

  /** Evicts from the account's largest caches: its pending requests, or its other caches. */
  giveWay(isOwed: boolean): void {
    const all = [...this.#caches];
    const first = all.filter((cache) => (cache.isOwed ?? false) === isOwed);
    const caches = first.length > 0 ? first : all;
    const heavy = heavyFrom(caches.map(({ weight }) => weight));
    for (const cache of caches) if (cache.weight >= heavy) this.#age(cache);
  }

  /** Accounts for `bytes` that `cache` freed. */
  shrank(cache: Ageing, bytes: number): void {
    this.#count(cache, -bytes);
    if (cache.weight === 0) this.#caches.delete(cache);
  }

  #count(cache: Ageing, bytes: number): void {
    this.used += bytes;
    this.#budget.charge(bytes);
    if (cache.isOwed !== true) return;
    this.owed += bytes;
    this.#budget.owed += bytes;
  }

  #age(cache: Ageing): void {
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
  owed = 0;
  readonly shares = new Map<string, CacheShare>();
  /** The engine's time, for caches whose entries expire. */
  readonly now: () => number;
  /** The effective limit while it is stepping down to a lowered `limit`; otherwise 0. */
  #sinking = 0;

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
    return Math.max(this.limit, this.#sinking);
  }

  /**
   * Call this when the limit may have been lowered. The returned task evicts the excess in steps.
   */
  follow(): Task {
    this.#sinking = this.#needed();
    return this.#sink();
  }

  *#sink(): Task {
    try {
      while (this.#sinking > this.limit) {
        this.#sinking = Math.min(this.#sinking, this.#needed()) - SINK_STEP;
        const most = this.room / 2;
        for (const share of this.shares.values()) share.fit(most);
        this.enforce();
        yield;
      }
    } finally {
      this.#sinking = 0;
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
      const isOwed = this.owed > room * OWED_PART;
      if (isOwed && this.#dropExpired()) continue;
      const weightOf = ({ used, owed }: CacheShare): number => (isOwed ? owed : used - owed);
      const holding = [...this.shares.values()].filter((share) => weightOf(share) > 0);
      const heavy = heavyFrom(holding.map(weightOf));
      for (const share of holding) if (weightOf(share) >= heavy) share.giveWay(isOwed);
    }
  }
}
