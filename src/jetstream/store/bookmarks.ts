/**
 * Keeps a stream's recent large counts of matches. A reader that continues where its last batch ended
 * gets its count at once. Any other count examines only the messages up to the nearest known position:
 * a bookmark of the same filter, or either end of the stream.
 */
import { effort, type Latin1 } from "../../core/index.ts";
import { type Bookmark, type BookmarkSource, MatchCounter } from "./match-counter.ts";
import { type MessageIndex, STEP_EFFORT } from "./message-index.ts";
import type { PatternSet } from "./pattern-set.ts";

const MAX_BOOKMARKS = 64;
/** A filter with more text than this gets no bookmark. */
const MAX_FILTER_LENGTH = 1024;

/** `count` matches have a sequence in `[from, through]`. */
interface Known {
  readonly from: number;
  readonly through: number;
  readonly count: number;
}

class KeptCount implements Bookmark {
  readonly key: string;
  from: number;
  isDropped = false;
  /** The effort that the count has taken, and the removals that it has followed since its last use. */
  worth = 0;
  upkeep = 0;

  readonly #filter: PatternSet;
  readonly #all: Bookmarks;
  #counter: MatchCounter;
  /** The sequences in `[#gapStart, #gapEnd)` must still be added (1) or subtracted (-1). */
  #gapStart = 0;
  #gapEnd = 0;
  #sign: 1 | -1 = 1;

  constructor(all: Bookmarks, filter: PatternSet, key: string, from: number) {
    this.#all = all;
    this.#filter = filter;
    this.key = key;
    this.from = from;
    this.#counter = new MatchCounter(all.index, filter, from);
    this.#counter.scanLimit = all.nearest(this).distance;
  }

  get count(): number {
    return this.#counter.count;
  }

  get through(): number {
    return this.#counter.through;
  }

  /** Whether `count` covers exactly `[from, through]`. */
  get isKnown(): boolean {
    return this.#gapStart >= this.#gapEnd && this.through >= this.from;
  }

  advance(lastSeq: number): boolean {
    const began = effort.steps;
    const isCounted = this.#counter.advance(lastSeq);
    if (this.#counter.exceedsScanLimit) this.#startAt(this.#all.nearest(this).origin);
    else if (isCounted) {
      this.#counter.scanLimit = Infinity;
      this.#countGap(began + STEP_EFFORT);
    }
    this.worth += effort.steps - began;
    this.upkeep = 0;
    return this.through >= lastSeq && this.#gapStart >= this.#gapEnd;
  }

  pass(from: number, seq: number): void {
    if (!this.isKnown || from > this.from || seq < this.from || seq > this.through) return;
    this.from = seq + 1;
    this.#counter.count--;
    this.worth++;
    this.upkeep = 0;
  }

  /** HOT PATH. */
  removed(seq: number, subject: Latin1): void {
    const isInGap = seq >= this.#gapStart && seq < this.#gapEnd;
    if (isInGap ? this.#sign < 0 : seq >= this.from) this.#counter.removed(seq, subject);
  }

  #startAt({ from, through, count }: Known): void {
    this.#counter = new MatchCounter(this.#all.index, this.#filter, through + 1);
    this.#counter.count = count;
    this.#sign = from < this.from ? -1 : 1;
    this.#gapStart = Math.min(from, this.from);
    this.#gapEnd = Math.max(from, this.from);
  }

  #countGap(until: number): void {
    const index = this.#all.index();
    while (this.#gapStart < this.#gapEnd && effort.steps < until) {
      const seq = index.rows.next(this.#gapStart);
      if (seq === 0 || seq >= this.#gapEnd) this.#gapStart = this.#gapEnd;
      else {
        const { count, through } = index.countPage(this.#filter, this.#gapEnd - 1);
        this.#counter.count += this.#sign * count;
        this.#gapStart = through + 1;
      }
    }
  }
}

/** From here on, the totals of the subjects give the count. */
const START: Known = { from: 1, through: 0, count: 0 };

export class Bookmarks implements BookmarkSource {
  /** The store clears the bookmarks when it replaces its index. */
  readonly index: () => MessageIndex;
  /** The most recently used one is last. */
  readonly #kept: KeptCount[] = [];

  constructor(index: () => MessageIndex) {
    this.index = index;
  }

  at(filter: PatternSet, from: number): Bookmark | null {
    if (filter.patterns.reduce((sum, { length }) => sum + length, 0) > MAX_FILTER_LENGTH)
      return null;
    const kept = this.#kept;
    const key = JSON.stringify(filter.patterns);
    const at = kept.findIndex((one) => one.from === from && one.key === key);
    const bookmark = kept[at] ?? new KeptCount(this, filter, key, from);
    if (at >= 0) kept.splice(at, 1);
    if (kept.push(bookmark) > MAX_BOOKMARKS) this.#drop(0);
    return bookmark;
  }

  /** The known position from which the fewest messages must be examined, and about their number. */
  nearest({ key, from }: KeptCount): { origin: Known; distance: number } {
    const { rows, subjects } = this.index();
    const first = rows.segments.find(({ live }) => live > 0);
    const earlier = from - (first === undefined ? from : first.base + first.firstLive);
    const lastSeq = rows.segments.at(-1)?.last ?? 0;
    let best = { origin: START, distance: earlier > 0 ? earlier + subjects.size : Infinity };
    for (const origin of this.#kept) {
      const distance = Math.abs(origin.from - from) + Math.max(0, lastSeq - origin.through);
      if (distance < best.distance && earlier > 0 && origin.key === key && origin.isKnown)
        best = { origin, distance };
    }
    return best;
  }

  /** HOT PATH. A bookmark is dropped once following the removals has cost more than its count. */
  removed(seq: number, subject: Latin1): void {
    for (let at = this.#kept.length - 1; at >= 0; at--) {
      const bookmark = this.#kept[at] as KeptCount;
      if (++bookmark.upkeep > bookmark.worth) this.#drop(at);
      else bookmark.removed(seq, subject);
    }
  }

  clear(): void {
    while (this.#kept.length > 0) this.#drop(0);
  }

  #drop(at: number): void {
    for (const bookmark of this.#kept.splice(at, 1)) bookmark.isDropped = true;
  }
}
