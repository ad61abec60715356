/** A consumer's position in its stream: the next new message, and how many follow. */
import type { Latin1, Task } from "../../core/index.ts";
import { onDiskFailure, type Wake } from "../../storage/index.ts";
import type { Work } from "../base/worker.ts";
import {
  type DatedStore,
  findByTime,
  findMessage,
  type MatchCount,
  type MessageStore,
  type MessageView,
  type StoreFilter,
} from "../store/index.ts";
import { type ConsumerConfig, filtersOf } from "./config.ts";

const MAX_STEPS_AT_ONCE = 16;

export class ConsumerCursor {
  /** The lowest stream sequence that may still be delivered for the first time. */
  next = 1;
  filter: StoreFilter | null;
  /** The last `peek` has failed only because counting or searching needs more steps. */
  isBehind = false;
  /** The last `peek` has failed only because its message is still being read. */
  isWaiting = false;
  readonly #store: MessageStore;
  /**
   * The messages to deliver. New ones are counted on demand, so a publish costs nothing for a
   * consumer that nobody reads.
   */
  #pending: MatchCount;
  /** `last_per_subject`: the sequences to deliver up to `#initialEnd`, ascending. */
  #initial: readonly number[] = [];
  #initialIndex = 0;
  #initialEnd = 0;
  /** Finds `#initial`; null once that is done. */
  #listing: Task | null = null;

  constructor(store: MessageStore, filters: readonly Latin1[]) {
    this.#store = store;
    this.filter = store.filter(filters);
    this.#pending = store.countFrom(this.filter, this.next);
  }

  /** Continues at `next`. Up to `initialEnd`, only the last message of each subject counts. */
  seek(next: number, initialEnd: number): void {
    this.#initial = [];
    this.#initialEnd = initialEnd;
    this.next = next;
    this.#listing = next <= initialEnd ? this.#listInitial() : null;
    this.recount(next);
  }

  /** Moves to the result of `findStart`. */
  seekStart(start: number, initialEnd: number): void {
    const { firstSeq, lastSeq } = this.#store;
    this.seek(Math.max(start, firstSeq, 1), initialEnd);
    if (initialEnd > 0 && this.count() && this.#listing === null)
      this.next = Math.max(this.next, this.#initial[0] ?? lastSeq);
  }

  /** The number of sequences that the cursor keeps in memory, or may need while it lists them. */
  get listed(): number {
    return this.#listing === null ? this.#initial.length : this.#store.numSubjects;
  }

  /** After many removals: counts again, and skips what is below `next`. */
  recount(next: number): void {
    this.next = Math.max(this.next, next);
    const isLeft = (sequence: number): boolean =>
      sequence >= this.next && this.#store.has(sequence);
    this.#initial = this.#initial.filter(isLeft);
    this.#initialIndex = 0;
    this.#pending = this.#store.countFrom(this.filter, Math.max(this.next, this.#initialEnd + 1));
    this.#pending.count = this.#initial.length;
  }

  /** HOT PATH. Counts the pending messages for one bounded step. True if that is complete, or the disk fails. */
  count(): boolean {
    try {
      return this.#count();
    } catch (error) {
      return onDiskFailure(error, true);
    }
  }

  /** Right after this task, `numPending` takes constant time. */
  *counted(): Task {
    while (!this.count()) yield;
  }

  /** Does the work that `isBehind` asks for. */
  *catchUp(): Task {
    try {
      let seq;
      while ((seq = this.#findNext()) < 0) yield;
      this.next = Math.max(this.next, seq);
    } catch (error) {
      // The next `peek` waits for the disk.
      onDiskFailure(error, null);
    }
  }

  /**
   * The number of matching messages that were not delivered yet. Without `counted` before it, a very
   * costly count is incomplete and continues at the next call.
   */
  numPending(): number {
    for (let step = 0; step < MAX_STEPS_AT_ONCE; step++) if (this.count()) break;
    return this.#pending.count;
  }

  /** HOT PATH. Loads the next new message without moving past it. */
  peek(into: MessageView, wake: Wake): boolean {
    this.isWaiting = false;
    for (;;) {
      let seq = 0;
      try {
        seq = this.#findNext();
      } catch (error) {
        this.#store.whenReadable(error, wake);
        this.isWaiting = true;
      }
      this.isBehind = seq < 0;
      if (seq <= 0) return false;
      if (this.#store.load(seq, into, wake)) return true;
      this.isWaiting = this.#store.isWaiting;
      // A damaged message is gone now. One that remains must not be skipped.
      if (this.#store.has(seq)) return false;
    }
  }

  /** HOT PATH. Moves past the message that `peek` has loaded. */
  advance(sequence: number): void {
    if (sequence <= this.#initialEnd) this.#initialIndex++;
    this.next = sequence + 1;
    this.#pending.count--;
  }

  matches(subject: Latin1): boolean {
    return this.filter === null || this.filter.matches(subject);
  }

  /** A message at or after `next` was removed from the stream. */
  removed(sequence: number, subject: Latin1): void {
    if (sequence > this.#initialEnd) this.#pending.removed(sequence, subject);
    else if (this.#isInitial(sequence)) this.#pending.count--;
  }

  #count(): boolean {
    if (this.#listing !== null && this.#listing.next().done !== true) return false;
    this.#listing = null;
    return this.#pending.advance(this.#store.lastSeq);
  }

  /** HOT PATH. The next new message; 0 if there is none, and negative if more steps are needed. */
  #findNext(): number {
    const store = this.#store;
    if (!this.#count()) return -1;
    if (this.next <= this.#initialEnd) {
      for (; this.#initialIndex < this.#initial.length; this.#initialIndex++) {
        const seq = this.#initial[this.#initialIndex] as number;
        if (store.has(seq)) return seq;
      }
      this.#initial = [];
      this.next = this.#initialEnd + 1;
    }
    if (this.next > store.lastSeq) return 0;
    const seq = this.#pending.count > 0 ? this.#search() : 0;
    if (seq <= 0) this.next = seq < 0 ? -seq : store.lastSeq + 1;
    return seq;
  }

  /** HOT PATH. Skips the search if every sequence from `next` on exists and matches. */
  #search(): number {
    const store = this.#store;
    const allMatch = this.filter === null && store.numDeleted === 0 && this.next >= store.firstSeq;
    return allMatch ? this.next : store.search(this.filter, this.next, 1);
  }

  *#listInitial(): Task {
    try {
      this.#initial = yield* this.#store.lastPerSubject(this.filter, this.#initialEnd);
    } catch (error) {
      this.#listing = this.#listInitial();
      throw error;
    }
    this.recount(this.next);
  }

  #isInitial(sequence: number): boolean {
    let [low, high] = [0, this.#initial.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#initial[middle] as number) < sequence) low = middle + 1;
      else high = middle;
    }
    return this.#initial[low] === sequence;
  }
}

/** The sequence at which the deliver policy starts. */
export function* findStart(stream: DatedStore, config: ConsumerConfig): Work<number> {
  const { store } = stream;
  switch (config.deliver_policy) {
    case "last":
      return yield* findMessage(store, store.filter(filtersOf(config)), store.lastSeq, -1);
    case "new":
      return store.lastSeq + 1;
    case "by_start_sequence":
      return Math.min(config.opt_start_seq, Number.MAX_SAFE_INTEGER);
    case "by_start_time":
      return yield* findByTime(stream, config.opt_start_time);
    default:
      return store.firstSeq;
  }
}
