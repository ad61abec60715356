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

export class MatchCounter implements MatchCount {
  count = 0;
  /** The store may replace its index. */
  readonly #index: () => MessageIndex;
  readonly #filter: PatternSet | null;
  /** `count` covers the sequences up to this one. */
  #through: number;
  /** The sequences up to this one are being counted. */
  #end: number;
  /** While counting by subject: the next id, and the total of the lower ids. Otherwise 0. */
  #nextId = 0;
  #subtotal = 0;
  /** The effort after which examining each message would have been cheaper. */
  #allowance = 0;

  constructor(index: () => MessageIndex, filter: PatternSet | null, from: number) {
    this.#index = index;
    this.#filter = filter;
    this.#through = this.#end = from - 1;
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
      } else if (this.#through === this.#end) this.#begin(filter, lastSeq);
      else if (this.#nextId !== 0) this.#countSubjects(filter);
      else this.#countMessages(filter, until);
    }
    return true;
  }

  removed(seq: number, subject: Latin1): void {
    if (seq > this.#end || this.#filter?.matches(subject) === false) return;
    if (seq <= this.#through) this.count--;
    else if (this.#index().subjects.findText(subject) < this.#nextId) this.#subtotal--;
  }

  #begin(filter: PatternSet, lastSeq: number): void {
    const messages = Math.min(lastSeq - this.#through, this.#index().rows.count);
    this.#end = lastSeq;
    this.#allowance = 2 * messages;
    this.#subtotal = 0;
    this.#nextId = messages > FEW_MESSAGES + filter.patterns.length ? 1 : 0;
  }

  #countSubjects(filter: PatternSet): void {
    const index = this.#index();
    const began = effort.steps;
    const budget = Math.min(this.#allowance, STEP_EFFORT);
    let found = 0;
    this.#nextId = index.subjects.visit(filter, this.#nextId, began + budget, (id) => {
      found += index.countOf(id, this.#through + 1, this.#end, began + 2 * budget);
    });
    this.#subtotal += found;
    this.#allowance -= effort.steps - began;
    if (Number.isNaN(this.#subtotal)) this.#nextId = 0;
    else if (this.#nextId === 0) {
      this.count += this.#subtotal;
      this.#through = this.#end;
    } else if (this.#allowance <= 0) this.#nextId = 0;
  }

  #countMessages(filter: PatternSet, until: number): void {
    const index = this.#index();
    let seq = index.rows.next(this.#through + 1);
    for (; seq !== 0 && seq <= this.#end && effort.steps < until; seq = index.rows.next(seq + 1)) {
      if (index.isMatch(filter)) this.count++;
      this.#through = seq;
    }
    this.#through = seq === 0 ? this.#end : Math.min(seq - 1, this.#end);
  }
}
