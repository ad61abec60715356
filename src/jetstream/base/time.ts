/** RFC 3339 times with nanoseconds, which a number of milliseconds cannot hold. */
import { formatSecond, wallTime, type WallTime } from "../../core/index.ts";

/** Whole milliseconds since 1970, and the nanoseconds within that millisecond. */
export interface Timestamp {
  readonly time: WallTime;
  readonly nanos: number;
}

export const ZERO_TIME = "0001-01-01T00:00:00Z";

const RFC_3339 =
  /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:[.,](\d+))?(Z|[+-](?:[01]\d|2[0-3]):[0-5]\d)$/;

/** Null if the text is not an RFC 3339 time. */
export function parseTime(text: string): Timestamp | null {
  const [, second, digits = "", zone] = RFC_3339.exec(text) ?? [];
  // `Date` would read February 30 or 24:00 as a time of a later day.
  if (second === undefined || new Date(`${second}Z`).toJSON() !== `${second}.000Z`) return null;
  const nanos = Number(digits.slice(0, 9).padEnd(9, "0"));
  const time = wallTime(Date.parse(second + zone) + Math.floor(nanos / 1e6));
  return { time, nanos: nanos % 1e6 };
}

/** The time as Go prints it after reading it: same zone, no trailing zeros. Null if invalid. */
export function normalizeTime(text: string): string | null {
  const timestamp = parseTime(text);
  if (timestamp === null) return null;
  const zone = text.endsWith("Z") || text.endsWith("00:00") ? "Z" : text.slice(-6);
  return text.slice(0, 19) + fraction(nanosInSecond(timestamp)) + zone;
}

/** In UTC, without trailing zeros in the fraction. */
export function formatTimestamp(timestamp: Timestamp): string {
  const second = formatSecond(Math.floor(timestamp.time / 1000));
  return `${second}${fraction(nanosInSecond(timestamp))}Z`;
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
