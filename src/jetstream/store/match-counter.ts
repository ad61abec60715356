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

export class MatchCounter implements MatchCount {
  count = 0;
  /** The store may replace its index. */
  readonly #index: () => MessageIndex;
  readonly #filter: PatternSet | null;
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
      else if (this.#nextId === Infinity) this.#countBusy(until);
      else if (this.#nextId !== 0) this.#countSubjects(filter);
      else this.#countMessages(filter);
    }
    return true;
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

  #begin(filter: PatternSet, lastSeq: number): void {
    const messages = Math.min(lastSeq - this.#through, this.#index().rows.count);
    this.#end = lastSeq;
    this.#allowance = 2 * messages;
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
