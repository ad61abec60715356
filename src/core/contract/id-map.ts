/**
 * An insertion-ordered map with numeric keys, for entries that are added and removed at a high
 * rate.
 *
 * A `Map` retains too much here. V8 links each outgrown table to its successor, so once one is in
 * the old generation, all later ones and their values survive until a full collection: 7 KB for
 * each client that came and went. Here an outgrown table has no reference to the next.
 */

/** Most accounts have few connections. */
const FIRST_ROWS = 8;
const LATER_ROWS = 64;
/** Slots of the index for each row. */
const SPARSE = 2;

/**
 * Fibonacci hashing. Without it, sequential ids fill one unbroken run of slots, and a single
 * collision, such as an id that is deleted and set again, makes every later lookup scan that run.
 */
function firstSlot(id: number, mask: number): number {
  return Math.imul(id, 0x9e3779b1) >>> Math.clz32(mask);
}

export class IdMap<V extends object> implements Iterable<V> {
  size = 0;
  #ids: number[] = [];
  /** Null for a deleted row. */
  #values: (V | null)[] = [];
  /** All rows before this one are deleted. */
  #first = 0;
  /** An open-addressing table from id to row number plus one; 0 marks an unused slot. */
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

  /** Returns false if the id was not present. */
  delete(id: number): boolean {
    const row = this.#row(id);
    if (row < 0) return false;
    const values = this.#values;
    values[row] = null;
    this.size--;
    while (this.#first < values.length && values[this.#first] === null) this.#first++;
    return true;
  }

  /** Entries added during the iteration may be skipped. Deleted entries are never yielded. */
  *values(): IterableIterator<V> {
    const [ids, values] = [this.#ids, this.#values];
    for (let row = this.#first; row < values.length; row++) {
      const value = values[row] ?? null;
      // The tables may have been rebuilt since the iteration began.
      if (value !== null && this.get(ids[row] as number) === value) yield value;
    }
  }

  [Symbol.iterator](): IterableIterator<V> {
    return this.values();
  }

  /** The row of this id, or -1. */
  #row(id: number): number {
    const index = this.#index;
    const mask = index.length - 1;
    for (let slot = firstSlot(id, mask); ; slot = (slot + 1) & mask) {
      const row = (index[slot] as number) - 1;
      if (row < 0) return -1;
      if (this.#ids[row] === id && this.#values[row] !== null) return row;
    }
  }

  #add(id: number, value: V): void {
    const index = this.#index;
    const mask = index.length - 1;
    let slot = firstSlot(id, mask);
    while (index[slot] !== 0) slot = (slot + 1) & mask;
    index[slot] = this.#ids.push(id);
    this.#values.push(value);
  }

  /** Compacts the rows into new tables with room for twice as many. */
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
