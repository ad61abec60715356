/**
 * What comes and goes by the thousand a second, by number, in the order in which it came.
 *
 * A `Map` does not do for that. V8 ties a table that a Map has outgrown to the one that follows it; once one of them is
 * old, all that follow live on until the next full collection, and with them every connection that stood in them: 7 KB
 * for each client that came and went. Here an outgrown table knows nothing of the next.
 */

/** Most accounts have few connections. */
const FIRST_ROWS = 8;
const LATER_ROWS = 64;
/** Slots of the index for each row. */
const SPARSE = 2;

export class IdMap<V extends object> implements Iterable<V> {
  size = 0;
  #ids: number[] = [];
  /** Null where the value has gone. */
  #values: (V | null)[] = [];
  /** Rows before this one are gone. */
  #first = 0;
  /** From a hash of the id to its row and one more; 0 where nothing ever stood. */
  #index = new Int32Array(FIRST_ROWS * SPARSE);

  get(id: number): V | undefined {
    const row = this.#row(id);
    return row < 0 ? undefined : (this.#values[row] ?? undefined);
  }

  has(id: number): boolean {
    return this.#row(id) >= 0;
  }

  set(id: number, value: V): void {
    const row = this.#row(id);
    if (row >= 0) {
      this.#values[row] = value;
      return;
    }
    if (this.#ids.length * SPARSE === this.#index.length) this.#rebuild();
    this.#add(id, value);
    this.size++;
  }

  /** False: it was not there. */
  delete(id: number): boolean {
    const row = this.#row(id);
    if (row < 0) return false;
    const values = this.#values;
    values[row] = null;
    this.size--;
    while (this.#first < values.length && values[this.#first] === null) this.#first++;
    return true;
  }

  /** Whoever comes or goes meanwhile may be left out, and nobody who has gone comes up. */
  *values(): IterableIterator<V> {
    const [ids, values] = [this.#ids, this.#values];
    for (let row = this.#first; row < values.length; row++) {
      const value = values[row] ?? null;
      // The rows may have been outgrown since.
      if (value !== null && this.get(ids[row] as number) === value) yield value;
    }
  }

  [Symbol.iterator](): IterableIterator<V> {
    return this.values();
  }

  /** The row of a value that is there, or -1. */
  #row(id: number): number {
    const index = this.#index;
    const mask = index.length - 1;
    // Ids are given out one after the other: they spread by themselves.
    for (let slot = id & mask; ; slot = (slot + 1) & mask) {
      const row = (index[slot] as number) - 1;
      if (row < 0) return -1;
      if (this.#ids[row] === id && this.#values[row] !== null) return row;
    }
  }

  #add(id: number, value: V): void {
    const index = this.#index;
    const mask = index.length - 1;
    let slot = id & mask;
    while (index[slot] !== 0) slot = (slot + 1) & mask;
    index[slot] = this.#ids.push(id);
    this.#values.push(value);
  }

  /** New tables for what is there, and for as much again. */
  #rebuild(): void {
    const [ids, values] = [this.#ids, this.#values];
    let rows = LATER_ROWS;
    while (rows < this.size * 2) rows *= 2;
    this.#ids = [];
    this.#values = [];
    this.#first = 0;
    this.#index = new Int32Array(rows * SPARSE);
    for (let row = 0; row < values.length; row++) {
      const value = values[row] ?? null;
      if (value !== null) this.#add(ids[row] as number, value);
    }
  }
}
