/** A map of counters that drops those at 0. Optimised for a single key, which needs no `Map`. */
export class KeyedSums<K> {
  #key: K | null = null;
  #sum = 0;
  #others: Map<K, number> | null = null;

  get isEmpty(): boolean {
    return this.#sum === 0 && (this.#others === null || this.#others.size === 0);
  }

  of(key: K): number {
    return key === this.#key ? this.#sum : (this.#others?.get(key) ?? 0);
  }

  add(key: K, delta: number): void {
    const sum = Math.max(0, this.of(key) + delta);
    if (this.#sum === 0 && this.#others?.has(key) !== true) this.#key = key;
    if (key === this.#key) {
      this.#sum = sum;
      if (sum === 0) this.#key = null;
    } else if (sum === 0) this.#others?.delete(key);
    else (this.#others ??= new Map()).set(key, sum);
  }

  *[Symbol.iterator](): IterableIterator<[K, number]> {
    if (this.#key !== null) yield [this.#key, this.#sum];
    yield* this.#others ?? [];
  }
}
