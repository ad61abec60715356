/**
 * HOT PATH (`bench`: JetStream publish and KV rows). A cache for reply subjects. Clients end each
 * one with a new token, so a cache by subject never hits. This one ignores the last token and keeps
 * one value for each of a few inboxes.
 */
import { latin1 } from "../bytes/ascii.ts";
import type { SubjectBytes } from "./match-cache.ts";
import type { Sublist } from "./sublist.ts";
import { findPrefix, type PrefixEntries, withPrefix } from "./prefix-entries.ts";

/** Longer subjects are not kept. */
const MAX_SUBJECT_LENGTH = 256;
/** Admission scans the sublist, so it is tried only once per this many misses. */
const MISSES_PER_ADMISSION = 128;
/** The scan of a larger sublist would cost more than the cache saves. */
const MAX_SUBSCRIPTIONS = 2048;
const DOT = 46;

type Subject = Omit<SubjectBytes, "hash">;

/** The owner calls `clear` whenever its sublist changes. */
export class InboxCache<V> {
  #entries: PrefixEntries<V> | null = null;
  #misses = 0;

  get(subject: Subject): V | null {
    return this.#entries && findPrefix(this.#entries, subject, prefixLength(subject));
  }

  /** May keep what `sublist` gave for the subject, if every other last token gives the same. */
  offer<T>(subject: Subject, sublist: Sublist<T>, value: V): void {
    if (++this.#misses < MISSES_PER_ADMISSION) return;
    this.#misses = 0;
    const { bytes, subjectStart, subjectEnd } = subject;
    if (subjectEnd - subjectStart > MAX_SUBJECT_LENGTH || sublist.count > MAX_SUBSCRIPTIONS) return;
    const end = subjectStart + prefixLength(subject);
    if (end <= subjectStart || !sublist.ignoresTokenAfter(latin1(bytes, subjectStart, end))) return;
    this.#entries = withPrefix(this.#entries, subject, end - subjectStart, value);
  }

  clear(): void {
    this.#entries = null;
  }
}

/** 0 if the subject has only one token, or if its last token is empty. */
function prefixLength({ bytes, subjectStart, subjectEnd }: Subject): number {
  let at = subjectEnd;
  while (at > subjectStart && bytes[at - 1] !== DOT) at--;
  return at === subjectEnd ? 0 : at - subjectStart;
}
