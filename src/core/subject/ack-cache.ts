/**
 * HOT PATH (`bench`: JetStream pull and ack). A cache for the subjects of JetStream
 * acknowledgements. Each of them occurs once, so a cache by subject never hits. This one ignores
 * the five numbers at the end and keeps one value for each of the last few consumers.
 */
import { type Latin1 } from "../bytes/ascii.ts";
import { ACK_NUMBERS, isAckSubject } from "./jetstream-subjects.ts";
import type { SubjectBytes } from "./match-cache.ts";
import type { Sublist } from "./sublist.ts";
import { findPrefix, type PrefixEntries, withPrefix } from "./prefix-entries.ts";

/** Longer prefixes are not kept. */
const MAX_PREFIX_LENGTH = 1024;
const DOT = 46;
const ZERO = 48;

/** The owner calls `clear` whenever its sublist changes. */
export class AckCache<V> {
  #entries: PrefixEntries<V> | null = null;

  get(subject: SubjectBytes): V | null {
    return this.#entries && findPrefix(this.#entries, subject, prefixLength(subject));
  }

  /** Keeps what `sublist` gave for the subject, unless other numbers could give something else. */
  offer<T>(subject: SubjectBytes, text: Latin1, sublist: Sublist<T>, value: V): void {
    const length = prefixLength(subject);
    if (length <= 0 || length > MAX_PREFIX_LENGTH || !sublist.ignoresAckNumbers(text)) return;
    this.#entries = withPrefix(this.#entries, subject, length, value);
  }

  clear(): void {
    this.#entries = null;
  }
}

/** -1 unless the subject is an acknowledgement that ends in five numbers. */
function prefixLength({ bytes, subjectStart, subjectEnd }: SubjectBytes): number {
  if (!isAckSubject(bytes, subjectStart, subjectEnd)) return -1;
  let at = subjectEnd - 1;
  for (let numbers = 0; numbers < ACK_NUMBERS; numbers++, at--) {
    const last = at;
    // Skips digits: as an unsigned number, every other byte gives more than 9. `$JS.ACK.` ends the loop.
    while (((bytes[at] as number) - ZERO) >>> 0 <= 9) at--;
    if (at === last || bytes[at] !== DOT) return -1;
  }
  return at + 2 - subjectStart;
}
