/**
 * Notices when a hub lifts a denial that keeps messages in the spool. A hub applies new permissions
 * only to new links, and does not announce them. So the remote reconnects now and then, at a moment
 * when that loses nothing, and as often as the spool's budget allows. For a hub's own spool,
 * `endRevokedLeaves` does it.
 */
import { type Latin1, type LazyMap, type Millis, NO_ENTRIES, withEntry } from "../../core/index.ts";
import { backoff, type Spool, type SpoolRecord } from "../../spool/index.ts";

/** A reconnect follows after half the time that the denial has lasted, within these limits. */
const MIN_INTERVAL: Millis = 5000;
const MAX_INTERVAL: Millis = 300_000;
/** Messages that are not spooled are lost during a reconnect, so it waits for a pause in those. */
const QUIET_TIME: Millis = 2000;
const MAX_WAIT_FOR_QUIET: Millis = 3_600_000;
const MAX_SUBJECTS = 256;

export class Denials {
  readonly #spool: Spool;
  /** The last sequence of each subject that this link denies. The key null stands for the inbox. */
  #denied: LazyMap<Latin1 | null, number> = NO_ENTRIES;
  #since: Millis = Infinity;
  #dueAt: Millis = Infinity;
  #liveMessages = 0;
  #quietSince: Millis = 0;

  constructor(spool: Spool) {
    this.#spool = spool;
  }

  get isEmpty(): boolean {
    return this.#denied.size === 0;
  }

  add(record: SpoolRecord, denied: "subject" | "inbox", now: Millis): void {
    const key = denied === "inbox" ? null : record.subject;
    if (this.#denied.size < MAX_SUBJECTS || this.#denied.has(key))
      this.#denied = withEntry(this.#denied, key, record.seq);
    if (this.#dueAt < Infinity) return;
    this.#since = Math.min(this.#since, now);
    this.#dueAt = now + backoff(now - this.#since, 1 / 2, MIN_INTERVAL, MAX_INTERVAL);
  }

  /** A new link judges all messages again. */
  linkEnded(): void {
    if (this.#denied.size === 0) this.#since = Infinity;
    this.#denied.clear();
    this.#dueAt = Infinity;
  }

  /** Whether to reconnect now. `liveMessages` counts the link's messages that are not the spool's. */
  isDue(now: Millis, liveMessages: number): boolean {
    if (this.#dueAt === Infinity) return false;
    if (liveMessages !== this.#liveMessages) this.#quietSince = now;
    this.#liveMessages = liveMessages;
    if (now < this.#dueAt) return false;
    const { queue, budget, isSettled } = this.#spool;
    for (const [key, seq] of this.#denied) if (!queue.has(seq)) this.#denied.delete(key);
    if (this.#denied.size === 0) this.#since = this.#dueAt = Infinity;
    const isQuiet = isSettled && now - this.#quietSince >= QUIET_TIME;
    const isDue = this.#denied.size > 0 && (isQuiet || now - this.#dueAt > MAX_WAIT_FOR_QUIET);
    if (!isDue || !budget.allowsReconnect) return false;
    budget.reconnected();
    this.#dueAt = Infinity;
    return true;
  }
}
