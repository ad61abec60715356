/** What a transform makes of subjects, remembered as bytes ready to be written. */
import { type Latin1, latin1, latin1Bytes } from "../../bytes/ascii.ts";
import type { Message } from "../../model/message.ts";
import type { CacheShare } from "../../subject/cache-budget.ts";
import { hashBytes, type HashKey } from "../../subject/hash.ts";
import { MatchCache, type SubjectBytes, type Sized } from "../../subject/match-cache.ts";

/** Two objects and a buffer, besides the text and its bytes. */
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

  /** `rewrite` must always give the same result for the same subject, or none: "" is not remembered. */
  constructor(key: HashKey, share: CacheShare, rewrite: (subject: Latin1) => Latin1) {
    this.#rewrite = rewrite;
    this.#key = key;
    this.#cache = new MatchCache(key, share);
  }

  /** What the message's subject becomes. */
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
