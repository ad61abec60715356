/**
 * Counts the messages that match a filter, in bounded steps and while the store changes. It adds up
 * the totals of the matching subjects where that is cheaper than examining each message.
 */
import { effort, type Latin1 } from "../../core/index.ts";
import { type MessageIndex, STEP_EFFORT } from "./message-index.ts";
import type { MatchCount } from "./message-store.ts";
import type { PatternSet } from "./pattern-set.ts";

/** Up to this many messages are examined without trying their subjects first. */
const FEW_MESSAGES = 64;
/** Following one link may read a page, and then costs as much as examining this many messages. */
const LINK_COST = 256;
/** A count over more messages than this goes through a bookmark. */
const MANY_MESSAGES = 4096;

/** A count of the matches from a sequence on, which the store keeps exact until it drops it. */
export interface Bookmark extends Pick<MatchCount, "advance" | "pass"> {
  readonly from: number;
  readonly count: number;
  readonly isDropped: boolean;
}

export interface BookmarkSource {
  at(filter: PatternSet, from: number): Bookmark | null;
}

export class MatchCounter implements MatchCount {
  count = 0;
  /** The owner has another way to count, which examines this many messages. See `exceedsScanLimit`. */
  scanLimit = Infinity;
  /** The store may replace its index. */
  readonly #index: () => MessageIndex;
  readonly #filter: PatternSet | null;
  readonly #bookmarks: BookmarkSource | null;
  #bookmark: Bookmark | null = null;
  /** `count` covers the sequences up to this one. */
  #through: number;
  /** The sequences up to this one are being counted. */
  #end: number;
  /** While counting by subject: the next id or Infinity, and the total of the lower ids. Otherwise 0. */
  #nextId = 0;
  #subtotal = 0;
  /** The effort after which examining each message would have been cheaper. */
  #allowance = 0;
  /** Subjects with too many messages for one step. The last one is being counted, backwards. */
  #busy: number[] = [];
  /** Its next message, or 0 before the first; and the number of later ones. */
  #walkAt = 0;
  #walked = 0;

  constructor(
    index: () => MessageIndex,
    filter: PatternSet | null,
    from: number,
    bookmarks: BookmarkSource | null = null,
  ) {
    this.#index = index;
    this.#bookmarks = bookmarks;
    this.#filter = filter;
    this.#through = this.#end = from - 1;
  }

  get through(): number {
    return this.#through;
  }

  /** The count has stopped, because it could only continue by examining more than `scanLimit` messages. */
  get exceedsScanLimit(): boolean {
    return this.#nextId === 0 && this.#messagesUpTo(this.#end) > this.scanLimit;
  }

  /** HOT PATH. Each delivery asks, and the count is nearly always complete. */
  advance(lastSeq: number): boolean {
    return this.#through >= lastSeq || this.#step(lastSeq);
  }

  #step(lastSeq: number): boolean {
    const filter = this.#filter;
    const until = effort.steps + STEP_EFFORT;
    while (this.#through < lastSeq) {
      if (effort.steps >= until) return false;
      if (filter === null) {
        this.count += this.#index().rows.countFrom(this.#through + 1);
        this.#through = this.#end = lastSeq;
      } else if (this.#through === this.#end) {
        const bookmark = this.#findBookmark(filter, lastSeq);
        if (bookmark === null) this.#begin(filter, lastSeq);
        else if (bookmark.advance(lastSeq)) {
          this.count += bookmark.count;
          this.#through = this.#end = lastSeq;
        }
      } else if (this.#nextId === Infinity) this.#countBusy(until);
      else if (this.#nextId !== 0) this.#countSubjects(filter);
      else if (this.exceedsScanLimit) return false;
      else this.#countMessages(filter);
    }
    return true;
  }

  pass(from: number, seq: number): void {
    this.#bookmark?.pass(from, seq);
  }

  removed(seq: number, subject: Latin1): void {
    if (seq > this.#end || this.#filter?.matches(subject) === false) return;
    if (seq <= this.#through) this.count--;
    else {
      const id = this.#index().subjects.findText(subject);
      if (id < this.#nextId && !this.#busy.includes(id)) this.#subtotal--;
      else if (id === this.#busy.at(-1) && seq > this.#walkAt) this.#walked--;
    }
  }

  /** An upper bound on the uncounted messages. */
  #messagesUpTo(seq: number): number {
    return Math.min(seq - this.#through, this.#index().rows.count);
  }

  /** A dropped bookmark is not replaced, because many counts could displace each other for ever. */
  #findBookmark(filter: PatternSet, lastSeq: number): Bookmark | null {
    const from = this.#through + 1;
    if (this.#bookmark?.from === from) return this.#bookmark.isDropped ? null : this.#bookmark;
    const isLarge = this.#messagesUpTo(lastSeq) > MANY_MESSAGES;
    return (this.#bookmark = (isLarge ? this.#bookmarks?.at(filter, from) : null) ?? null);
  }

  #begin(filter: PatternSet, lastSeq: number): void {
    const messages = this.#messagesUpTo(lastSeq);
    this.#end = lastSeq;
    this.#allowance = 2 * Math.min(messages, this.scanLimit);
    this.#subtotal = this.#walkAt = this.#busy.length = 0;
    this.#nextId = messages > FEW_MESSAGES + filter.patterns.length ? 1 : 0;
  }

  #countSubjects(filter: PatternSet): void {
    const index = this.#index();
    const began = effort.steps;
    const budget = Math.min(this.#allowance, STEP_EFFORT);
    const { counts, firsts, lasts } = index.subjects;
    const busy: number[] = [];
    let found = 0;
    const next = index.subjects.visit(filter, this.#nextId, began + budget, (id) => {
      const last = lasts[id] as number;
      const share = (last - this.#through) / (last - (firsts[id] as number) + 1);
      const links = share > 0 && share < 1 ? Math.floor(share * (counts[id] as number)) : 0;
      if (links > FEW_MESSAGES) this.#allowance -= 2 * LINK_COST * links;
      const until = links > FEW_MESSAGES ? 0 : began + 2 * budget;
      const count = index.countOf(id, this.#through + 1, this.#end, until);
      if (Number.isNaN(count)) busy.push(id);
      else found += count;
    });
    this.#subtotal += found;
    this.#busy = this.#busy.concat(busy);
    this.#allowance -= effort.steps - began;
    const isComplete = next === 0 && this.#busy.length === 0;
    this.#nextId = isComplete || this.#allowance > 0 ? next || Infinity : 0;
  }

  #countBusy(until: number): void {
    const index = this.#index();
    const id = this.#busy.at(-1);
    if (id === undefined) {
      this.count += this.#subtotal;
      this.#through = this.#end;
      this.#nextId = 0;
      return;
    }
    if (!index.rows.has(this.#walkAt)) {
      this.#walkAt = index.subjects.lasts[id] as number;
      this.#walked = 0;
    }
    while (this.#walkAt > this.#through) {
      if (effort.steps >= until) return;
      const seq = this.#walkAt;
      this.#walkAt = index.older(id, seq);
      if (seq <= this.#end) this.#walked++;
    }
    this.#subtotal += this.#walked;
    this.#walkAt = 0;
    this.#busy.pop();
  }

  #countMessages(filter: PatternSet): void {
    const index = this.#index();
    const seq = index.rows.next(this.#through + 1);
    if (seq === 0 || seq > this.#end) this.#through = this.#end;
    else {
      const { count, through } = index.countPage(filter, this.#end);
      this.count += count;
      this.#through = through;
    }
  }
}
