/** A Bloom filter that tells the match caches whether a subject has been published before. */
const SEEN_WORDS = 1 << 17;
const MAX_SEEN = SEEN_WORDS * 2;

/**
 * One 512 KB filter serves all caches of a server. Each hash sets four bits of one word, and the
 * filter resets after `MAX_SEEN` hashes. About one lookup in a thousand is a false positive, which
 * only costs a cache record.
 */
export class SeenOnce {
  #seen: Uint32Array | null = null;
  #seenCount = 0;
  #salts = 0;

  newSalt(): number {
    return Math.imul(++this.#salts, 0x9e3779b1);
  }

  testAndAdd(hash: number): boolean {
    const seen = (this.#seen ??= new Uint32Array(SEEN_WORDS));
    const at = Math.imul(hash ^ (hash >>> 15), 0x9e3779b1) >>> 15;
    const bits = Math.imul(hash ^ (hash >>> 13), 0x85ebca6b);
    const mark =
      (1 << (bits >>> 27)) | (1 << (bits >>> 22)) | (1 << (bits >>> 17)) | (1 << (bits >>> 12));
    const marks = seen[at] as number;
    if ((marks & mark) === mark) return true;
    seen[at] = marks | mark;
    if (++this.#seenCount > MAX_SEEN) {
      seen.fill(0);
      this.#seenCount = 0;
    }
    return false;
  }
}
