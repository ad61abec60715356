/**
 * For `allow_responses`: the reply subjects delivered to a link, with their use count and age. They
 * are charged to an account's cache budget (`#tableFor`). When it is full, the largest requester
 * loses its oldest entry first.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import { each, type Task } from "../../contract/task.ts";
import type { CacheShare } from "../../subject/cache-budget.ts";
import { LongTextMap } from "../../subject/long-text-map.ts";
import { type Expiring, type OpenRequests, openRequestsOf } from "./open-requests.ts";
import type { Place } from "../../contract/linked-queue.ts";
import type { RequesterId, Claim } from "./requesters.ts";

/** The estimated size of an entry without its subject. */
const REPLY_BYTES = 440;
const FEW = 8;

export interface TrackedReply {
  count: number;
  readonly at: Millis;
  claim: Claim<ReplyClaim>;
  /**
   * One claim per requester if several used this reply, so that a flood from one cannot evict the
   * entry of another.
   */
  claims: Map<RequesterId, Claim<ReplyClaim>> | null;
}

/** One requester's claim on a reply subject. It expires in the table that it is charged to. */
class ReplyClaim implements Expiring {
  readonly by: TrackedReplies;
  readonly table: OpenRequests;
  readonly reply: Latin1;
  readonly from: RequesterId;
  readonly at: Millis;
  readonly lifetime: Millis;
  place: Place<Expiring> | null = null;

  constructor(of: Omit<ReplyClaim, "place" | "evict">) {
    this.by = of.by;
    this.table = of.table;
    this.reply = of.reply;
    this.from = of.from;
    this.at = of.at;
    this.lifetime = of.lifetime;
  }

  evict(): void {
    this.by.evict(this);
  }
}

export class TrackedReplies {
  weight = 0;
  readonly #share: CacheShare;
  readonly #responder: RequesterId;
  readonly #replies = new LongTextMap<TrackedReply>();

  /** `responder` identifies the link that may reply. The default is a distinct anonymous one. */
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

  /** Allows replies to `reply` for `lifetime`, or forever if that is negative. */
  add(reply: Latin1, from: RequesterId, now: Millis, lifetime: Millis = -1): void {
    const table = this.#tableFor(reply, from);
    // Expire two for each one added, so that expired entries do not accumulate.
    table.expire(lifetime, 2);
    const known = this.#replies.get(reply);
    const claims = known === undefined ? null : this.#renew(from, known);
    const kept = new ReplyClaim({ by: this, table, reply, from, at: now, lifetime });
    const claim = table.claim(from, kept, this.#responder);
    table.watch(kept);
    claims?.set(from, claim);
    this.#replies.set(reply, { count: 0, at: now, claim, claims });
    // Count the subject twice, since `#replies` may hold an earlier copy as its key.
    const weight = REPLY_BYTES + 2 * reply.length;
    this.weight += weight;
    table.grow(claim, weight);
  }

  /** Removes the reply subject and all claims on it. */
  delete(reply: Latin1): void {
    const tracked = this.#replies.get(reply);
    if (tracked === undefined) return;
    this.#replies.delete(reply);
    if (tracked.claims === null) this.#release(tracked.claim);
    else for (const claim of tracked.claims.values()) this.#release(claim);
  }

  /** Removes all entries in steps, after the link closed or changed its user. */
  *clear(): Task {
    // Yield before and after the work, because a task's first step runs at once and its last is not
    // counted. Hundreds of responders may close together.
    const isMany = this.size > FEW;
    if (isMany) yield;
    yield* each(this.#replies.values(), ({ claim }) => this.delete(claim.place.item.reply));
    if (isMany) yield;
  }

  /** Evicts one requester's claim. The reply subject is removed with its last claim. */
  evict({ reply, from }: ReplyClaim): void {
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
   * Chooses the account to charge. A request from another account is charged there while that
   * account has few, so that importers do not all share the exporter's budget. Further copies of
   * the request are charged here, because this account's subscribers cause them.
   */
  #tableFor(reply: Latin1, { share = null }: RequesterId): OpenRequests {
    const own = this.#share;
    if (share === null || share === own) return openRequestsOf(own);
    const theirs = openRequestsOf(share);
    theirs.expireSome();
    const isFirst = theirs.lastReply !== reply;
    theirs.lastReply = reply;
    return isFirst && share.hasFewRequests ? theirs : openRequestsOf(own);
  }

  /**
   * Releases an earlier claim of `from` on this reply. Returns the claims map, if one is needed.
   */
  #renew(
    from: RequesterId,
    { claim, claims }: TrackedReply,
  ): Map<RequesterId, Claim<ReplyClaim>> | null {
    const own = claim.by.id === from ? claim : claims?.get(from);
    if (own !== undefined) this.#release(own);
    return claims ?? (own === undefined ? new Map([[claim.by.id, claim]]) : null);
  }

  #release(claim: Claim<ReplyClaim>): void {
    this.weight -= claim.weight;
    const kept = claim.place.item;
    kept.table.unwatch(kept);
    kept.table.release(claim);
  }
}
