/** Finds the devices that a command names. `*` in a name stands for any characters. */
import { matchesName } from "../../../core/index.ts";
import { FleetError } from "../errors.ts";
import { someOf } from "../words.ts";

/** The names that each pattern matches. */
export function matchNames(patterns: readonly string[], all: readonly string[]): string[][] {
  const known = new Set(all);
  return patterns.map((pattern) => {
    if (!pattern.includes("*")) return known.has(pattern) ? [pattern] : [];
    return all.filter((name) => matchesName(pattern, name));
  });
}

export const noDevice = (patterns: readonly string[]): FleetError =>
  new FleetError("NO_DEVICE", `no device matches ${someOf(patterns.map((name) => `"${name}"`))}`);
