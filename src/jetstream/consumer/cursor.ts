/** A consumer's position in its stream: the next new message, and how many follow. */
import { finish, type Latin1 } from "../../core/index.ts";
import type { MatchCount, MessageStore, MessageView, StoreFilter } from "../store/index.ts";
import { parseTime } from "../time.ts";
import type { ConsumerConfig } from "./config.ts";

/** The first sequence stored at or after an RFC 3339 time. */
export function sequenceAtTime(store: MessageStore, time: string | undefined): number {
  const start = parseTime(time ?? "");
  return start === null ? store.firstSeq : store.seqAtTime(start.time, start.nanos);
}

export class Cursor {
  /** The lowest stream sequence that may still be delivered for the first time. */
  next = 1;
  filter: StoreFilter | null;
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

  constructor(store: MessageStore, filters: readonly Latin1[]) {
    this.#store = store;
    this.filter = store.filter(filters);
    this.#pending = store.countFrom(this.filter, this.next);
  }

  /** Continues at `next`. Up to `initialEnd`, only the last message of each subject counts. */
  seek(next: number, initialEnd: number): void {
    const lasts =
      next <= initialEnd ? finish(this.#store.lastPerSubject(this.filter, initialEnd)) : [];
    this.#initial = lasts;
    this.#initialEnd = initialEnd;
    this.next = next;
    this.recount(next);
  }

  /** Moves to where the deliver policy starts. */
  seekStart(config: ConsumerConfig, initialEnd: number): void {
    const { firstSeq, lastSeq } = this.#store;
    this.seek(Math.max(this.#startOf(config), firstSeq, 1), initialEnd);
    if (initialEnd > 0) this.next = Math.max(this.next, this.#initial[0] ?? lastSeq);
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

  /** The number of matching messages that were not delivered yet. */
  numPending(): number {
    while (!this.#pending.advance(this.#store.lastSeq));
    return this.#pending.count;
  }

  /** HOT PATH. Loads the next new message without moving past it. */
  peek(into: MessageView): boolean {
    const store = this.#store;
    if (this.next <= this.#initialEnd) {
      for (; this.#initialIndex < this.#initial.length; this.#initialIndex++) {
        if (store.load(this.#initial[this.#initialIndex] as number, into)) return true;
      }
      this.#initial = [];
      this.next = this.#initialEnd + 1;
    }
    if (this.next > store.lastSeq) return false;
    if (this.numPending() > 0) return store.loadNext(this.filter, this.next, into);
    this.next = store.lastSeq + 1;
    return false;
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

  #isInitial(sequence: number): boolean {
    let [low, high] = [0, this.#initial.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#initial[middle] as number) < sequence) low = middle + 1;
      else high = middle;
    }
    return this.#initial[low] === sequence;
  }

  #startOf(config: ConsumerConfig): number {
    const store = this.#store;
    switch (config.deliver_policy) {
      case "last":
        return store.previousSeq(this.filter, store.lastSeq);
      case "new":
        return store.lastSeq + 1;
      case "by_start_sequence":
        return Math.min(config.opt_start_seq, Number.MAX_SAFE_INTEGER);
      case "by_start_time":
        return sequenceAtTime(store, config.opt_start_time);
      default:
        return store.firstSeq;
    }
  }
}
