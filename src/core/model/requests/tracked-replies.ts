/**
 * `allow_responses`: the reply subjects that were delivered to a link, and how often and how long it may answer them.
 * They count into the caches of an account (`#tableFor`), and give way fairly: whoever asks more than others loses its own oldest
 * request first.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import { each, type Task } from "../../contract/task.ts";
import type { CacheShare } from "../../subject/cache-budget.ts";
import { LongTextMap } from "../../subject/long-text-map.ts";
import { type Expiring, type OpenRequests, openRequestsOf } from "./open-requests.ts";
import type { Place } from "../../contract/linked-queue.ts";
import type { RequesterId, Claim } from "./requesters.ts";

/** A reply without its subject. */
const REPLY_BYTES = 440;
const FEW = 8;

export interface TrackedReply {
  count: number;
  readonly at: Millis;
  claim: Claim<Kept>;
  /** Where several requesters named this reply, each has a claim of its own: one that floods takes away no other's answer. */
  claims: Map<RequesterId, Claim<Kept>> | null;
}

/** One requester's claim to a reply. It expires where it weighs. */
class Kept implements Expiring {
  readonly by: TrackedReplies;
  readonly table: OpenRequests;
  readonly reply: Latin1;
  readonly from: RequesterId;
  readonly at: Millis;
  readonly lifetime: Millis;
  place: Place<Expiring> | null = null;

  constructor(of: Omit<Kept, "place" | "giveUp">) {
    this.by = of.by;
    this.table = of.table;
    this.reply = of.reply;
    this.from = of.from;
    this.at = of.at;
    this.lifetime = of.lifetime;
  }

  giveUp(): void {
    this.by.giveUp(this);
  }
}

export class TrackedReplies {
  weight = 0;
  readonly #share: CacheShare;
  readonly #responder: RequesterId;
  readonly #replies = new LongTextMap<TrackedReply>();

  /** `responder`: whose link may answer them. Without one they still give way apart from all others. */
  constructor(share: CacheShare, responder: RequesterId = { user: "" }) {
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
  add(reply: Latin1, from: RequesterId, now: Millis, lifetime: Millis = -1): void {
    const table = this.#tableFor(reply, from);
    // More go than come.
    table.expire(lifetime, 2);
    const known = this.#replies.get(reply);
    const claims = known === undefined ? null : this.#renew(from, known);
    const kept = new Kept({ by: this, table, reply, from, at: now, lifetime });
    const claim = table.claim(from, kept, this.#responder);
    table.watch(kept);
    claims?.set(from, claim);
    this.#replies.set(reply, { count: 0, at: now, claim, claims });
    // `#replies` may keep an equal text of its own, from when the reply was named before.
    const weight = REPLY_BYTES + 2 * reply.length;
    this.weight += weight;
    table.grow(claim, weight);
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
  *clear(): Task {
    // A work's first step is never put off, and its last is not counted. Hundreds of responders may leave at once.
    const isMany = this.size > FEW;
    if (isMany) yield;
    yield* each(this.#replies.values(), ({ claim }) => this.delete(claim.place.item.reply));
    if (isMany) yield;
  }

  /** One requester loses its claim, and the reply goes with the last one. */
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
  #tableFor(reply: Latin1, { share = null }: RequesterId): OpenRequests {
    const own = this.#share;
    if (share === null || share === own) return openRequestsOf(own);
    const theirs = openRequestsOf(share);
    theirs.expireSome();
    const isFirst = theirs.lastAsked !== reply;
    theirs.lastAsked = reply;
    return isFirst && share.hasFewRequests ? theirs : openRequestsOf(own);
  }

  /** The reply is named again, and `from` is about to get a new claim. Returns where several are kept. */
  #renew(from: RequesterId, { claim, claims }: TrackedReply): Map<RequesterId, Claim<Kept>> | null {
    const own = claim.by.asker === from ? claim : claims?.get(from);
    if (own !== undefined) this.#release(own);
    return claims ?? (own === undefined ? new Map([[claim.by.asker, claim]]) : null);
  }

  #release(claim: Claim<Kept>): void {
    this.weight -= claim.weight;
    const kept = claim.place.item;
    kept.table.unwatch(kept);
    kept.table.release(claim);
  }
}
