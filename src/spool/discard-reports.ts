/** Turns a spool's counters into reports of the messages that it has lost since the last report. */
import { type LazyMap, NO_ENTRIES, withEntry } from "../core/index.ts";
import type { DiscardReason, SpoolDiscard } from "./types.ts";

type Reason = SpoolDiscard["reason"];

export class DiscardReports {
  listener: ((discard: SpoolDiscard) => void) | null = null;
  /** The damaged messages of the spools that this one has taken over. */
  inherited = 0;
  #reported: LazyMap<Reason, number> = NO_ENTRIES;
  #sum = 0;

  /** The sum of all reports so far, for each reason. */
  get totals(): SpoolDiscard[] {
    return Array.from(this.#reported, ([reason, count]) => ({ reason, count }));
  }

  /** Does not repeat the reports of `other`. */
  continueFrom(other: DiscardReports): void {
    for (const [reason, total] of other.#reported)
      this.#reported = withEntry(this.#reported, reason, total);
  }

  /** HOT PATH. */
  update(discarded: Readonly<Record<DiscardReason, number>>, ownDamaged: number): void {
    const { maxBytes, maxMsgs, maxAge, noInterest } = discarded;
    const damaged = ownDamaged + this.inherited;
    const sum = maxBytes + maxMsgs + maxAge + noInterest + damaged;
    if (sum === this.#sum) return;
    this.#sum = sum;
    for (const [reason, total] of Object.entries({ ...discarded, damaged }) as [Reason, number][]) {
      const count = total - (this.#reported.get(reason) ?? 0);
      if (count <= 0) continue;
      this.#reported = withEntry(this.#reported, reason, total);
      this.listener?.({ reason, count });
    }
  }
}
