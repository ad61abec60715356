/**
 * `allow_responses`: the reply subjects that were delivered to a link, and how often and how long it may answer them.
 * They count into the caches of the account, and give way fairly: whoever asks more than others loses its own oldest
 * request, never somebody else's.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Millis } from "../contract/contract.ts";
import type { Ageing, CacheShare } from "../subject/cache-budget.ts";
import { type Asker, type Claim, Requesters } from "./requesters.ts";
import { LongTextMap } from "../subject/long-text-map.ts";

/** A reply without its subject. */
const REPLY_BYTES = 250;

export interface TrackedReply {
  count: number;
  readonly at: Millis;
  readonly claim: Claim<Latin1>;
}

export class TrackedReplies implements Ageing {
  readonly #share: CacheShare;
  readonly #replies = new LongTextMap<TrackedReply>();
  readonly #requesters = new Requesters<Latin1>();

  constructor(share: CacheShare) {
    this.#share = share;
  }

  get size(): number {
    return this.#replies.size;
  }

  get weight(): number {
    return this.#requesters.weight;
  }

  get youngWeight(): number {
    return this.weight / 2;
  }

  get(reply: Latin1): TrackedReply | undefined {
    return this.#replies.get(reply);
  }

  add(reply: Latin1, from: Asker, now: Millis): void {
    this.delete(reply);
    const weight = REPLY_BYTES + reply.length;
    const claim = this.#requesters.add(from, reply, weight);
    this.#replies.set(reply, { count: 0, at: now, claim });
    this.#share.grew(this, weight);
  }

  delete(reply: Latin1): void {
    const weight = this.#forget(reply);
    if (weight > 0) this.#share.shrank(this, weight);
  }

  age(): number {
    const before = this.weight;
    this.#requesters.makeRoom((reply) => void this.#forget(reply));
    return before - this.weight;
  }

  /** The link has closed, or is another user now. */
  clear(): void {
    const { weight } = this;
    this.#replies.clear();
    this.#requesters.clear();
    if (weight > 0) this.#share.shrank(this, weight);
  }

  /** Returns what it weighed. */
  #forget(reply: Latin1): number {
    const tracked = this.#replies.get(reply);
    if (tracked === undefined) return 0;
    this.#replies.delete(reply);
    const { weight } = tracked.claim;
    this.#requesters.remove(tracked.claim);
    return weight;
  }
}
