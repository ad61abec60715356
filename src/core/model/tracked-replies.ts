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
const REPLY_BYTES = 350;

export interface TrackedReply {
  count: number;
  readonly at: Millis;
  readonly claim: Claim<Kept>;
  readonly place: Place<Latin1>;
}

interface Kept {
  readonly by: TrackedReplies;
  readonly reply: Latin1;
}

/** Who asked for the replies of all links of one account: a flood that is spread over many responders is still one flood. */
class Ledger implements Ageing {
  readonly requesters = new Requesters<Kept>();

  get weight(): number {
    return this.requesters.weight;
  }

  get youngWeight(): number {
    return this.weight / 2;
  }

  age(): number {
    const before = this.weight;
    this.requesters.makeRoom(({ by, reply }) => by.forget(reply));
    return before - this.weight;
  }
}

const ledgers = new WeakMap<CacheShare, Ledger>();

export class TrackedReplies {
  weight = 0;
  readonly #share: CacheShare;
  readonly #ledger: Ledger;
  readonly #replies = new LongTextMap<TrackedReply>();
  #byAge = new Queue<Latin1>();

  constructor(share: CacheShare) {
    this.#share = share;
    this.#ledger = ledgers.get(share) ?? new Ledger();
    ledgers.set(share, this.#ledger);
  }

  get size(): number {
    return this.#replies.size;
  }

  get(reply: Latin1): TrackedReply | undefined {
    return this.#replies.get(reply);
  }

  add(reply: Latin1, from: Asker, now: Millis): void {
    this.delete(reply);
    const weight = REPLY_BYTES + reply.length;
    const claim = this.#ledger.requesters.add(from, { by: this, reply }, weight);
    this.#replies.set(reply, { count: 0, at: now, claim, place: this.#byAge.add(reply) });
    this.weight += weight;
    this.#share.grew(this.#ledger, weight);
  }

  /** Forgets a few of those that came before `time`: more than one request adds. */
  expire(time: Millis): void {
    for (let left = 2; left > 0; left--) {
      const { oldest } = this.#byAge;
      if (oldest === undefined || (this.get(oldest)?.at ?? time) >= time) return;
      this.delete(oldest);
    }
  }

  delete(reply: Latin1): void {
    const weight = this.forget(reply);
    if (weight > 0) this.#share.shrank(this.#ledger, weight);
  }

  /** The link has closed, or is another user now. */
  clear(): void {
    const { weight } = this;
    for (const { claim } of this.#replies.values()) this.#ledger.requesters.remove(claim);
    this.#replies.clear();
    this.#byAge = new Queue();
    this.weight = 0;
    if (weight > 0) this.#share.shrank(this.#ledger, weight);
  }

  /** Without telling the account's caches. Returns what it weighed. */
  forget(reply: Latin1): number {
    const tracked = this.#replies.get(reply);
    if (tracked === undefined) return 0;
    this.#replies.delete(reply);
    this.#byAge.remove(tracked.place);
    const { weight } = tracked.claim;
    this.#ledger.requesters.remove(tracked.claim);
    this.weight -= weight;
    return weight;
  }
}
