/** HOT PATH. A short list of values by subject prefix, for the caches of subjects that occur once. */
import { copyOf } from "../bytes/ascii.ts";
import type { SubjectBytes } from "./match-cache.ts";

const MAX_ENTRIES = 8;

export type PrefixEntries<V> = readonly { readonly prefix: Uint8Array; readonly value: V }[];
type Subject = Pick<SubjectBytes, "bytes" | "subjectStart">;

/** The value for the first `length` bytes of the subject. */
export function findPrefix<V>(
  entries: PrefixEntries<V>,
  subject: Subject,
  length: number,
): V | null {
  const { bytes, subjectStart } = subject;
  for (const { prefix, value } of entries) {
    if (prefix.length !== length) continue;
    let at = length - 1;
    while (at >= 0 && prefix[at] === bytes[subjectStart + at]) at--;
    if (at < 0) return value;
  }
  return null;
}

/** Adds a value for the first `length` bytes of the subject. A full list evicts its oldest entry. */
export function withPrefix<V>(
  entries: PrefixEntries<V> | null,
  { bytes, subjectStart }: Subject,
  length: number,
  value: V,
): PrefixEntries<V> {
  const prefix = copyOf(bytes, subjectStart, subjectStart + length);
  return [{ prefix, value }, ...(entries ?? []).slice(0, MAX_ENTRIES - 1)];
}
