/**
 * Evaluates the daily time windows of user claims. A window that ends before its start spans
 * midnight.
 */
import type { Millis } from "../../core/index.ts";

export interface TimeWindow {
  /** `HH:MM:SS`. A scope may also use the spellings of `scopeTimeOfDay`. */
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
 * A scope's template is not validated with its account, and JWT libraries sign any text there. This
 * also reads `9`, `9:5`, `9.5`, `09:00:00:000`, `23:59:60` and `24:00`, with spaces around each number.
 */
function scopeTimeOfDay(text: string): Millis | null {
  const parts = text.split(":").map((part) => part.trim());
  const [hours = "", minutes = "", seconds = "", fraction = "", more] = parts;
  const isNumeric = [hours, minutes, seconds, fraction].every((part) =>
    /^(\d+(\.\d*)?)?$/.test(part),
  );
  // `9.30` may mean 9:30 or 9:18.
  const isAmbiguous = /\.(?!00)[0-5]\d$/.test(hours);
  if (!isNumeric || isAmbiguous || hours === "" || more !== undefined) return null;
  const time = millis(Number(hours), Number(minutes), Number(seconds));
  const isInRange = Number(minutes) < 60 && (Number(seconds) < 60 || time === DAY) && time <= DAY;
  return isInRange ? time : null;
}

/**
 * Returns null outside all windows, and otherwise when access ends (`ends: null` for no windows).
 * A scope can bring an unknown zone, or text that is no time. Either allows no access.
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
    const start = parseTimeOfDay(window.start) ?? scopeTimeOfDay(window.start);
    const end = parseTimeOfDay(window.end) ?? scopeTimeOfDay(window.end);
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
