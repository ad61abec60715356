/**
 * A `Map` for texts that peers choose. V8's own can be made slow in two ways:
 *
 * - It hashes a long text by its length alone, so that all of one length collide. Here such a text is looked up piece by piece.
 * - A deleted entry stays in its bucket until the whole table is rebuilt. One text that comes and goes beside 60,000 others
 *   leaves as many of them, and each look-up walks past all. Here an entry is emptied first, and used again if its text returns.
 */

/** The longest text whose characters V8 hashes (`String::kMaxHashCalcLength`). */
export const MAX_HASHED = 16_383;
const PIECE = 16_000;
/** Smaller tables are rebuilt often enough. */
const FEW = 64;
/** Empty entries may take so many bytes for each full one; each counts its text and `ENTRY_BYTES`. */
const SPARE_BYTES = 8;
const ENTRY_BYTES = 64;

export class LongTextMap<V> {
  size = 0;
  /** By the text, or by the number of a long one. */
  readonly #values = new Map<string | number, V | undefined>();
  /** Texts whose entries were emptied, and what they weigh. */
  #emptied: string[] | null = null;
  #emptiedBytes = 0;
  /** Numbers for the beginnings of long texts, by their last piece and the number of what stands before it. */
  #beginnings: Map<string, { readonly id: number; uses: number }> | null = null;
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
    this.#beginnings = this.#emptied = null;
    this.size = this.#emptiedBytes = 0;
  }

  /** In no certain order. */
  *values(): IterableIterator<V> {
    for (const value of this.#values.values()) if (value !== undefined) yield value;
  }

  #sweep(): void {
    for (const text of this.#emptied ?? [])
      if (this.#values.get(text) === undefined) this.#values.delete(text);
    this.#emptied = null;
    this.#emptiedBytes = 0;
  }

  /** `uses`: how many texts more begin in this way from now on. */
  #key(text: string, uses: number): string | number {
    if (text.length <= MAX_HASHED) return text;
    this.#beginnings ??= new Map();
    const beginnings = this.#beginnings;
    let id = 0;
    for (let at = 0; at < text.length; at += PIECE) {
      const piece = `${id} ${text.slice(at, at + PIECE)}`;
      const beginning = beginnings.get(piece) ?? { id: ++this.#lastId, uses: 0 };
      beginning.uses += uses;
      if (beginning.uses > 0) beginnings.set(piece, beginning);
      else beginnings.delete(piece);
      ({ id } = beginning);
    }
    return id;
  }
}
