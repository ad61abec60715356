/**
 * An insertion-ordered map with string keys, tuned for subjects.
 *
 * It inserts 100,000 subjects from a route in half the time of a `Map`. It also avoids V8's
 * retention of every key that a `Map` lookup misses, which lasts until the next full collection (on
 * Node 26, 0.9 µs per key and 12 MB per million).
 */
import { hashText } from "../bytes/ascii.ts";
import { LongTextMap } from "./long-text-map.ts";

/** Up to this many rows are searched linearly, without an index. */
const FEW = 16;
const LATER_ROWS = 64;
/** Index slots per row. The number of rows is a power of two. */
const SPARSE = 2;
/** The probe limit. In practice only crafted keys reach it, and they overflow to `#overflow`. */
const MAX_STEPS = 64;

const NO_HASHES = new Int32Array(0);

export class TextMap<V> implements Iterable<[string, V]> {
  size = 0;
  #texts: string[] = [];
  /** The value of each row, or undefined for a deleted row. */
  #values: (V | undefined)[] = [];
  /** All rows before this one are deleted. */
  #first = 0;
  /** The hash of each row's key. Empty while the map is searched linearly. */
  #hashes = NO_HASHES;
  /** Indexed by a hash's low bits. Holds its high bits and `row + 1`, or 0 in an unused slot. */
  #index = NO_HASHES;
  /** The first row that is not in the index yet. Rows are indexed lazily, at the next lookup. */
  #firstUnindexed = 0;
  /** The rows of keys that found no free slot within `MAX_STEPS`. */
  #overflow: LongTextMap<number> | null = null;

  get(text: string): V | undefined {
    const row = this.#row(text);
    return row < 0 ? undefined : this.#values[row];
  }

  has(text: string): boolean {
    return this.#row(text) >= 0;
  }

  set(text: string, value: V): this {
    const row = this.#row(text);
    if (row >= 0) this.#values[row] = value;
    else this.add(text, value);
    return this;
  }

  /** A faster `set` for a key that is known to be absent. */
  add(text: string, value: V): void {
    const rows = this.#texts.length;
    if (rows === Math.max(FEW, this.#hashes.length)) this.#makeRoom();
    this.#append(text, value);
    this.size++;
  }

  /** Returns false if the key was absent. */
  delete(text: string): boolean {
    const row = this.#row(text);
    if (row < 0) return false;
    const values = this.#values;
    this.#overflow?.delete(text);
    values[row] = undefined;
    this.#texts[row] = "";
    this.size--;
    while (this.#first < values.length && values[this.#first] === undefined) this.#first++;
    if (values.length > LATER_ROWS && this.size * 8 < values.length) this.#rebuild();
    return true;
  }

  clear(): void {
    this.size = 0;
    this.#rebuild();
  }

  /** Entries added during iteration may be skipped. Deleted entries are never yielded. */
  *values(): IterableIterator<V> {
    const texts = this.#texts;
    const values = this.#values;
    for (let row = this.#first; row < values.length; row++) {
      let value = values[row];
      // The tables may have been rebuilt since the iteration started.
      if (value !== undefined && values !== this.#values) value = this.get(texts[row] as string);
      if (value !== undefined) yield value;
    }
  }

  *keys(): IterableIterator<string> {
    const texts = this.#texts;
    const values = this.#values;
    for (let row = this.#first; row < values.length; row++) {
      const text = texts[row] as string;
      if (values[row] !== undefined && (values === this.#values || this.has(text))) yield text;
    }
  }

  *[Symbol.iterator](): IterableIterator<[string, V]> {
    for (const text of this.keys()) yield [text, this.get(text) as V];
  }

  /** The row of a key, or -1 if it is absent. */
  #row(text: string): number {
    const texts = this.#texts;
    const values = this.#values;
    if (this.#hashes.length === 0) {
      for (let row = this.#first; row < texts.length; row++)
        if (texts[row] === text && values[row] !== undefined) return row;
      return -1;
    }
    while (this.#firstUnindexed < texts.length) this.#place(this.#firstUnindexed++);
    const index = this.#index;
    const hash = hashText(text);
    const mask = index.length - 1;
    for (let step = 0; step < MAX_STEPS; step++) {
      const word = index[(hash + step) & mask] as number;
      if (word === 0) break;
      if (((word ^ hash) & ~mask) !== 0) continue;
      const row = (word & mask) - 1;
      if (texts[row] === text && values[row] !== undefined) return row;
    }
    return this.#overflow?.get(text) ?? -1;
  }

  #append(text: string, value: V): void {
    if (this.#hashes.length === 0) {
      // Most connections have few subjects, so allocate arrays without spare capacity. A spread would add some.
      this.#texts = this.#texts.concat([text]);
      this.#values = this.#values.concat([value]);
      return;
    }
    const row = this.#texts.length;
    this.#hashes[row] = hashText(text);
    this.#texts[row] = text;
    this.#values[row] = value;
  }

  #place(row: number): void {
    const index = this.#index;
    const hash = this.#hashes[row] as number;
    const mask = index.length - 1;
    for (let step = 0; step < MAX_STEPS; step++) {
      const slot = (hash + step) & mask;
      if (index[slot] !== 0) continue;
      index[slot] = (hash & ~mask) | (row + 1);
      return;
    }
    this.#overflow ??= new LongTextMap();
    this.#overflow.set(this.#texts[row] as string, row);
  }

  /** Doubles the capacity. The rows are rebuilt only if some were deleted. */
  #makeRoom(): void {
    const hashes = this.#hashes;
    if (hashes.length === 0 || hashes.length > this.size) {
      this.#rebuild();
      return;
    }
    this.#hashes = new Int32Array(hashes.length * 2);
    this.#hashes.set(hashes);
    this.#clearIndex();
  }

  #clearIndex(): void {
    this.#index = new Int32Array(this.#hashes.length * SPARSE);
    this.#firstUnindexed = 0;
    this.#overflow = null;
  }

  /** Compacts the live entries into new tables with twice the room they need. */
  #rebuild(): void {
    const [texts, values] = [this.#texts, this.#values];
    let rows = LATER_ROWS;
    while (rows < this.size * 2) rows *= 2;
    this.#texts = [];
    this.#values = [];
    this.#first = 0;
    this.#hashes = this.size < FEW ? NO_HASHES : new Int32Array(rows);
    this.#clearIndex();
    if (this.size === 0) return;
    for (let row = 0; row < values.length; row++) {
      const value = values[row];
      if (value !== undefined) this.#append(texts[row] as string, value);
    }
  }
}
