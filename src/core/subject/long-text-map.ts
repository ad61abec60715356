/**
 * A `Map` for texts whose length is up to a peer. V8 hashes a long text by its length alone, so that all of one length
 * collide. Here such a text is looked up piece by piece.
 */

/** The longest text whose characters V8 hashes (`String::kMaxHashCalcLength`). */
export const HASHED_MOST = 16_383;
const PIECE = 16_000;

export class LongTextMap<V> {
  /** By the text, or by the number of a long one. */
  readonly #values = new Map<string | number, V>();
  /** Numbers for the beginnings of long texts, by their last piece and the number of what stands before it. */
  #beginnings: Map<string, { readonly id: number; uses: number }> | null = null;
  #lastId = 0;

  get size(): number {
    return this.#values.size;
  }

  get(text: string): V | undefined {
    return this.#values.get(this.#key(text, 0));
  }

  set(text: string, value: V): void {
    const isNew = text.length > HASHED_MOST && this.get(text) === undefined;
    this.#values.set(this.#key(text, isNew ? 1 : 0), value);
  }

  delete(text: string): void {
    if (this.#values.delete(this.#key(text, 0))) this.#key(text, -1);
  }

  clear(): void {
    this.#values.clear();
    this.#beginnings = null;
  }

  values(): IterableIterator<V> {
    return this.#values.values();
  }

  /** `uses`: how many texts more begin in this way from now on. */
  #key(text: string, uses: number): string | number {
    if (text.length <= HASHED_MOST) return text;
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
