/** HOT PATH. The stored messages that have been sent in this run, as one bit for each sequence. */
import type { Range } from "./spans.ts";

const PAGE_BITS = 512;
const MIN_PAGES = 16;
const MAX_RANGES = 512;

export class SentSet {
  /** By their first sequence. */
  readonly #pages = new Map<number, Uint8Array>();
  readonly #next: (from: number) => number;
  #page: Uint8Array = new Uint8Array(0);
  #base = -PAGE_BITS;
  #pruneAt = MIN_PAGES;

  /** `next` returns the first stored message from a sequence on, or 0. */
  constructor(next: (from: number) => number) {
    this.#next = next;
  }

  add(seq: number): void {
    if (seq < this.#base || seq >= this.#base + PAGE_BITS) this.#turnTo(seq - (seq % PAGE_BITS));
    const bit = seq - this.#base;
    this.#page[bit >> 3] = (this.#page[bit >> 3] as number) | (1 << (bit & 7));
  }

  /** Ranges that cover all of them. If there are too many, the last one also covers unsent messages. */
  ranges(): Range[] {
    const ranges: [number, number][] = [];
    for (const [base, page] of [...this.#pages].toSorted(([a], [b]) => a - b)) {
      for (let bit = 0; bit < PAGE_BITS; bit++) {
        const seq = base + bit;
        if (((page[bit >> 3] as number) & (1 << (bit & 7))) === 0 || this.#next(seq) !== seq)
          continue;
        const last = ranges.at(-1);
        if (last && (ranges.length === MAX_RANGES || this.#next(last[1] + 1) === seq))
          last[1] = seq;
        else ranges.push([seq, seq]);
      }
    }
    return ranges;
  }

  #turnTo(base: number): void {
    const pages = this.#pages;
    if (pages.size >= this.#pruneAt) {
      for (const first of pages.keys())
        if ((this.#next(first) || Infinity) >= first + PAGE_BITS) pages.delete(first);
      this.#pruneAt = MIN_PAGES + 2 * pages.size;
    }
    this.#base = base;
    this.#page = pages.get(base) ?? new Uint8Array(PAGE_BITS / 8);
    pages.set(base, this.#page);
  }
}
