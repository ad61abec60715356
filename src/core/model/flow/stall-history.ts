/**
 * For how long clients held others back that are gone: who comes back does not start anew, else one client after the other
 * could slow down a producer for ever.
 */
import type { Millis } from "../../contract/contract.ts";
import type { Link } from "../link/link.ts";

/** Who has held nobody back for so long starts anew. */
export const FORGET_TIME: Millis = 60_000;

/** For how long producers of others were held back in all, and until when. */
export interface StallRecord {
  readonly time: Millis;
  readonly until: Millis;
}

export const NO_COST: StallRecord = { time: 0, until: 0 };

export class StallHistory {
  /** By account, user and address; the latest come last. */
  readonly #gone = new Map<string, StallRecord>();

  of(link: Link): StallRecord {
    return this.#gone.get(keyOf(link)) ?? NO_COST;
  }

  /** A client is gone. */
  keep(link: Link, cost: StallRecord, now: Millis): void {
    for (const [key, { until }] of this.#gone) {
      if (now - until <= FORGET_TIME) break;
      this.#gone.delete(key);
    }
    const key = keyOf(link);
    if (cost.time === 0 || cost.time < this.of(link).time) return;
    this.#gone.delete(key);
    this.#gone.set(key, cost);
  }
}

function keyOf({ account, user, host }: Link): string {
  return JSON.stringify([account.name, user?.identity, host]);
}
