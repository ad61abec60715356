/**
 * Notices when a hub lifts a denial that keeps messages in the spool. A hub applies new permissions
 * only to new links, and does not announce them. So the remote logs in a second time to read them,
 * and the link is replaced only if that helps. For a hub's own spool, `endRevokedLeaves` does it.
 */
import type { Latin1, LeafState, Link, Millis } from "../../core/index.ts";
import type { SpoolRecord } from "../../spool/index.ts";
import { Inbox } from "./inbox.ts";
import type { LinkOwner } from "./spool-link.ts";

/** A check follows after a quarter of the time that the denial has lasted, within these limits. */
const MIN_INTERVAL: Millis = 3000;
const MAX_INTERVAL: Millis = 300_000;
const MAX_SUBJECTS = 256;

export class Denials {
  readonly #owner: LinkOwner;
  readonly #link: Link;
  /** The last sequence of each denied subject. The key null stands for the inbox. */
  readonly #denied = new Map<Latin1 | null, number>();
  #since: Millis = 0;
  #checkAt: Millis = Infinity;

  constructor(owner: LinkOwner, link: Link) {
    this.#owner = owner;
    this.#link = link;
  }

  get isEmpty(): boolean {
    return this.#denied.size === 0;
  }

  add(record: SpoolRecord, denied: "subject" | "inbox", now: Millis): void {
    const key = denied === "inbox" ? null : record.subject;
    if (this.#denied.size < MAX_SUBJECTS || this.#denied.has(key))
      this.#denied.set(key, record.seq);
    if (this.#checkAt < Infinity) return;
    this.#since = now;
    this.#checkAt = now + MIN_INTERVAL;
  }

  /** A spool with messages runs twice a second, so this needs no timer. */
  run(now: Millis): void {
    if (now < this.#checkAt) return;
    const { spool, server } = this.#owner;
    for (const [key, seq] of this.#denied) if (!spool.queue.has(seq)) this.#denied.delete(key);
    const interval = Math.min(Math.max((now - this.#since) / 4, MIN_INTERVAL), MAX_INTERVAL);
    this.#checkAt = this.#denied.size === 0 ? Infinity : now + interval;
    if (this.#denied.size > 0) server.remotes.redialIf(this.#link, this.#isLifted);
  }

  readonly #isLifted = (fresh: LeafState): boolean =>
    [...this.#denied.keys()].some(
      (key) => allows(fresh, key) && !allows(this.#link.leaf as LeafState, key),
    );
}

function allows(leaf: LeafState, subject: Latin1 | null): boolean {
  return subject === null
    ? Inbox.of(leaf, () => 0) !== null
    : leaf.sendFilter?.allows(subject) !== false;
}
