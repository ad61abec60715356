/** Formats times and durations as NATS does, without using the platform's `Date`. */
import type { Millis, WallTime } from "../contract/contract.ts";

const SECONDS_A_DAY = 86_400;

/** Marks a number of milliseconds since 1970 as a `WallTime`. */
export function wallTime(milliseconds: number): WallTime {
  return milliseconds as WallTime;
}

/** The last second that was formatted. Most calls are for the same one. */
const last = { second: Number.NaN, text: "" };

/** `2026-11-24T17:33:59.118849743Z`: UTC, the fraction without its trailing zeros. */
export function rfc3339(at: WallTime): string {
  const second = Math.floor(at / 1000);
  if (second !== last.second) [last.second, last.text] = [second, wholeSecond(second)];
  // A double resolves current times to about 200 ns, so only microseconds are printed.
  let fraction = Math.min(999_999, Math.round((at - second * 1000) * 1000));
  if (fraction === 0) return `${last.text}Z`;
  let width = 6;
  for (; fraction % 10 === 0; width--) fraction /= 10;
  return `${last.text}.${digits(fraction, width)}Z`;
}

function wholeSecond(second: number): string {
  const days = Math.floor(second / SECONDS_A_DAY);
  const rest = second - days * SECONDS_A_DAY;
  const { year, month, day } = civil(days);
  const date = `${digits(year, 4)}-${digits(month, 2)}-${digits(day, 2)}`;
  const time = [Math.floor(rest / 3600), Math.floor(rest / 60) % 60, rest % 60];
  return `${date}T${time.map((part) => digits(part, 2)).join(":")}`;
}

function digits(n: number, width: number): string {
  return String(n).padStart(width, "0");
}

/** The Gregorian date of a day counted from 1970-01-01, with years taken to begin in March. */
function civil(days: number): { year: number; month: number; day: number } {
  const shifted = days + 719_468;
  const era = Math.floor(shifted / 146_097);
  const dayOfEra = shifted - era * 146_097;
  const leaps =
    Math.floor(dayOfEra / 1460) - Math.floor(dayOfEra / 36_524) + Math.floor(dayOfEra / 146_096);
  const yearOfEra = Math.floor((dayOfEra - leaps) / 365);
  const dayOfYear =
    dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const marchMonth = Math.floor((5 * dayOfYear + 2) / 153);
  const day = dayOfYear - Math.floor((153 * marchMonth + 2) / 5) + 1;
  const month = marchMonth < 10 ? marchMonth + 3 : marchMonth - 9;
  return { year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0), month, day };
}

/** A duration to the nanosecond, as Go prints it: `1h30m0s`, `250ms`, `918.16µs`, `0s`. */
export function formatDuration(duration: Millis): string {
  const nanos = Math.round(Math.abs(duration) * 1e6);
  const sign = duration < 0 ? "-" : "";
  if (nanos === 0) return "0s";
  if (nanos < 1e3) return `${sign}${nanos}ns`;
  if (nanos < 1e6) return `${sign}${nanos / 1e3}µs`;
  if (nanos < 1e9) return `${sign}${nanos / 1e6}ms`;
  const minutes = Math.floor(nanos / 6e10);
  const seconds = `${(nanos % 6e10) / 1e9}s`;
  if (minutes === 0) return sign + seconds;
  const hours = Math.floor(minutes / 60);
  return `${sign}${hours > 0 ? `${hours}h` : ""}${minutes % 60}m${seconds}`;
}
