/** Deduplicates match results, so that all subjects with the same receivers share one. */
import type { BufferPool } from "../../bytes/buffer-pool.ts";
import type { Subscription } from "../link/link.ts";
import type { EvictableCache, CacheShare } from "../../subject/cache-budget.ts";
import type { Bucket } from "../../subject/sublist.ts";
import { buildResult, type MatchPart, type MatchResult, partOf } from "./match.ts";

/** The summary of a pattern is cached from this number of subscriptions on. */
const MANY = 16;

export class SharedResults implements EvictableCache {
  youngWeight = 0;
  readonly #pool: BufferPool;
  readonly #share: CacheShare;
  #young = new Map<string, MatchResult>();
  #old: Map<string, MatchResult> | null = null;
  #oldWeight = 0;
  /** The empty result for subjects without receivers. */
  #nobody: MatchResult | null = null;

  constructor(pool: BufferPool, share: CacheShare) {
    this.#pool = pool;
    this.#share = share;
  }

  get weight(): number {
    return this.youngWeight + this.#oldWeight;
  }

  of(matching: readonly Bucket<Subscription>[]): MatchResult {
    if (matching.length === 0) return (this.#nobody ??= buildResult([], this.#pool));
    const key = matching.map(({ stamp }) => stamp).join(",");
    const known = this.#young.get(key);
    if (known !== undefined) return known;
    const result = this.#old?.get(key) ?? buildResult(matching.map(summaryOf), this.#pool);
    this.#young.set(key, result);
    const weight = key.length + result.weight;
    this.youngWeight += weight;
    this.#share.grew(this, weight);
    return result;
  }

  age(): number {
    const dropped = this.#oldWeight;
    this.#old = this.#young.size === 0 ? null : this.#young;
    this.#oldWeight = this.youngWeight;
    this.#young = new Map();
    this.youngWeight = 0;
    return dropped;
  }

  clear(): void {
    if (this.weight === 0) return;
    const dropped = this.age() + this.age();
    this.#share.shrank(this, dropped);
  }
}

/** Groups a pattern's subscriptions. For a large pattern this is cached until they change. */
export function summaryOf(bucket: Bucket<Subscription>): MatchPart {
  if (bucket.size < MANY) return partOf(bucket.values);
  return (bucket.summary ??= partOf(bucket.values)) as MatchPart;
}
