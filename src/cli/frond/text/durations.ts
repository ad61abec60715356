/**
 * Parses durations as the `nats` command does ("1h30m", "250ms", "2d"), and formats them rounded.
 */
import { GO_UNITS, parseDuration as parse } from "../../../core/bytes/duration.ts";
import { formatDuration } from "../../../core/index.ts";
import { CliError } from "../errors.ts";

const SECOND = 1000;
const MINUTE = 60 * SECOND;
const DAY = 24 * 60 * MINUTE;
const [WEEK, MONTH, YEAR] = [7 * DAY, 30 * DAY, 365 * DAY];
const UNITS = { ...GO_UNITS, d: DAY, D: DAY, w: WEEK, W: WEEK, M: MONTH, y: YEAR, Y: YEAR };

/** Returns milliseconds. A number without a unit is rejected, unless it is 0. */
export function parseDuration(text: string): number {
  const duration = parse(text.trim(), UNITS);
  if (typeof duration === "number") return duration;
  throw new CliError(
    `invalid duration "${text}", expected a number with a unit such as 500ms or 5s`,
  );
}

/** The rounded form for people: whole microseconds, whole milliseconds, then seconds. */
export function humanDuration(ms: number): string {
  if (ms < 1) return formatDuration(Math.round(ms * 1e3) / 1e3);
  if (ms < SECOND) return formatDuration(Math.round(ms));
  if (ms < MINUTE) return `${(ms / SECOND).toFixed(2)}s`;
  return formatDuration(Math.floor(ms / SECOND) * SECOND);
}
