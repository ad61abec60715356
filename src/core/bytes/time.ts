/** Formats times and durations as NATS does. */
import type { Millis, WallTime } from "../contract/contract.ts";

/** The range of a `Date`. A JWT can name a time beyond it. */
const MAX_SECOND = 8.64e12;
const DAY_SECONDS = 86_400;

/** Marks a number of milliseconds since 1970 as a `WallTime`. */
export function wallTime(milliseconds: number): WallTime {
  return milliseconds as WallTime;
}

/** `2026-11-24T17:33:59.118849743Z`: UTC, the fraction without its trailing zeros. */
export function rfc3339(at: WallTime): string {
  const second = Math.floor(at / 1000);
  const text = formatSecond(second);
  // A double resolves current times to about 200 ns, so only microseconds are printed.
  let fraction = Math.min(999_999, Math.round((at - second * 1000) * 1000));
  if (fraction === 0) return `${text}Z`;
  let width = 6;
  for (; fraction % 10 === 0; width--) fraction /= 10;
  return `${text}.${String(fraction).padStart(width, "0")}Z`;
}

/** What was formatted last. Most calls are for the same second, and most others for the same day. */
const last = { second: Number.NaN, text: "", day: Number.NaN, date: "" };

/** `2026-11-24T17:33:59`, for whole seconds since 1970. */
export function formatSecond(second: number): string {
  if (second === last.second) return last.text;
  const clamped = Math.max(-MAX_SECOND, Math.min(second || 0, MAX_SECOND));
  const day = Math.floor(clamped / DAY_SECONDS);
  if (day !== last.day) {
    // oxlint-disable-next-line no-restricted-globals -- With an argument, it reads no clock.
    const midnight = new Date(day * DAY_SECONDS * 1000).toISOString();
    [last.day, last.date] = [day, midnight.replace(/^\+0?/, "").slice(0, -"00:00:00.000Z".length)];
  }
  const time = clamped - day * DAY_SECONDS;
  last.second = second;
  last.text = `${last.date}${twoDigits(time / 3600)}:${twoDigits((time / 60) % 60)}:${twoDigits(time % 60)}`;
  return last.text;
}

const twoDigits = (value: number): string => `${value < 10 ? "0" : ""}${Math.floor(value)}`;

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
