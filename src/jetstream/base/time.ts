/** RFC 3339 times with nanoseconds, which a number of milliseconds cannot hold. */
import { rfc3339, wallTime, type WallTime } from "../../core/index.ts";

/** Whole milliseconds since 1970, and the nanoseconds within that millisecond. */
export interface Timestamp {
  readonly time: WallTime;
  readonly nanos: number;
}

export const ZERO_TIME = "0001-01-01T00:00:00Z";

const RFC_3339 =
  /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(Z|([+-])(\d\d):(\d\d))$/;

/** Null if the text is not an RFC 3339 time. */
export function parseTime(text: string): Timestamp | null {
  const match = RFC_3339.exec(text);
  if (match === null) return null;
  const part = (index: number): number => Number(match[index] ?? 0);
  const [year, month, day] = [part(1), part(2), part(3)];
  if (month < 1 || month > 12 || day < 1 || day > daysInMonth(year, month)) return null;
  if (part(4) > 23 || part(5) > 59 || part(6) > 59 || part(10) > 23 || part(11) > 59) return null;
  const offset = (match[9] === "-" ? -60 : 60) * (part(10) * 60 + part(11));
  const clock = part(4) * 3600 + part(5) * 60 + part(6);
  const seconds = daysSinceEpoch(year, month, day) * 86_400 + clock - offset;
  const nanos = Number((match[7] ?? "").slice(0, 9).padEnd(9, "0"));
  return { time: wallTime(seconds * 1000 + Math.floor(nanos / 1e6)), nanos: nanos % 1e6 };
}

/** The time as Go prints it after reading it: same zone, no trailing zeros. Null if invalid. */
export function normalizeTime(text: string): string | null {
  const timestamp = parseTime(text);
  if (timestamp === null) return null;
  const zone = text.endsWith("Z") || text.endsWith("00:00") ? "Z" : text.slice(-6);
  return text.slice(0, 19) + fraction(nanosInSecond(timestamp)) + zone;
}

let cachedSecond = Number.NaN;
let cachedText = "";

/** In UTC, without trailing zeros in the fraction. */
export function formatTimestamp(timestamp: Timestamp): string {
  const second = formatSecond(Math.floor(timestamp.time / 1000));
  return `${second}${fraction(nanosInSecond(timestamp))}Z`;
}

/** `2026-11-24T17:33:59`. Consecutive messages mostly share their second. */
export function formatSecond(seconds: number): string {
  if (seconds !== cachedSecond) {
    cachedText = rfc3339(wallTime(seconds * 1000)).slice(0, -1);
    cachedSecond = seconds;
  }
  return cachedText;
}

/** In milliseconds with a fraction, which is exact to about 250 ns. */
export function millisOf({ time, nanos }: Timestamp): number {
  return time + nanos / 1e6;
}

export function nanosInSecond({ time, nanos }: Timestamp): number {
  return (time - Math.floor(time / 1000) * 1000) * 1e6 + nanos;
}

function fraction(nanos: number): string {
  return nanos === 0 ? "" : `.${String(nanos).padStart(9, "0").replace(/0+$/, "")}`;
}

function daysInMonth(year: number, month: number): number {
  if (month !== 2) return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
}

/** Counts years from March, so that a leap day is the last day of its year. */
function daysSinceEpoch(year: number, month: number, day: number): number {
  const years = month <= 2 ? year - 1 : year;
  const dayOfYear = Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1;
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  return years * 365 + leapDays + dayOfYear - 719_468;
}
