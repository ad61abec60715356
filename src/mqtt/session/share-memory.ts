/** Limits the messages that wait for one client in its shared subscriptions. */
import { QueueMemory } from "../queue-memory.ts";
import { READ_AHEAD_SHARE } from "../store/feed.ts";
import type { Store } from "../store/store.ts";
import { answer } from "./share-group.ts";

/** Further skipped messages are not noted, and return to their group after `ack_wait`. */
const MAX_SKIPPED = 4096;

/** The memory that all shared subscriptions of one client have together. */
export class ShareMemory extends QueueMemory {
  readonly #store: Store;
  /** The acknowledgement subjects of the messages that did not fit, by consumer and sequence. */
  readonly #skipped = new Map<string, string>();

  constructor(store: Store) {
    super(store.context.engine, store.account, READ_AHEAD_SHARE);
    this.#store = store;
  }

  get hasSkipped(): boolean {
    return this.#skipped.size > 0;
  }

  /** Counts a message, or notes that it must be requested again. */
  admits(size: number, consumer: string, seq: number, ackSubject: string): boolean {
    const skipped = this.#skipped;
    if (skipped.size > 0) skipped.delete(`${consumer} ${seq}`);
    const fits = this.exceeded === null;
    if (fits) this.add(size);
    else if (skipped.size < MAX_SKIPPED) skipped.set(`${consumer} ${seq}`, ackSubject);
    return fits;
  }

  /** Returns all skipped messages of a consumer to its group. */
  returnSkipped(consumer: string): void {
    for (const [key, subject] of this.#skipped) {
      if (!key.startsWith(`${consumer} `)) continue;
      this.#skipped.delete(key);
      answer(this.#store, subject, false);
    }
  }

  /** Also returns one skipped message to its group, or all of them if no delivery is open. */
  release(size: number): void {
    this.add(-size);
    for (const [key, subject] of this.#skipped) {
      this.#skipped.delete(key);
      answer(this.#store, subject, false);
      if (this.used > 0) return;
    }
  }
}
