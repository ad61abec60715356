/** The order of readings and the remarks on them, which the terminal and the page share. */
import { isDiscovery, type ReadingRow } from "../../../../../fleet/contract/readings.ts";
import { compareNames } from "../../../../../monitoring/dashboard/paging.ts";
import { roughDuration } from "../../../../../monitoring/link-status.ts";

/** A reading that took longer to reach the hub has waited in a spool. */
const LATE = 60_000;

type Row = Pick<ReadingRow, "silent" | "subject" | "age">;

const rankOf = ({ silent, subject }: Row): number => Number(silent) - Number(isDiscovery(subject));

/** The most recently silent comes first. */
export const silentFirst = (a: Row, b: Row): number =>
  rankOf(b) - rankOf(a) || (a.silent ? a.age - b.age : 0) || compareNames(a.subject, b.subject);

/** For example "Silent, was every 10 s", or "". */
export function silenceNote({ interval }: ReadingRow): string {
  if (interval === undefined) return "";
  return `Silent, was ${interval < 0.5 ? "several a second" : `every ${roughDuration(1000 * Math.round(interval))}`}`;
}

export function timeNote({ time, stored, time_source, time_uncertain }: ReadingRow): string {
  if (time_source === "hub") return "Time of arrival";
  if (time_uncertain === true) return "Uncertain time, age since arrival";
  const delay = Date.parse(stored) - Date.parse(time);
  return delay > LATE ? `Arrived ${roughDuration(delay)} later` : "";
}

export const withRemedy = (gap: string, name: string): string =>
  `${gap}. Select others with a subject, as in: frond fleet readings ${name} 'tank.>'`;
