/** Deduplicates match results, so that all subjects with the same receivers share one. */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import type { Subscription } from "../link/link.ts";
import type { EvictableCache, CacheShare } from "../../subject/cache-budget.ts";
import type { Bucket } from "../../subject/sublist.ts";
import { buildResult, type MatchPart, type MatchResult, partOf } from "./match.ts";

/** The summary of a pattern is cached from this number of subscriptions on. */
const MANY = 16;
/** How many results with `MANY` receivers outlast the changes of other patterns. */
const MAX_LARGE = 16;

interface LargeResult {
  readonly key: string;
  readonly result: MatchResult;
  readonly patterns: readonly Latin1[];
  readonly weight: number;
}

const NONE: readonly LargeResult[] = [];

export class SharedResults implements EvictableCache {
  youngWeight = 0;
  readonly #pool: BufferPool;
  readonly #share: CacheShare;
  #young = new Map<string, MatchResult>();
  #old: Map<string, MatchResult> | null = null;
  #oldWeight = 0;
  /** The latest large results. Without them, each subject after an UNSUB would get its own copy. */
  #large: readonly LargeResult[] = NONE;
  #largeWeight = 0;
  /** The empty result for subjects without receivers. */
  #nobody: MatchResult | null = null;

  constructor(pool: BufferPool, share: CacheShare) {
    this.#pool = pool;
    this.#share = share;
  }

  get weight(): number {
    return this.youngWeight + this.#oldWeight + this.#largeWeight;
  }

  of(matching: readonly Bucket<Subscription>[]): MatchResult {
    if (matching.length === 0) return (this.#nobody ??= buildResult([], this.#pool));
    const key = matching.map(({ stamp }) => stamp).join(",");
    const known = this.#young.get(key);
    if (known !== undefined) return known;
    const result = this.#old?.get(key) ?? this.#largeOf(key) ?? this.#build(key, matching);
    this.#young.set(key, result);
    const weight = key.length + result.weight;
    this.youngWeight += weight;
    this.#share.grew(this, weight);
    return result;
  }

  /** Drops the results that hold a subscription of this pattern. Small results are all dropped. */
  forget(pattern: Latin1): void {
    if (this.weight === 0) return;
    let dropped = this.#rotate() + this.#rotate();
    const isAffected = ({ patterns }: LargeResult): boolean => patterns.includes(pattern);
    if (this.#large.some(isAffected))
      dropped -= this.#setLarge(this.#large.filter((large) => !isAffected(large)));
    this.#share.shrank(this, dropped);
  }

  age(): number {
    return this.#rotate() - this.#setLarge(NONE);
  }

  clear(): void {
    if (this.weight === 0) return;
    const dropped = this.age() + this.age();
    this.#share.shrank(this, dropped);
  }

  /** Drops the old generation, and returns its weight. */
  #rotate(): number {
    const dropped = this.#oldWeight;
    this.#old = this.#young.size === 0 ? null : this.#young;
    this.#oldWeight = this.youngWeight;
    if (this.#old !== null) this.#young = new Map();
    this.youngWeight = 0;
    return dropped;
  }

  #largeOf(key: string): MatchResult | undefined {
    for (const large of this.#large) if (large.key === key) return large.result;
    return undefined;
  }

  #build(key: string, matching: readonly Bucket<Subscription>[]): MatchResult {
    const result = buildResult(matching.map(summaryOf), this.#pool);
    if (result.count < MANY) return result;
    const patterns = matching.map(patternOf);
    const large = { key, result, patterns, weight: 2 * key.length + result.weight };
    const growth = this.#setLarge([large, ...this.#large.slice(0, MAX_LARGE - 1)]);
    this.#share.grew(this, growth);
    return result;
  }

  /** Returns the change in weight. */
  #setLarge(large: readonly LargeResult[]): number {
    const before = this.#largeWeight;
    this.#large = large;
    this.#largeWeight = large.reduce((sum, { weight }) => sum + weight, 0);
    return this.#largeWeight - before;
  }
}

function patternOf({ values }: Bucket<Subscription>): Latin1 {
  const [first] = values;
  return (first as Subscription).subject;
}

/** Groups a pattern's subscriptions. For a large pattern this is cached until they change. */
export function summaryOf(bucket: Bucket<Subscription>): MatchPart {
  if (bucket.size < MANY) return partOf(bucket.values);
  return (bucket.summary ??= partOf(bucket.values)) as MatchPart;
}
