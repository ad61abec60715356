/** Extends and merges the entries of a spool's history. No count is ever dropped. */
import { type HistoryEntry, isLossKind } from "../../core/index.ts";

/** Only entries with the same key are merged. */
export const keyOf = ({ kind, first }: Pick<HistoryEntry, "kind" | "first">): string =>
  first === 0 ? `${kind} without sequences` : kind;

/** An unknown date stays unknown, and an uncertain one uncertain. */
function joinDates(one: number, other: number, choose: typeof Math.min): number {
  if (one === 0 || other === 0) return 0;
  const date = choose(Math.abs(one), Math.abs(other));
  return one < 0 || other < 0 ? -date : date;
}

/** HOT PATH. */
export function extend(entry: HistoryEntry, more: HistoryEntry): void {
  entry.count += more.count;
  entry.first = Math.min(entry.first, more.first);
  entry.last = Math.max(entry.last, more.last);
  entry.from = joinDates(entry.from, more.from, Math.min);
  entry.to = joinDates(entry.to, more.to, Math.max);
}

/**
 * Returns at most `limit` entries, or one of each key. Of losses, the oldest are merged. An audit
 * must read the whole range of any other entry, so those stay short in relation to their age.
 */
export function merged(
  entries: readonly HistoryEntry[],
  limit: number,
  now: number,
): HistoryEntry[] {
  const list = entries.map((entry) => ({ ...entry }));
  while (list.length > limit) {
    let best: { older: HistoryEntry; newer: HistoryEntry; cost: number } | null = null;
    for (const group of Map.groupBy(list, keyOf).values()) {
      for (const [at, newer] of group.slice(1).entries()) {
        const older = group[at] as HistoryEntry;
        const [from, to] = [Math.abs(older.from), Math.abs(newer.to)];
        const cost = (to - from) / Math.max(1, now - to);
        const isCandidate = at === 0 || !isLossKind(newer.kind);
        // The largest group gives way, so that a rare cause keeps its details.
        const weighted = (isLossKind(newer.kind) ? 1 : cost) / group.length;
        if (isCandidate && (best === null || weighted < best.cost))
          best = { older, newer, cost: weighted };
      }
    }
    if (best === null) break;
    extend(best.older, best.newer);
    list.splice(list.indexOf(best.newer), 1);
  }
  return list;
}
