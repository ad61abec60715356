/**
 * The wildcard subscriptions that have gone since all awaited replies were last looked at. Whoever asked may not listen yet, so
 * a reply without a listener is given up only if one of these was about it.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";
import type { Subscription } from "../model/link/link.ts";
import type { RequesterId } from "../model/requests/requesters.ts";
import { isSubset } from "../subject/subject.ts";

/** Each is compared with every reply. */
const MAX_PATTERNS = 8;
/** Comparing so many characters takes as long as a step in a trie. */
const STEP_BYTES = 32;

export class RemovedWildcards {
  readonly #patterns: Latin1[] = [];
  /** Of the wildcards beyond, only their owners are kept: they end the owner's requests, and others expire. */
  #owners: WeakSet<RequesterId> | null = null;

  add({ subject, link: { asker } }: Subscription): void {
    if (this.#patterns.includes(subject)) return;
    if (this.#patterns.length < MAX_PATTERNS) {
      this.#patterns.push(subject);
      return;
    }
    this.#owners ??= new WeakSet();
    if (asker !== null) this.#owners.add(asker);
  }

  /** Whether the reply that `from` asked for may have lost its listener. */
  concerns(reply: Latin1, from: RequesterId): boolean {
    effort.steps += (this.#patterns.length + 1) * Math.floor(reply.length / STEP_BYTES);
    // A link that has closed is nobody's owner any more.
    if (this.#owners !== null && (from.isGone === true || this.#owners.has(from))) return true;
    return this.#patterns.some((pattern) => isSubset(reply, pattern));
  }
}
