/** Finds the parts of a period about which a device's history says nothing reliable. */
import type { UnknownCause } from "../../../fleet/contract/audit.ts";
import type { Bounds } from "./bounds.ts";
import type { Finding } from "./judge.ts";
import type { Group, Seen } from "./seen.ts";

/** A device follows the hub's clock if its own differs by more. */
const CLOCK_TOLERANCE = 2000;

type Doubt = Finding<UnknownCause>;

/** `isFresh`: the device has answered this audit. */
export async function doubtsOf(seen: Seen, bounds: Bounds, isFresh: boolean): Promise<Doubt[]> {
  const { origin, entries, runs } = seen.history;
  const doubts: Doubt[] = [];
  /** The device's own disk was in use again from this date on. */
  const nextRun = ({ lastTime }: Group): number =>
    runs.find(({ date }) => date >= lastTime)?.date ?? Math.max(lastTime, seen.reportedAt);
  if (origin.first > 1 || seen.hasEarlier) {
    const to = origin.date > 0 ? origin.date : await bounds.latest(origin.first);
    doubts.push({ cause: origin.first > 1 ? "no_history" : "other_disk", from: 0, to });
  }
  for (const group of seen.forgotten.values()) {
    // The disk was copied, or lost its power, after the last reading that precedes the next run.
    const at = runs.findIndex(({ date }) => date <= 0 || date >= group.lastTime - CLOCK_TOLERANCE);
    const [before, next] = [runs.at(at < 0 ? -1 : at - 1), runs[at]];
    const last = next === undefined ? 0 : await bounds.timeOf(next.first - 1);
    const from = at === 0 ? 0 : Math.max(0, last, before?.date ?? 0);
    doubts.push({ cause: "other_disk", from, to: nextRun(group) });
  }
  // Two runs have used the same sequences, and the status no longer says which one was continued.
  for (const { seq, lastTime } of seen.older.conflicts)
    doubts.push({ cause: "other_disk", from: await bounds.earliest(seq), to: lastTime });
  // The messages that pass through the device have such IDs too, and so have those from a time without a history.
  const isExplained = entries.some(
    ({ kind, first, last }) =>
      kind === "unchecked" ||
      (kind === "unknown" && first <= seen.foreign.lowest && last >= seen.foreign.highest),
  );
  if (seen.foreign.highest > 0 && !isExplained) {
    const from = runs.findLast(({ date }) => date <= seen.foreign.firstTime)?.date ?? 0;
    doubts.push({ cause: "other_disk", from: Math.max(0, from), to: nextRun(seen.foreign) });
  }
  if (!isFresh)
    doubts.push({ cause: "no_contact", from: await knownUntil(seen, bounds), to: Infinity });
  return doubts;
}

/** After the status, only an unbroken series of readings proves anything. */
async function knownUntil(seen: Seen, bounds: Bounds): Promise<number> {
  const { last } = seen.history;
  const end = (seen.holes(last + 1, seen.highest + 1).next().value?.[0] ?? 0) - 1;
  return Math.max(seen.reportedAt, end > last ? await bounds.timeOf(end) : 0);
}
