/**
 * `allow_responses`: the reply subjects that were delivered to a link, and how often and how long it may answer them.
 * They count into the caches of an account (`#ledgerFor`), and give way fairly: whoever asks more than others loses its own oldest
 * request first.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import type { Millis } from "../contract/contract.ts";
import { each, type Work } from "../contract/work.ts";
import type { Ageing, CacheShare } from "../subject/cache-budget.ts";
import { type Place, Queue } from "./queue.ts";
import { type Asker, type Claim, Requesters } from "./requesters.ts";
import type { Holdings } from "../subject/holdings.ts";
import { LongTextMap } from "../subject/long-text-map.ts";

/** A reply without its subject. */
const REPLY_BYTES = 440;
const EXPIRE_AT_ONCE = 512;
const FEW = 8;

export interface TrackedReply {
  count: number;
  readonly at: Millis;
  claim: Claim<Kept>;
  /** Where several requesters named this reply, each has a claim of its own: one that floods takes away no other's answer. */
  claims: Map<Asker, Claim<Kept>> | null;
}

interface Kept {
  readonly by: TrackedReplies;
  readonly ledger: Ledger;
  readonly reply: Latin1;
  readonly from: Asker;
  readonly at: Millis;
  readonly lifetime: Millis;
  /** Among all of its ledger that may be answered equally long; null: for ever. Each claim expires where it weighs. */
  place: Place<Kept> | null;
}

/** The replies that count in one account, of all links: a flood that is spread over many responders is still one flood. */
class Ledger implements Ageing {
  readonly isOwed = true;
  /** The reply of this account's last request to another one. */
  lastAsked: Latin1 = "";
  #isAgeing = false;
  /** Nothing expires before then. */
  #dueAt: Millis = Infinity;
  readonly #requesters = new Requesters<Kept>();
  /** By how long they may be answered, the oldest first. */
  readonly #expiring = new Map<Millis, Queue<Kept>>();
  readonly #share: CacheShare;

  constructor(share: CacheShare) {
    this.#share = share;
  }

  get weight(): number {
    return this.#requesters.weight;
  }

  get holdings(): Holdings {
    return this.#requesters.holdings;
  }

  get youngWeight(): number {
    return this.weight / 2;
  }

  /** What has expired goes before anything that may still be answered. */
  age(account?: string): number {
    const before = this.weight;
    this.#isAgeing = true;
    try {
      if (!this.dropExpired()) this.#requesters.makeRoom((kept) => kept.by.giveUp(kept), account);
    } finally {
      this.#isAgeing = false;
    }
    return before - this.weight;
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

  /** Must be followed by `grew`. */
  claim(kept: Kept, responder: Asker): Claim<Kept> {
    kept.place = this.#enter(kept);
    // The table may keep an equal text of its own, from when the reply was named before.
    return this.#requesters.add(kept.from, kept, REPLY_BYTES + 2 * kept.reply.length, responder);
  }

  /** Others may give way now, or this very claim. */
  grew({ weight }: Claim<Kept>): void {
    this.#share.grew(this, weight);
  }

  release(claim: Claim<Kept>): void {
    const { weight } = claim;
    const { place } = claim.place.item;
    if (place !== null) this.#leave(place);
    this.#requesters.remove(claim);
    if (!this.#isAgeing) this.#share.shrank(this, weight);
  }

  #enter(kept: Kept): Place<Kept> | null {
    if (kept.lifetime < 0) return null;
    this.#dueAt = Math.min(this.#dueAt, kept.at + kept.lifetime);
    let queue = this.#expiring.get(kept.lifetime);
    if (queue === undefined) this.#expiring.set(kept.lifetime, (queue = new Queue()));
    return queue.add(kept);
  }

  #leave(place: Place<Kept>): void {
    const queue = this.#expiring.get(place.item.lifetime);
    queue?.remove(place);
    if (queue?.isEmpty === true) this.#expiring.delete(place.item.lifetime);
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
      oldest.by.giveUp(oldest);
    }
    return count;
  }
}

const ledgers = new WeakMap<CacheShare, Ledger>();

function ledgerOf(share: CacheShare): Ledger {
  let ledger = ledgers.get(share);
  if (ledger === undefined) ledgers.set(share, (ledger = new Ledger(share)));
  return ledger;
}

export class TrackedReplies {
  weight = 0;
  readonly #share: CacheShare;
  readonly #responder: Asker;
  readonly #replies = new LongTextMap<TrackedReply>();

  /** `responder`: whose link may answer them. Without one they still give way apart from all others. */
  constructor(share: CacheShare, responder: Asker = { user: "" }) {
    this.#responder = responder;
    this.#share = share;
  }

  get size(): number {
    return this.#replies.size;
  }

  get(reply: Latin1): TrackedReply | undefined {
    return this.#replies.get(reply);
  }

  /** `lifetime`: for how long it may be answered; negative = for ever. */
  add(reply: Latin1, from: Asker, now: Millis, lifetime: Millis = -1): void {
    const ledger = this.#ledgerFor(reply, from);
    // More go than come.
    ledger.expire(lifetime, 2);
    const known = this.#replies.get(reply);
    const claims = known === undefined ? null : this.#renew(from, known);
    const kept = { by: this, ledger, reply, from, at: now, lifetime, place: null };
    const claim = ledger.claim(kept, this.#responder);
    claims?.set(from, claim);
    this.#replies.set(reply, { count: 0, at: now, claim, claims });
    this.weight += claim.weight;
    ledger.grew(claim);
  }

  /** The reply goes, whoever named it. */
  delete(reply: Latin1): void {
    const tracked = this.#replies.get(reply);
    if (tracked === undefined) return;
    this.#replies.delete(reply);
    if (tracked.claims === null) this.#release(tracked.claim);
    else for (const claim of tracked.claims.values()) this.#release(claim);
  }

  /** The link has closed, or is another user now. */
  *clear(): Work {
    // A work's first step is never put off, and its last is not counted. Hundreds of responders may leave at once.
    const isMany = this.size > FEW;
    if (isMany) yield;
    yield* each(this.#replies.values(), ({ claim }) => this.delete(claim.place.item.reply));
    if (isMany) yield;
  }

  /** For the ledger: one requester loses its claim, and the reply goes with the last one. */
  giveUp({ reply, from }: Kept): void {
    const tracked = this.#replies.get(reply);
    const claims = tracked?.claims ?? null;
    const own = claims?.get(from);
    if (tracked === undefined || claims === null || own === undefined || claims.size === 1) {
      this.delete(reply);
      return;
    }
    this.#release(own);
    claims.delete(from);
    if (tracked.claim === own) [tracked.claim = own] = claims.values();
    if (claims.size === 1) tracked.claims = null;
  }

  /**
   * A request of another account counts there while that holds little, or an exporter's share would be split among all its importers.
   * Further copies, which name the same reply, count in ours: our listeners decide how many there are.
   */
  #ledgerFor(reply: Latin1, { share = null }: Asker): Ledger {
    const own = this.#share;
    if (share === null || share === own) return ledgerOf(own);
    const theirs = ledgerOf(share);
    theirs.expireSome();
    const isFirst = theirs.lastAsked !== reply;
    theirs.lastAsked = reply;
    return isFirst && share.owesLittle ? theirs : ledgerOf(own);
  }

  /** The reply is named again, and `from` is about to get a new claim. Returns where several are kept. */
  #renew(from: Asker, { claim, claims }: TrackedReply): Map<Asker, Claim<Kept>> | null {
    const own = claim.by.asker === from ? claim : claims?.get(from);
    if (own !== undefined) this.#release(own);
    return claims ?? (own === undefined ? new Map([[claim.by.asker, claim]]) : null);
  }

  #release(claim: Claim<Kept>): void {
    this.weight -= claim.weight;
    claim.place.item.ledger.release(claim);
  }
}
