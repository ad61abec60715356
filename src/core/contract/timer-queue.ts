/**
 * All timers of an engine, in one binary heap. The queue reads no clock: the driver asks for
 * `next` and calls `fire` at that time.
 */
import type { Millis } from "./contract.ts";

const TIMERS_PER_CHECK = 32;

/** A reusable one-shot timer, made by `TimerQueue.create`. */
export interface Timer {
  /** What the timer is for; shown when its callback throws. */
  readonly name: string;
  /** When the timer fires, in engine time; 0 if it is not set. */
  readonly at: Millis;
  /** Replaces the deadline. 0 cancels the timer. */
  set(at: Millis): void;
  cancel(): void;
}

class Entry implements Timer {
  readonly name: string;
  at: Millis = 0;
  /** The index in the heap, or -1. */
  slot = -1;
  /** Timers with equal deadlines fire in the order in which they were set. */
  sequence = 0;
  readonly callback: (now: Millis) => void;
  readonly #heap: Heap;

  constructor(heap: Heap, name: string, callback: (now: Millis) => void) {
    this.#heap = heap;
    this.name = name;
    this.callback = callback;
  }

  set(at: Millis): void {
    this.#heap.remove(this);
    if (at > 0) this.#heap.insert(this, at);
  }

  cancel(): void {
    this.#heap.remove(this);
  }
}

export class TimerQueue {
  readonly #heap = new Heap();
  readonly #failed: (name: string, error: unknown) => void;

  /** `failed` receives what a callback throws. The other timers still fire. */
  constructor(failed: (name: string, error: unknown) => void) {
    this.#failed = failed;
  }

  /** The earliest deadline, or null. */
  get next(): Millis | null {
    return this.#heap.entries[0]?.at ?? null;
  }

  /** The timers that are set, in no particular order. */
  get pending(): readonly Timer[] {
    return this.#heap.entries;
  }

  /** A new timer that is not set. The queue keeps no reference to it until it is set. */
  create(name: string, callback: (now: Millis) => void): Timer {
    return new Entry(this.#heap, name, callback);
  }

  /**
   * Fires the timers that are due. A timer that a callback sets waits for the next call, so no
   * timer can keep this loop running. After `isTurnOver`, the remaining timers stay due.
   */
  fire(now: Millis, isTurnOver?: () => boolean): void {
    const heap = this.#heap;
    const { entries, sequence } = heap;
    heap.earliest = now;
    for (let first = entries[0], count = 1; first !== undefined; first = entries[0]) {
      if (first.at > now || first.sequence > sequence) break;
      heap.remove(first);
      try {
        first.callback(now);
      } catch (error) {
        this.#failed(first.name, error);
      }
      if (count++ % TIMERS_PER_CHECK === 0 && isTurnOver?.() === true) break;
    }
    heap.earliest = 0;
  }
}

class Heap {
  readonly entries: Entry[] = [];
  sequence = 0;
  /** While timers fire, new deadlines are raised to this time and so sort behind those due. */
  earliest: Millis = 0;

  insert(entry: Entry, at: Millis): void {
    entry.at = Math.max(at, this.earliest);
    entry.sequence = ++this.sequence;
    this.entries.push(entry);
    this.#siftUp(entry, this.entries.length - 1);
  }

  remove(entry: Entry): void {
    const { slot } = entry;
    if (slot < 0) return;
    entry.slot = -1;
    entry.at = 0;
    const last = this.entries.pop() as Entry;
    if (last === entry) return;
    this.#siftUp(last, slot);
    this.#siftDown(last, last.slot);
  }

  #siftUp(entry: Entry, from: number): void {
    let slot = from;
    while (slot > 0) {
      const parent = this.entries[(slot - 1) >> 1] as Entry;
      if (!isBefore(entry, parent)) break;
      this.#put(parent, slot);
      slot = (slot - 1) >> 1;
    }
    this.#put(entry, slot);
  }

  #siftDown(entry: Entry, from: number): void {
    const { entries } = this;
    let slot = from;
    for (let child = 2 * slot + 1; child < entries.length; child = 2 * slot + 1) {
      const hasRight = child + 1 < entries.length;
      if (hasRight && isBefore(entries[child + 1] as Entry, entries[child] as Entry)) child++;
      if (!isBefore(entries[child] as Entry, entry)) break;
      this.#put(entries[child] as Entry, slot);
      slot = child;
    }
    this.#put(entry, slot);
  }

  #put(entry: Entry, slot: number): void {
    this.entries[slot] = entry;
    entry.slot = slot;
  }
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.at < b.at || (a.at === b.at && a.sequence < b.sequence);
}
