/**
 * The wildcard subscriptions removed since pending replies were last checked. A requester may not
 * have subscribed yet, so a reply without a subscriber is abandoned only if one of these covered
 * it.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";
import type { Subscription } from "../model/link/link.ts";
import type { RequesterId } from "../model/requests/requesters.ts";
import { isSubset } from "../subject/subject.ts";

/** The most patterns kept, since each is compared with every reply. */
const MAX_PATTERNS = 8;
/** Comparing this many characters counts as one step of work. */
const STEP_BYTES = 32;

export class RemovedWildcards {
  readonly #patterns: Latin1[] = [];
  /**
   * Beyond that limit only the owner is kept. Its requests are checked; the others simply expire.
   */
  #owners: WeakSet<RequesterId> | null = null;

  add({ subject, link: { requester } }: Subscription): void {
    if (this.#patterns.includes(subject)) return;
    if (this.#patterns.length < MAX_PATTERNS) {
      this.#patterns.push(subject);
      return;
    }
    this.#owners ??= new WeakSet();
    if (requester !== null) this.#owners.add(requester);
  }

  /** Whether this reply subject of the requester `from` may have lost its subscriber. */
  concerns(reply: Latin1, from: RequesterId): boolean {
    effort.steps += (this.#patterns.length + 1) * Math.floor(reply.length / STEP_BYTES);
    // A closed link is no longer recorded as an owner, so always check its requests.
    if (this.#owners !== null && (from.isGone === true || this.#owners.has(from))) return true;
    return this.#patterns.some((pattern) => isSubset(reply, pattern));
  }
}
