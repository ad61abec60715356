/** The messages that a site's subscribers have got, and that its uplinks may lack. Each takes one bit. */
const WORD = 30;
const MIN_WORDS_TO_PRUNE = 1024;

export class SeenAtSite {
  readonly #words = new Map<number, number>();
  #pruneAt = MIN_WORDS_TO_PRUNE;

  get isEmpty(): boolean {
    return this.#words.size === 0;
  }

  has(seq: number): boolean {
    return ((this.#words.get(Math.floor(seq / WORD)) ?? 0) & (1 << (seq % WORD))) !== 0;
  }

  add(seq: number): void {
    const word = Math.floor(seq / WORD);
    this.#words.set(word, (this.#words.get(word) ?? 0) | (1 << (seq % WORD)));
  }

  /** Forgets the words in which no message is stored any more. `next` finds a stored one, or returns 0. */
  prune(next: (from: number) => number): void {
    for (const word of this.#words.keys()) {
      const stored = next(word * WORD);
      if (stored === 0 || stored >= (word + 1) * WORD) this.#words.delete(word);
    }
    this.#pruneAt = Math.max(MIN_WORDS_TO_PRUNE, 2 * this.#words.size);
  }

  /** A full spool discards messages for as long as an outage lasts, so their bits must go too. */
  pruneIfDoubled(next: (from: number) => number): void {
    if (this.#words.size >= this.#pruneAt) this.prune(next);
  }
}
