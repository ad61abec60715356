/** Finds the patterns of a list that other patterns cover, without comparing every pair. */
import type { Latin1 } from "../bytes/ascii.ts";
import { hasWildcard, isSubset } from "./subject.ts";
import { Sublist } from "./sublist.ts";

/** The distinct subjects that no other one covers, in their order. All must be valid. */
export function withoutSubsets(subjects: readonly Latin1[]): Latin1[] {
  const distinct = [...new Set(subjects)];
  if (distinct.length < 2) return distinct;
  const wide = new Sublist<Latin1>();
  for (const subject of distinct) if (hasWildcard(subject)) wide.insert(subject, subject);
  return distinct.filter(
    (one) => !wide.match(one, []).some((other) => other !== one && isSubset(one, other)),
  );
}
