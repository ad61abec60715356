/** The values of `Nats-Schedule` (ADR-51). Times are milliseconds since 1970. */
import { getHeader, parseDuration } from "../../../core/index.ts";
import { type ApiError, apiError } from "../../base/errors.ts";
import { parseTime } from "../../base/time.ts";
import { findZone, nextMatch, parseCron, type Zone } from "./cron.ts";

export interface Schedule {
  readonly repeats: boolean;
  /** It counts elapsed time, so a jump of the date does not affect it. */
  readonly isInterval?: true;
  /** The next due time after the one before, or after the schedule was stored; null for none. */
  after(previous: number): number | null;
  /** The first due time of a schedule that was stored at `storedAt` and has fired until then. */
  firstAfter(storedAt: number, firedUntil: number): number | null;
}

const SHORTHANDS = new Map([
  ["@yearly", "0 0 0 1 1 *"],
  ["@annually", "0 0 0 1 1 *"],
  ["@monthly", "0 0 0 1 * *"],
  ["@weekly", "0 0 0 * * 0"],
  ["@daily", "0 0 0 * * *"],
  ["@midnight", "0 0 0 * * *"],
  ["@hourly", "0 0 * * * *"],
]);

/** Reads the schedule and its time zone from a header block. */
export function readSchedule(header: string): Schedule | ApiError {
  const zoneName = getHeader(header, "Nats-Schedule-Time-Zone");
  const zone = zoneName === undefined ? undefined : findZone(zoneName);
  if (zone === null) return apiError("messageSchedulesTimeZoneInvalid");
  const schedule = parseSchedule(getHeader(header, "Nats-Schedule") ?? "", zone);
  return schedule ?? apiError("messageSchedulesPatternInvalid");
}

function parseSchedule(pattern: string, zone: Zone | undefined): Schedule | null {
  if (pattern.startsWith("@at ")) {
    const at = parseTime(pattern.slice("@at ".length));
    if (at === null || zone !== undefined) return null;
    return { repeats: false, after: () => at.time, firstAfter: () => at.time };
  }
  if (pattern.startsWith("@every ")) {
    const interval = parseDuration(pattern.slice("@every ".length));
    if (typeof interval !== "number" || interval < 1000 || zone !== undefined) return null;
    return every(interval);
  }
  const cron = parseCron(SHORTHANDS.get(pattern) ?? pattern);
  if (cron === null) return null;
  const after = (previous: number): number | null => {
    const second = nextMatch(cron, zone ?? (() => 0), Math.floor(previous / 1000));
    return second === null ? null : second * 1000;
  };
  return {
    repeats: true,
    after,
    firstAfter: (storedAt, until) => after(Math.max(storedAt, until)),
  };
}

function every(interval: number): Schedule {
  const after = (previous: number): number => Math.round(previous / 1000) * 1000 + interval;
  return {
    repeats: true,
    isInterval: true,
    after,
    firstAfter(storedAt, firedUntil) {
      const first = after(storedAt);
      return first + Math.max(0, Math.floor((firedUntil - first) / interval) + 1) * interval;
    },
  };
}
