/**
 * The gateway prefixes that were removed from the replies of recent requests, so that an answer
 * can get its prefix back. The entries count towards `max_cache_size`. An evicted entry is not an
 * error: its answer is routed by interest, like any other message.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import type { Timer, TimerQueue } from "../../contract/timer-queue.ts";
import type { CacheShare, EvictableCache } from "../../subject/cache-budget.ts";
import { LongTextMap } from "../../subject/long-text-map.ts";
import type { MatchResult } from "../account/match.ts";
import { PROPAGATION_TIME } from "../interest/gateway-interest.ts";

const ENTRY_BYTES = 200;

export interface MappedReply {
  /** The reply with its prefix. */
  readonly routed: Latin1;
  /** The subscriptions that the request was for. Only their answers are mapped. */
  readonly receivers: MatchResult;
  readonly at: Millis;
}

export class MappedReplies implements EvictableCache {
  youngWeight = 0;
  #oldWeight = 0;
  #young: LongTextMap<MappedReply> | null = null;
  #old: LongTextMap<MappedReply> | null = null;
  readonly #share: CacheShare;
  readonly #timer: Timer;

  constructor(share: CacheShare, timers: TimerQueue) {
    this.#share = share;
    this.#timer = timers.create("mapped replies", (now) => {
      share.shrank(this, this.age());
      if (this.weight > 0) this.#timer.set(now + PROPAGATION_TIME);
    });
  }

  get weight(): number {
    return this.youngWeight + this.#oldWeight;
  }

  add(reply: Latin1, entry: MappedReply): void {
    (this.#young ??= new LongTextMap()).set(reply, entry);
    const weight = ENTRY_BYTES + 2 * entry.routed.length;
    this.youngWeight += weight;
    this.#share.grew(this, weight);
    if (this.#timer.at === 0) this.#timer.set(entry.at + PROPAGATION_TIME);
  }

  get(reply: Latin1, now: Millis): MappedReply | null {
    const entry = this.#young?.get(reply) ?? this.#old?.get(reply);
    return entry !== undefined && now - entry.at <= PROPAGATION_TIME ? entry : null;
  }

  age(): number {
    const dropped = this.#oldWeight;
    this.#old = this.#young;
    this.#oldWeight = this.youngWeight;
    this.#young = null;
    this.youngWeight = 0;
    return dropped;
  }
}
