/**
 * What the caches of one server may weigh together, and which of them give way. An account gets at most half of
 * it. No bound is a count: an entry weighs what it keeps in memory, so that neither long subjects nor large
 * results pass it.
 *
 * What can be worked out again goes first, however it is spread. Open requests cannot, and give way only to each other.
 */
import type { Task } from "../contract/task.ts";
import { SeenOnce } from "./seen-once.ts";
import { MemoryBudget } from "../contract/memory-budget.ts";

/** The part of a bound that open requests may fill before they give way. */
const OWED_PART = 3 / 4;
/** The part of all that is to go in one step, so that it is worth looking at all. */
export const STEP = 1 / 16;
/** By so many bytes the room sinks in one step: a few hundred open requests. */
const SINK_STEP = 128 * 1024;

/** So many bytes that have expired are worth the look at all accounts: no open request need go with them. */
const EXPIRED_STEP = 64 * 1024;

/** A cache that can be made smaller. */
export interface Ageing {
  readonly weight: number;
  /** Of the younger half alone. */
  readonly youngWeight: number;
  /** It holds open requests: what it drops, somebody misses. */
  readonly isOwed?: true;
  /** Of a cache that leaves what has expired until room is needed: drops some of that. False: there is none. */
  dropExpired?(): boolean;
  /** Drops what is oldest, so that calls enough leave nothing; returns the weight that was dropped. */
  age(): number;
}

/** The weight to which the heaviest must come down for `bytes` to be free. `weights`: the heaviest first. */
export function ceilingOf(weights: readonly number[], bytes: number): number {
  let above = 0;
  for (const [i, weight] of weights.entries()) {
    above += weight;
    const ceiling = (above - bytes) / (i + 1);
    if (ceiling >= (weights[i + 1] ?? 0)) return ceiling;
  }
  return 0;
}

/** From this weight on a holder gives way in one step; the heaviest always does. */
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
  /** The part of it that is open requests. */
  owed = 0;
  /** How often something was forgotten because of the bound. */
  evictions = 0;
  readonly #budget: CacheBudget;
  /** Those that hold something. */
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

  /** `cache` holds so many bytes more. */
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

  /** Its open requests give way, or the heavier of its other caches. */
  giveWay(isOwed: boolean): void {
    const all = [...this.#caches];
    const first = all.filter((cache) => (cache.isOwed ?? false) === isOwed);
    const caches = first.length > 0 ? first : all;
    const heavy = heavyFrom(caches.map(({ weight }) => weight));
    for (const cache of caches) if (cache.weight >= heavy) this.#age(cache);
  }

  /** `cache` dropped so many bytes by itself. */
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

  /** What may be held now. */
  get room(): number {
    return Math.max(this.limit, this.#sinking);
  }

  /** To be called as soon as the limit may be lower: what is held does not give way at once, but with the steps of this work. */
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

  /** The least room that holds all, with no account above half of it. */
  #needed(): number {
    let needed = this.used;
    for (const { used } of this.shares.values()) needed = Math.max(needed, 2 * used);
    return needed;
  }

  /** Returns whether that made much room. */
  #dropExpired(): boolean {
    const enough = this.used - Math.min(EXPIRED_STEP, this.room / 64);
    for (const share of this.shares.values())
      if (share.dropExpired() && this.used <= enough) return true;
    return false;
  }

  /** The accounts that hold most give way. */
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
