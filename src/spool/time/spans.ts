/**
 * HOT PATH. Converts the dates in a spool's records to the times that are sent. Records never change,
 * so a correction is kept as a shift for a span of sequences.
 */
import type { SpoolRecord } from "../record.ts";

/** Microseconds, since 1970 or as a difference. */
export type Micros = number;
export type Range = readonly [first: number, last: number];

/** The flags of a span. `UNSTAMPED` records were stored without `timestamp`, and may share a date. */
export const UNCERTAIN = 1;
export const UNSTAMPED = 2;
const MAX_SPANS = 2048;
const SECOND: Micros = 1e6;

/** A span ends where the next one begins. */
export interface Span {
  readonly from: number;
  shift: Micros;
  flags: number;
  /** A correction may still change the shift. This is not saved, so it ends with the run. */
  isOpen: boolean;
}

export function timeIn({ shift, flags }: Span, record: Pick<SpoolRecord, "seq" | "time">): Micros {
  const time = Math.round(record.time * 1000) + shift;
  return (flags & UNSTAMPED) === 0 ? time : time + (record.seq % SECOND);
}

export class Spans {
  #list: Span[] = [];

  /** Takes the result of `toNumbers`. */
  constructor(numbers: readonly number[]) {
    for (let at = 0; at === 0 || at < numbers.length; at += 3) {
      const [from = 0, shift = 0, flags = UNSTAMPED] = numbers.slice(at, at + 3);
      this.#list.push({ from, shift, flags, isOpen: false });
    }
  }

  get open(): Span[] {
    return this.#list.filter(({ isOpen }) => isOpen);
  }

  toNumbers(): number[] {
    return this.#list.flatMap(({ from, shift, flags }) => [from, shift, flags]);
  }

  of(seq: number): Span {
    return this.#list[this.#indexOf(seq)] as Span;
  }

  /** Makes this the last span. A power failure may have left later ones, whose records are lost. */
  begin(span: Span): void {
    this.#list = [...this.#list.filter(({ from }) => from < span.from), span];
  }

  /** Splits the spans at both ends of a range, and returns those inside it. */
  within([first, last]: Range): Span[] {
    for (const from of [first, last + 1]) {
      const at = this.#indexOf(from);
      const span = this.#list[at] as Span;
      if (span.from < from) this.#list.splice(at + 1, 0, { ...span, from });
    }
    return this.#list.filter(({ from }) => from >= first && from <= last);
  }

  /** Drops empty spans and joins equal ones. `next` returns the first record from a sequence on, or 0. */
  compact(next: (from: number) => number): void {
    const kept: Span[] = [];
    for (const [at, span] of this.#list.entries()) {
      const [before, after] = [kept.at(-1), this.#list[at + 1]];
      const isEmpty = after !== undefined && (next(span.from) || Infinity) >= after.from;
      const isSame =
        before?.shift === span.shift &&
        before.flags === span.flags &&
        before.isOpen === span.isOpen;
      if (!isEmpty && !isSame) kept.push(span);
    }
    // The oldest records are the ones that may have been sent, so those in the middle lose their shifts.
    if (kept.length > MAX_SPANS) {
      kept.splice(MAX_SPANS / 2 + 1, kept.length - MAX_SPANS);
      Object.assign(kept[MAX_SPANS / 2] as Span, { shift: 0, flags: UNCERTAIN, isOpen: false });
    }
    this.#list = kept;
  }

  #indexOf(seq: number): number {
    let low = 0;
    for (let high = this.#list.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if ((this.#list[middle] as Span).from <= seq) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
