/**
 * Evaluates the daily time windows of user claims. A window that ends before its start spans
 * midnight.
 */
import type { Millis } from "../../core/index.ts";

export interface TimeWindow {
  /** `HH:MM:SS`. */
  readonly start: string;
  readonly end: string;
}

const DAY: Millis = 86_400_000;

/** Like Go, this accepts an hour of one digit and a fraction of a second, which is ignored. */
const TIME = /^([01]?\d|2[0-3]):([0-5]\d):([0-5]\d)(?:[.,]\d+)?$/;

/** Whether the runtime knows the zone. */
export function isZone(name: string): boolean {
  return clockOf(name) !== null;
}

/** The time since midnight, or null if the text is malformed. */
export function parseTimeOfDay(text: string): Millis | null {
  const match = TIME.exec(text);
  return match && millis(Number(match[1]), Number(match[2]), Number(match[3]));
}

/**
 * Returns null outside all windows, and otherwise when access ends (`ends: null` for no windows).
 * A scope's template is not validated with its account, so an unknown zone or a malformed time can
 * arrive here. Either allows no access, as in nats-server.
 */
export function windowAt(
  windows: readonly TimeWindow[],
  zone: string,
  now: Millis,
): { readonly ends: Millis | null } | null {
  if (windows.length === 0) return { ends: null };
  const format = clockOf(zone);
  if (format === null) return null;
  const clock = timeOfDay(format, now);
  let left = -1;
  for (const window of windows) {
    const [start, end] = [parseTimeOfDay(window.start), parseTimeOfDay(window.end)];
    if (start === null || end === null) return null;
    left = Math.max(left, remaining(start, end, clock));
  }
  return left < 0 ? null : { ends: now + left };
}

/** The time left in a window at the time of day `clock`, or -1 outside the window. */
function remaining(start: Millis, end: Millis, clock: Millis): Millis {
  if (start < clock && clock < end) return end - clock;
  if (start <= end) return -1;
  if (clock < end) return end - clock;
  return start < clock ? end + DAY - clock : -1;
}

function millis(hours: number, minutes: number, seconds: number): Millis {
  return ((hours * 60 + minutes) * 60 + seconds) * 1000;
}

/** Returns null for an unknown zone. `Local`, which `nsc` writes, and "" are the server's own zone. */
function clockOf(zone: string): Intl.DateTimeFormat | null {
  try {
    return new Intl.DateTimeFormat("en-US", {
      ...(zone === "" || zone === "Local" ? {} : { timeZone: zone }),
      hourCycle: "h23",
      hour: "2-digit",
      minute: "2-digit",
      second: "2-digit",
    });
  } catch {
    return null;
  }
}

function timeOfDay(format: Intl.DateTimeFormat, now: Millis): Millis {
  const parts = format.formatToParts(now);
  const part = (type: string): number =>
    Number(parts.find((each) => each.type === type)?.value ?? 0);
  return millis(part("hour"), part("minute"), part("second")) + (now % 1000);
}
