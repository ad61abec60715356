/**
 * Values by text, in the order in which they came: a `Map` for subjects.
 *
 * Members of a cluster tell each other of a hundred thousand at once, which takes half the time here. And V8 keeps a copy
 * of each text that a `Map` is asked for in vain, such as a subject that is published once, until its next full collection
 * (Node 26: 0.9 us each, and a table of 12 MB for a million).
 */
import { hashText } from "../bytes/ascii.ts";
import { LongTextMap } from "./long-text-map.ts";

/** So few are looked at one by one, without an index. */
const FEW = 16;
const LATER_ROWS = 64;
/** Slots of the index for each row; with the rows a power of two. */
const SPARSE = 2;
/** Honest texts practically never need so many steps; those that are made to collide go to a `Map`. */
const MAX_STEPS = 64;

const NO_HASHES = new Int32Array(0);

export class TextMap<V> implements Iterable<[string, V]> {
  size = 0;
  #texts: string[] = [];
  /** Undefined where the value has gone. */
  #values: (V | undefined)[] = [];
  /** Rows before this one are gone. */
  #first = 0;
  /** The hashes of the rows' texts; none as long as there are few. */
  #hashes = NO_HASHES;
  /** By the lower bits of a hash: the upper ones, and below them its row and one more. 0: nothing ever stood there. */
  #index = NO_HASHES;
  /** Rows from this one on are not in the index yet: what nobody asks for needs no place there. */
  #unseen = 0;
  /** The rows of texts that found no slot in reach. */
  #crowded: LongTextMap<number> | null = null;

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

  /** `set` for a text that is known not to be there. */
  add(text: string, value: V): void {
    const rows = this.#texts.length;
    if (rows === Math.max(FEW, this.#hashes.length)) this.#makeRoom();
    this.#append(text, value);
    this.size++;
  }

  /** False: it was not there. */
  delete(text: string): boolean {
    const row = this.#row(text);
    if (row < 0) return false;
    const values = this.#values;
    this.#crowded?.delete(text);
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

  /** Whoever comes meanwhile may be left out, and nobody who has gone comes up. */
  *values(): IterableIterator<V> {
    const texts = this.#texts;
    const values = this.#values;
    for (let row = this.#first; row < values.length; row++) {
      let value = values[row];
      // The rows may have been outgrown since.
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

  /** The row of a text that is there, or -1. */
  #row(text: string): number {
    const texts = this.#texts;
    const values = this.#values;
    if (this.#hashes.length === 0) {
      for (let row = this.#first; row < texts.length; row++)
        if (texts[row] === text && values[row] !== undefined) return row;
      return -1;
    }
    while (this.#unseen < texts.length) this.#place(this.#unseen++);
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
    return this.#crowded?.get(text) ?? -1;
  }

  #append(text: string, value: V): void {
    if (this.#hashes.length === 0) {
      // Most connections have a few: there is no room to spare for them.
      this.#texts = [...this.#texts, text];
      this.#values = [...this.#values, value];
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
    this.#crowded ??= new LongTextMap();
    this.#crowded.set(this.#texts[row] as string, row);
  }

  /** For as many rows again; without a new table for the rows where nobody has gone. */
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
    this.#unseen = 0;
    this.#crowded = null;
  }

  /** New tables for what is there, and for as much again. */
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
    // Most of a large table may be gone.
    for (let row = 0; row < values.length; row++) {
      const value = values[row];
      if (value !== undefined) this.#append(texts[row] as string, value);
    }
  }
}
