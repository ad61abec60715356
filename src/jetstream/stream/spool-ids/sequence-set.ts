/**
 * HOT PATH. An exact set of sequences. A word has one bit for each of 30 sequences, and equal
 * neighbouring words share an entry. A spool that sends all its messages to one stream, or that
 * alternates regularly between a few, therefore needs three entries at most.
 */
const WORD = 30;
const FULL = 2 ** WORD - 1;
/** An entry is its first word, its last word, and their bits. */
const [LAST, BITS, STRIDE] = [1, 2, 3];

/** Replaces all words from `from` on. */
export type SetChange = readonly [from: number, entries: readonly number[]];

/** Whether a list from outside has the form of `SequenceSet.entries`. */
export function areEntries(list: unknown): boolean {
  if (!Array.isArray(list) || list.length % STRIDE !== 0) return false;
  const numbers = list as number[];
  return numbers.every((value, at) => {
    if (!Number.isSafeInteger(value) || value < 0) return false;
    if (at % STRIDE === BITS) return value > 0 && value <= FULL;
    return at % STRIDE === LAST ? value >= (numbers[at - 1] ?? 0) : value > (numbers[at - 2] ?? -1);
  });
}

export class SequenceSet {
  #entries: number[] = [];
  /** The lowest word that has changed since `takeChange`. */
  #changedFrom = 0;

  /** The number of entries. */
  get size(): number {
    return this.#entries.length / STRIDE;
  }

  get entries(): readonly number[] {
    return this.#entries;
  }

  /** No higher sequence is in the set. */
  get highest(): number {
    const { length } = this.#entries;
    if (length === 0) return 0;
    const at = length - STRIDE;
    return this.#get(at + LAST) * WORD + 31 - Math.clz32(this.#get(at + BITS));
  }

  has(seq: number): boolean {
    const word = Math.floor(seq / WORD);
    const at = this.#find(word);
    if (at < 0 || word > this.#get(at + LAST)) return false;
    return (this.#get(at + BITS) & (1 << (seq - word * WORD))) !== 0;
  }

  /** The sequence must not be in the set. */
  add(seq: number): void {
    const entries = this.#entries;
    const word = Math.floor(seq / WORD);
    const bit = 1 << (seq - word * WORD);
    if (word < this.#changedFrom) this.#changedFrom = word;
    let at = this.#find(word);
    if (at < 0 || word > this.#get(at + LAST)) {
      entries.splice(at + STRIDE, 0, word, word, bit);
      return this.#joinPrevious(at);
    }
    if (this.#get(at) < word) at = this.#split(at, word);
    if (word < this.#get(at + LAST)) this.#split(at, word + 1);
    if ((entries[at + BITS] = this.#get(at + BITS) | bit) !== FULL) return;
    this.#joinPrevious(at + STRIDE);
    this.#joinPrevious(at);
  }

  /** Forgets the lowest sequences, so that this many entries are left. */
  keepLast(size: number): void {
    this.#entries = this.#entries.slice(Math.max(0, this.size - size) * STRIDE);
    if (size === 0) this.#changedFrom = 0;
  }

  /** What has changed since the last call, or the whole set. */
  takeChange(isWhole: boolean): SetChange {
    const at = isWhole ? 0 : Math.max(0, this.#find(this.#changedFrom));
    this.#changedFrom = Infinity;
    return [at === 0 ? 0 : this.#get(at), this.#entries.slice(at)];
  }

  apply([from, entries]: SetChange): void {
    const kept = this.#entries.slice(0, this.#find(from - 1) + STRIDE);
    const last = kept.length - STRIDE + LAST;
    if (last > 0) kept[last] = Math.min(kept[last] as number, from - 1);
    this.#entries = kept.concat(entries);
    this.#changedFrom = Infinity;
  }

  #get(at: number): number {
    return this.#entries[at] as number;
  }

  /** The last entry that starts at or before the word, or `-STRIDE`. */
  #find(word: number): number {
    let high = this.size;
    if (high > 0 && this.#get((high - 1) * STRIDE) <= word) return (high - 1) * STRIDE;
    for (let low = 0; low < high;) {
      const middle = (low + high) >> 1;
      if (this.#get(middle * STRIDE) <= word) low = middle + 1;
      else high = middle;
    }
    return (high - 1) * STRIDE;
  }

  /** Returns the second part, which starts at the word. */
  #split(at: number, word: number): number {
    this.#entries.splice(at + STRIDE, 0, word, this.#get(at + LAST), this.#get(at + BITS));
    this.#entries[at + LAST] = word - 1;
    return at + STRIDE;
  }

  #joinPrevious(at: number): void {
    const previous = at - STRIDE;
    if (previous < 0 || at >= this.#entries.length) return;
    if (this.#get(previous + LAST) + 1 !== this.#get(at)) return;
    if (this.#get(previous + BITS) !== this.#get(at + BITS)) return;
    this.#entries[previous + LAST] = this.#get(at + LAST);
    this.#entries.splice(at, STRIDE);
  }
}
