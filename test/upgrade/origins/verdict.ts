/** Judges what a follower has copied, alone and against the previous release. */
import type { Outcome } from "./copy.ts";

/** In seconds. */
const MAX_EXTRA_DELAY = 15;
/** A fault may catch a message in one run and its neighbour in the other. */
const NEIGHBOURS = 3;

export type Defect = "loses" | "repeats" | "stops" | "resumes later";

/** The messages that the target lacks, although it has a later one. */
function lostOf({ due, stored }: Outcome): number {
  const newest = Math.max(0, ...stored);
  return due.filter((number) => number < newest && !stored.includes(number)).length;
}

export function defectsOf(outcome: Outcome): Defect[] {
  const { due, stored } = outcome;
  const newest = Math.max(0, ...stored);
  const defects: Defect[] = [];
  if (lostOf(outcome) > 0) defects.push("loses");
  if (stored.some((number, i) => number <= (stored[i - 1] ?? 0))) defects.push("repeats");
  if (outcome.hasDiverged !== true && due.some((number) => number > newest)) defects.push("stops");
  return defects;
}

/** The defects of `after` that `before` does not have, or has to a much smaller degree. */
export function regressionsOf(before: Outcome, after: Outcome): Defect[] {
  const known = new Set(defectsOf(before));
  if (lostOf(after) > 2 * lostOf(before) + NEIGHBOURS) known.delete("loses");
  if (after.mustBeExact === true)
    for (const defect of ["loses", "repeats"] as const) known.delete(defect);
  if (after.error.includes("has diverged")) known.delete("stops");
  if (before.hadStarted && !after.hadStarted) known.delete("stops");
  const defects = defectsOf(after).filter((defect) => !known.has(defect));
  return extraDelay(before, after) > MAX_EXTRA_DELAY ? [...defects, "resumes later"] : defects;
}

/** Each message is compared with those of its time, so that one long fault hides no delay after another. */
function extraDelay(before: Outcome, after: Outcome): number {
  let longest = 0;
  for (const [number, delay] of after.delays) {
    const near = before.due.filter((other) => Math.abs(other - number) <= NEIGHBOURS);
    // A message that never arrived is later than any that did.
    const delays = near.map((other) => before.delays.get(other) ?? Infinity);
    if (near.length > 0) longest = Math.max(longest, delay - Math.max(...delays));
  }
  return longest;
}

export function describe(outcome: Outcome): string {
  const { due, stored, delays, error } = outcome;
  const missing = due.filter((number) => !stored.includes(number));
  const parts = [
    defectsOf(outcome).join(" and ") || "complete",
    `${due.length - missing.length} of ${due.length}`,
    missing.length > 0 ? `missing from ${missing[0]} to ${missing.at(-1)}` : "",
    `longest delay ${Math.round(Math.max(0, ...delays.values()))} s`,
    error,
  ];
  return parts.filter((part) => part !== "").join(", ");
}
