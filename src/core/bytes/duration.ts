/** Parses durations in Go's syntax, such as `1h30m` or `250ms`. */
import type { Millis } from "../contract/contract.ts";

type Units = Readonly<Record<string, Millis>>;

export const GO_UNITS: Units = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** Returns the duration in milliseconds, or Go's error text. */
export function parseDuration(
  text: string,
  units: Units = GO_UNITS,
): Millis | { readonly fault: string } {
  const quoted = JSON.stringify(text);
  const invalid = { fault: `time: invalid duration ${quoted}` };
  const sign = text.startsWith("-") ? -1 : 1;
  let rest = text.replace(/^[+-]/, "");
  if (rest === "0") return 0;
  if (rest === "") return invalid;
  let total = 0;
  while (rest !== "") {
    const number = /^[0-9]*(\.[0-9]*)?/.exec(rest)?.[0] ?? "";
    if (!/[0-9]/.test(number)) return invalid;
    rest = rest.slice(number.length);
    const unit = /^[^.0-9]*/.exec(rest)?.[0] ?? "";
    if (unit === "") return { fault: `time: missing unit in duration ${quoted}` };
    const scale = Object.hasOwn(units, unit) ? units[unit] : undefined;
    if (scale === undefined) {
      return { fault: `time: unknown unit ${JSON.stringify(unit)} in duration ${quoted}` };
    }
    total += Number(number) * scale;
    rest = rest.slice(unit.length);
  }
  // The largest duration is 2^63 - 1 nanoseconds.
  return total > 9_223_372_036_854 ? invalid : sign * total;
}
