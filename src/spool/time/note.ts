/** The note in which a spool with `timestamp` saves its clock. docs/internals/formats.md describes it. */
import type { Log } from "../../storage/index.ts";
import { keptFloor } from "../history/kept.ts";
import { Spans, UNSTAMPED } from "./spans.ts";

export const TIMES_NOTE = "times";
const VERSION = 1;

export interface SavedTimes {
  /** The microseconds that the last run added to each whole millisecond, or -1 without a note. */
  readonly phase: number;
  /** A date that has certainly passed. */
  readonly passed: number;
  /** When the machine booted, by the system clock, or 0. Runs that agree on it share one clock. */
  readonly boot: number;
  /** That clock was known to be wrong. */
  readonly isWrong: boolean;
  /** The first record whose time depends on that clock, or 0 if the hub has checked the times. */
  readonly clockFrom: number;
  readonly spans: Spans;
}

export function readTimes(log: Log): SavedTimes {
  const [version, ...numbers] = log.getNote(TIMES_NOTE)?.split(" ").map(Number) ?? [];
  const [phase = -1, passed = 0, boot = 0, wrong = 0, clockFrom = 0, ...spans] =
    version === VERSION ? numbers : [];
  return { phase, passed, boot, isWrong: wrong === 1, clockFrom, spans: new Spans(spans) };
}

export function writeTimes(log: Log, times: SavedTimes): void {
  const { phase, passed, boot, isWrong, clockFrom, spans } = times;
  const floor = keptFloor(log);
  // A kept message must have the same time when it is sent again.
  spans.compact((from) => Math.min(log.index.next(from) || Infinity, Math.max(from, floor + 1)));
  const numbers = [VERSION, phase, passed, boot, Number(isWrong), clockFrom, ...spans.toNumbers()];
  log.setNote(TIMES_NOTE, numbers.map(Math.round).join(" "));
}

/** Records that the next messages are stored without `timestamp`, so that no shift applies to them. */
export function endTimes(log: Log): void {
  const times = readTimes(log);
  if (times.phase < 0) return;
  times.spans.begin({ from: log.lastSeq + 1, shift: 0, flags: UNSTAMPED, isOpen: false });
  writeTimes(log, times);
}
