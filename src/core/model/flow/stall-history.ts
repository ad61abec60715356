/**
 * Remembers the stall time of disconnected clients. Reconnecting does not reset
 * `max_producer_stall`, or a series of connections could slow a producer down forever.
 */
import type { Millis } from "../../contract/contract.ts";
import type { Link } from "../link/link.ts";

/** A client's stall time is reset after this long without a stall. */
export const FORGET_TIME: Millis = 60_000;

/** The total time for which a client stalled shared producers, and when the last stall ended. */
export interface StallRecord {
  readonly time: Millis;
  readonly until: Millis;
}

export const NO_STALLS: StallRecord = { time: 0, until: 0 };

export class StallHistory {
  /** Keyed by account, user and address, in order of disconnection. */
  readonly #records = new Map<string, StallRecord>();

  of(link: Link): StallRecord {
    return this.#records.get(keyOf(link)) ?? NO_STALLS;
  }

  /** Stores the stall time of a client that disconnected. */
  keep(link: Link, cost: StallRecord, now: Millis): void {
    for (const [key, { until }] of this.#records) {
      if (now - until <= FORGET_TIME) break;
      this.#records.delete(key);
    }
    const key = keyOf(link);
    if (cost.time === 0 || cost.time < this.of(link).time) return;
    this.#records.delete(key);
    this.#records.set(key, cost);
  }
}

function keyOf({ account, user, host }: Link): string {
  return JSON.stringify([account.name, user?.identity, host]);
}
