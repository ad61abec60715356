/** Caches the results of a subject transform, as bytes that are ready to write. */
import { type Latin1, latin1, latin1Bytes } from "../../bytes/ascii.ts";
import type { Message } from "../../model/message.ts";
import type { CacheShare } from "../../subject/cache-budget.ts";
import { hashBytes, type HashKey } from "../../subject/hash.ts";
import { MatchCache, type SubjectBytes, type Sized } from "../../subject/match-cache.ts";

/** The estimated size of an entry's two objects and buffer, without the subject itself. */
const REWRITTEN_BYTES = 200;

export class RewrittenSubject implements SubjectBytes, Sized {
  readonly text: Latin1;
  readonly bytes: Uint8Array;
  readonly subjectStart = 0;
  readonly subjectEnd: number;
  readonly hash: number;

  constructor(text: Latin1, key: HashKey) {
    this.text = text;
    this.bytes = latin1Bytes(text);
    this.subjectEnd = this.bytes.length;
    this.hash = hashBytes(key, this.bytes, 0, this.subjectEnd);
  }

  sizeIn(): number {
    return REWRITTEN_BYTES + 2 * this.bytes.length;
  }
}

export class RewriteCache {
  readonly #rewrite: (subject: Latin1) => Latin1;
  readonly #key: HashKey;
  readonly #cache: MatchCache<RewrittenSubject>;

  /** `rewrite` must be deterministic. It may return "" for no result, which is not cached. */
  constructor(key: HashKey, share: CacheShare, rewrite: (subject: Latin1) => Latin1) {
    this.#rewrite = rewrite;
    this.#key = key;
    this.#cache = new MatchCache(key, share);
  }

  /** Returns the transformed subject of the message. */
  of(m: Message): RewrittenSubject {
    const known = this.#cache.get(m);
    if (known !== null) return known;
    const subject = this.#rewrite(latin1(m.bytes, m.subjectStart, m.subjectEnd));
    const made = new RewrittenSubject(subject, this.#key);
    if (subject !== "") this.#cache.set(m, made);
    return made;
  }

  clear(): void {
    this.#cache.clear();
  }
}
