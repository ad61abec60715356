/** Formats times and durations for monitoring. All inputs are milliseconds. */
import { type BaseEngine, formatDuration, rfc3339, type Millis } from "../core/index.ts";

const SECOND = 1000;

/** Formats a monotonic time as a date, using the system clock's current setting. */
export function dated(state: { readonly engine: BaseEngine }, at: Millis): string {
  return rfc3339(state.engine.world.date(at));
}

/** Whole seconds in the largest units needed: `12s`, `3m0s`, `1d0h0m1s`, `1y2d3h4m5s`. */
export function uptime(duration: Millis): string {
  const seconds = Math.max(0, Math.floor(duration / SECOND));
  const minutes = Math.floor(seconds / 60);
  const hours = Math.floor(minutes / 60);
  const days = Math.floor(hours / 24);
  const years = Math.floor(days / 365);
  let text = `${seconds % 60}s`;
  if (minutes > 0) text = `${minutes % 60}m${text}`;
  if (hours > 0) text = `${hours % 24}h${text}`;
  if (days > 0) text = `${days % 365}d${text}`;
  return years > 0 ? `${years}y${text}` : text;
}

/** A round-trip time as a Go duration; below a millisecond in whole microseconds. */
export function roundTrip(duration: Millis): string {
  const isFine = duration >= 0.001 && duration < 1;
  return formatDuration(isFine ? Math.floor(duration * 1000) / 1000 : Math.max(0, duration));
}

export function nanoseconds(duration: Millis): number {
  return Math.round(duration * 1e6);
}

export function seconds(duration: Millis): number {
  return duration / SECOND;
}
