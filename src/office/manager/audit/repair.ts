/** Sends each device one request for the readings that an audit has not found. It waits at the hub for a sleeping device. */
import type { AuditRow } from "../../../fleet/contract/audit.ts";
import { type Repair, REPAIR_SUBJECT, REPAIR_VERSION } from "../../../fleet/contract/repair.ts";
import type { JetStreamApi } from "../api.ts";
import { readResults } from "../requests/results.ts";
import { sendRequest } from "../requests/send.ts";
import { trimmed, type Verdict } from "./judge.ts";
import type { Range, Seen } from "./seen.ts";

const OPEN_END = 2 ** 50;

/** Joins the ranges that touch or overlap. */
function united(ranges: readonly Range[]): Range[] {
  const all: [number, number][] = [];
  for (const [first, last] of ranges.toSorted(([a], [b]) => a - b)) {
    const previous = all.at(-1);
    if (previous === undefined || first > previous[1] + 1) all.push([first, last]);
    else previous[1] = Math.max(previous[1], last);
  }
  return all;
}

/**
 * Null if there is nothing to ask for. A device that was offline at `date`, the audit's start, may have
 * delivered more than its last status says. Only the device knows how much.
 */
export function repairOf(
  seen: Seen,
  { missing }: Verdict,
  date: number,
  isOffline: boolean,
): Repair | null {
  const { origin, runs, entries, last } = seen.history;
  const waiting = entries.find(({ kind }) => kind === "waiting");
  const unsure: Range[] = isOffline
    ? [
        ...(waiting ? trimmed(seen.holes(waiting.first, waiting.last)) : []),
        ...trimmed(seen.holes(Math.max(last, seen.anchor) + 1, OPEN_END)),
      ]
    : [];
  if (missing.length + unsure.length === 0) return null;
  return {
    version: REPAIR_VERSION,
    run: origin.name + runs.at(-1)?.name,
    after: waiting?.first ?? last + 1,
    date,
    ranges: trimmed(united(missing)).flat(),
    unsure: unsure.flat(),
  };
}

/** Waits briefly for the answers of the devices that are `online`. */
export async function sendRepairs(
  api: JetStreamApi,
  repairs: ReadonlyMap<string, Repair>,
  online: ReadonlySet<string>,
): Promise<Map<string, NonNullable<AuditRow["repair"]>>> {
  const bodies = new Map(
    Array.from(repairs, ([name, one]) => [name, Buffer.from(JSON.stringify(one))]),
  );
  if (bodies.size === 0) return new Map();
  const { id } = await sendRequest(api, {
    patterns: [...bodies.keys()],
    subject: REPAIR_SUBJECT,
    data: bodies.values().reduce((a, b) => (b.length > a.length ? b : a)),
    dataOf: (name) => bodies.get(name) as Buffer,
  });
  const devices = [...bodies.keys()].filter((name) => online.has(name));
  const signal = AbortSignal.timeout(api.timeout);
  const rows =
    devices.length === 0 ? [] : await readResults(api, id, { devices, wait: true, signal });
  const answers = new Map(rows.map((row) => [row.name, row]));
  return new Map(
    bodies.keys().map((name) => {
      const { state = "waiting", answer, error } = answers.get(name) ?? {};
      return [name, { id, state, text: answer ?? error ?? "" }];
    }),
  );
}
