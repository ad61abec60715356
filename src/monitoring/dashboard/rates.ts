/** Computes rates from successive readings of traffic counters. */
import type { Millis } from "../../core/index.ts";
import type { Flow } from "./views.ts";

/** Readings that are closer together give no useful rate. */
const MIN_INTERVAL: Millis = 500;

export class RateMeter {
  /** Null until there are two readings. */
  rates: Flow | null = null;
  #last: { readonly totals: Flow; readonly at: Millis } | null = null;

  /** `totals` is null while the link is down. */
  read(totals: Flow | null, at: Millis): Flow | null {
    const last = this.#last;
    if (totals !== null && last !== null && at - last.at < MIN_INTERVAL) return this.rates;
    this.#last = totals && { totals, at };
    if (totals === null || last === null) return (this.rates = null);
    const rate = (name: keyof Flow): number => {
      // The counters restart with each connection.
      const gain = totals[name] - (totals[name] < last.totals[name] ? 0 : last.totals[name]);
      return Math.round((gain * 10_000) / (at - last.at)) / 10;
    };
    return (this.rates = {
      msgsIn: rate("msgsIn"),
      msgsOut: rate("msgsOut"),
      bytesIn: rate("bytesIn"),
      bytesOut: rate("bytesOut"),
    });
  }
}

export function addFlows(a: Flow | null, b: Flow | null): Flow | null {
  if (a === null || b === null) return a ?? b;
  return {
    msgsIn: a.msgsIn + b.msgsIn,
    msgsOut: a.msgsOut + b.msgsOut,
    bytesIn: a.bytesIn + b.bytesIn,
    bytesOut: a.bytesOut + b.bytesOut,
  };
}
