/** The filters that read a session's consumer. A long list is indexed by subject. */
import {
  each,
  gather,
  isSubset,
  latin1,
  type Latin1,
  Sublist,
  type Task,
} from "../../core/index.ts";
import type { Filter } from "./filter.ts";

/** Up to this many filters are compared with a subject one by one. */
const FEW = 16;

export class StoredFilters {
  static readonly NONE = new StoredFilters([], null);
  readonly all: readonly Filter[];
  /** The positions in `all`. */
  readonly #index: Sublist<number> | null;

  private constructor(all: readonly Filter[], index: Sublist<number> | null) {
    this.all = all;
    this.#index = index;
  }

  static *of(filters: Iterable<Filter>): Task<StoredFilters> {
    const all = yield* gather(filters, (one) =>
      one.readsStore && one.queue === "" ? one : undefined,
    );
    // The copy has no spare capacity.
    if (all.length <= FEW) return new StoredFilters(all.slice(), null);
    const index = new Sublist<number>();
    yield* each(all.entries(), ([at, { subs }]) => {
      for (const { subject } of subs) index.insert(subject, at);
    });
    return new StoredFilters(all, index);
  }

  /** The filters that may match a subject, in their order, which numbers the copies. */
  candidates(bytes: Uint8Array, start: number, end: number): readonly Filter[] {
    if (this.#index === null) return this.all;
    const found = this.#index.match(latin1(bytes, start, end), []);
    return found.sort((a, b) => a - b).map((at) => this.all[at] as Filter);
  }

  /** The subjects for the consumer. JetStream refuses a consumer whose one filter covers another. */
  *subjects(): Task<Latin1[]> {
    const widest = new Set<Latin1>();
    yield* each(this.all, ({ subs }) => {
      for (const { subject } of subs) if (!this.#isCovered(subject)) widest.add(subject);
    });
    return [...widest];
  }

  #isCovered(narrow: Latin1): boolean {
    const covers = ({ subs }: Filter): boolean =>
      subs.some(({ subject }) => subject !== narrow && isSubset(narrow, subject));
    if (this.#index === null) return this.all.some(covers);
    return this.#index.match(narrow, []).some((at) => covers(this.all[at] as Filter));
  }
}
