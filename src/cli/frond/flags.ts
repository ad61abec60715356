/** Parsers for flag values. Commander turns their errors into usage errors. */
import { type Command, InvalidArgumentError } from "commander";
import { formatDuration } from "../../core/index.ts";
import { parseDuration } from "./text/durations.ts";
import { errorText } from "./errors.ts";

/** Parses an integer; `1e3` is accepted too. */
export function wholeNumber(value: string): number {
  const number = Number(value);
  if (value.trim() === "" || !Number.isInteger(number)) {
    throw new InvalidArgumentError("expected a whole number");
  }
  return number;
}

/** A whole number from 0 up. */
export function countOf(value: string): number {
  const number = wholeNumber(value);
  if (number < 0) throw new InvalidArgumentError("expected a number from 0 up");
  return number;
}

/** A duration such as 500ms, in milliseconds. */
export function duration(value: string): number {
  try {
    return parseDuration(value);
  } catch (error) {
    throw new InvalidArgumentError(errorText(error));
  }
}

/** Makes the help show each duration's default with its unit, because a flag refuses bare milliseconds. */
export function describeDurationDefaults(command: Command): void {
  for (const option of command.options) {
    const ms: unknown = option.defaultValue;
    if (option.parseArg === duration && typeof ms === "number" && ms > 0)
      option.defaultValueDescription ??= formatDuration(ms);
  }
  command.commands.forEach(describeDurationDefaults);
}

/** A size such as 128, 128B, 1KB, 4KiB, 1M: powers of 1024 throughout, as `nats bench`. */
export function byteSize(value: string): number {
  const match = /^(\d+(?:\.\d+)?)\s*(?:([kmgt])i?)?b?$/i.exec(value.trim());
  if (match === null) throw new InvalidArgumentError("expected a size such as 128, 4KB or 1MB");
  const power = "kmgt".indexOf((match[2] ?? "").toLowerCase() || "-") + 1;
  return Math.round(Number(match[1]) * 1024 ** power);
}

/** A date, or an age in milliseconds. */
export function moment(text: string): Date | number {
  const [, day] = /^(\d{4}-\d\d-\d\d)(?:[T ]\d\d:|$)/i.exec(text) ?? [];
  if (day === undefined && /^[\d.]+[a-z]|^0$/i.test(text)) return duration(text);
  const date = new Date(text === day || /(?:Z|[+-]\d\d:?\d\d)$/i.test(text) ? text : `${text}Z`);
  // `Date` would turn February 30 into a day of March.
  if (day !== undefined && !Number.isNaN(date.getTime()) && new Date(day).toJSON()?.startsWith(day))
    return date;
  throw new InvalidArgumentError(
    "expected an age such as 1d, or a date such as 2027-03-01 or 2027-03-01T08:00+01:00",
  );
}
