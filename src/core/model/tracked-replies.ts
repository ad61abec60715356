/**
 * `allow_responses`: the reply subjects that were delivered to a link, and how often and how long it may answer them.
 * They count into the caches of the account, and give way fairly: whoever asks more than others loses its own oldest
 * request, never somebody else's.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Millis } from "../contract/contract.ts";
import type { Ageing, CacheShare } from "../subject/cache-budget.ts";
import { type Place, Queue } from "./queue.ts";
import { type Asker, type Claim, Requesters } from "./requesters.ts";
import { LongTextMap } from "../subject/long-text-map.ts";

/** A reply without its subject. */
const REPLY_BYTES = 380;
const EXPIRE_AT_ONCE = 512;

export interface TrackedReply {
  count: number;
  readonly at: Millis;
  readonly claim: Claim<Kept>;
  /** Among all that may be answered equally long; null: for ever. */
  readonly place: Place<Kept> | null;
}

interface Kept {
  readonly by: TrackedReplies;
  readonly reply: Latin1;
  readonly at: Millis;
  readonly lifetime: Millis;
}

/** Who asked for the replies of all links of one account: a flood that is spread over many responders is still one flood. */
class Ledger implements Ageing {
  readonly requesters = new Requesters<Kept>();
  /** By how long they may be answered, the oldest first. */
  readonly #expiring = new Map<Millis, Queue<Kept>>();
  readonly #share: CacheShare;

  constructor(share: CacheShare) {
    this.#share = share;
  }

  get weight(): number {
    return this.requesters.weight;
  }

  get youngWeight(): number {
    return this.weight / 2;
  }

  /** What has expired goes before anything that may still be answered. */
  age(): number {
    const before = this.weight;
    let left = EXPIRE_AT_ONCE;
    for (const lifetime of this.#expiring.keys()) left -= this.expire(lifetime, left);
    if (left === EXPIRE_AT_ONCE) this.requesters.makeRoom(({ by, reply }) => by.forget(reply));
    return before - this.weight;
  }

  enter(kept: Kept): Place<Kept> | null {
    if (kept.lifetime < 0) return null;
    let queue = this.#expiring.get(kept.lifetime);
    if (queue === undefined) this.#expiring.set(kept.lifetime, (queue = new Queue()));
    return queue.add(kept);
  }

  leave({ claim, place }: TrackedReply): void {
    this.requesters.remove(claim);
    if (place === null) return;
    const queue = this.#expiring.get(place.item.lifetime);
    queue?.remove(place);
    if (queue?.isEmpty === true) this.#expiring.delete(place.item.lifetime);
  }

  /** Forgets at most so many that are older than their `lifetime`; returns how many. */
  expire(lifetime: Millis, most: number): number {
    const queue = this.#expiring.get(lifetime);
    let count = 0;
    for (; count < most; count++) {
      const oldest = queue?.oldest;
      if (oldest === undefined || this.#share.now - oldest.at <= lifetime) break;
      oldest.by.forget(oldest.reply);
    }
    return count;
  }
}

const ledgers = new WeakMap<CacheShare, Ledger>();

export class TrackedReplies {
  weight = 0;
  readonly #share: CacheShare;
  readonly #ledger: Ledger;
  readonly #replies = new LongTextMap<TrackedReply>();

  constructor(share: CacheShare) {
    this.#share = share;
    this.#ledger = ledgers.get(share) ?? new Ledger(share);
    ledgers.set(share, this.#ledger);
  }

  get size(): number {
    return this.#replies.size;
  }

  get(reply: Latin1): TrackedReply | undefined {
    return this.#replies.get(reply);
  }

  /** `lifetime`: for how long it may be answered; negative = for ever. */
  add(reply: Latin1, from: Asker, now: Millis, lifetime: Millis = -1): void {
    // Who repeats another's reply does not take it over: it would go as the oldest of a flood.
    const asker = this.get(reply)?.claim.by.asker ?? from;
    this.delete(reply);
    const ledger = this.#ledger;
    const before = ledger.weight;
    const weight = REPLY_BYTES + reply.length;
    const kept = { by: this, reply, at: now, lifetime };
    const place = ledger.enter(kept);
    // More go than come.
    if (ledger.expire(lifetime, 2) > 0) this.#share.shrank(ledger, before - ledger.weight);
    const claim = ledger.requesters.add(asker, kept, weight);
    this.#replies.set(reply, { count: 0, at: now, claim, place });
    this.weight += weight;
    this.#share.grew(ledger, weight);
  }

  delete(reply: Latin1): void {
    const weight = this.forget(reply);
    if (weight > 0) this.#share.shrank(this.#ledger, weight);
  }

  /** The link has closed, or is another user now. */
  clear(): void {
    const { weight } = this;
    for (const tracked of this.#replies.values()) this.#ledger.leave(tracked);
    this.#replies.clear();
    this.weight = 0;
    if (weight > 0) this.#share.shrank(this.#ledger, weight);
  }

  /** Without telling the account's caches. Returns what it weighed. */
  forget(reply: Latin1): number {
    const tracked = this.#replies.get(reply);
    if (tracked === undefined) return 0;
    this.#replies.delete(reply);
    const { weight } = tracked.claim;
    this.#ledger.leave(tracked);
    this.weight -= weight;
    return weight;
  }
}
