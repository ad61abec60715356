/**
 * A `Map` for untrusted string keys. It avoids two ways of making V8's `Map` slow:
 *
 * - V8 hashes a very long string by its length alone, so all strings of one length collide. This
 *   map looks up long keys piece by piece.
 * - V8 leaves a deleted entry in its bucket until the table is rebuilt. Adding and deleting one key
 *   beside 60,000 others builds a chain of that length. This map keeps a tombstone instead, and
 *   reuses it when the key returns.
 */

/** The longest text whose characters V8 hashes (`String::kMaxHashCalcLength`). */
export const MAX_HASHED = 16_383;
const PIECE = 16_000;
/** Below this size, V8 rebuilds the table often enough and keys are deleted directly. */
const FEW = 64;
/** Tombstone bytes allowed per live entry. A tombstone counts as its key plus `ENTRY_BYTES`. */
const SPARE_BYTES = 8;
const ENTRY_BYTES = 64;

export class LongTextMap<V> {
  size = 0;
  /** Keyed by the string itself, or by the ID of a long string. */
  readonly #values = new Map<string | number, V | undefined>();
  /** The keys of the tombstones. */
  #emptied: string[] | null = null;
  #emptiedBytes = 0;
  /** IDs for the prefixes of long keys, by the ID of the previous prefix and the next piece. */
  #prefixes: Map<string, { readonly id: number; uses: number }> | null = null;
  #lastId = 0;

  get(text: string): V | undefined {
    return this.#values.get(this.#key(text, 0));
  }

  set(text: string, value: V): void {
    const isNew = this.get(text) === undefined;
    if (isNew) this.size++;
    this.#values.set(this.#key(text, isNew ? 1 : 0), value);
  }

  delete(text: string): void {
    const key = this.#key(text, 0);
    if (this.#values.get(key) === undefined) return;
    if (--this.size < FEW || key !== text) {
      this.#values.delete(key);
      this.#key(text, -1);
    } else {
      this.#values.set(key, undefined);
      (this.#emptied ??= []).push(text);
      this.#emptiedBytes += ENTRY_BYTES + text.length;
    }
    if (this.#emptiedBytes > this.size * SPARE_BYTES) this.#sweep();
  }

  clear(): void {
    this.#values.clear();
    this.#prefixes = this.#emptied = null;
    this.size = this.#emptiedBytes = 0;
  }

  /** Yields the values in no particular order. */
  *values(): IterableIterator<V> {
    for (const value of this.#values.values()) if (value !== undefined) yield value;
  }

  #sweep(): void {
    for (const text of this.#emptied ?? [])
      if (this.#values.get(text) === undefined) this.#values.delete(text);
    this.#emptied = null;
    this.#emptiedBytes = 0;
  }

  /**
   * The internal key for `text`. `uses` is added to the reference count of each of its prefixes.
   */
  #key(text: string, uses: number): string | number {
    if (text.length <= MAX_HASHED) return text;
    this.#prefixes ??= new Map();
    const prefixes = this.#prefixes;
    let id = 0;
    for (let at = 0; at < text.length; at += PIECE) {
      const piece = `${id} ${text.slice(at, at + PIECE)}`;
      const prefix = prefixes.get(piece) ?? { id: ++this.#lastId, uses: 0 };
      prefix.uses += uses;
      if (prefix.uses > 0) prefixes.set(piece, prefix);
      else prefixes.delete(piece);
      ({ id } = prefix);
    }
    return id;
  }
}
