/**
 * Limits what one party may use in a time window that starts with its first use. When the table is
 * full, the oldest party is evicted.
 */
import type { Millis } from "../../core/index.ts";

const MAX_PARTIES = 100_000;

interface Used {
  readonly until: Millis;
  readonly amount: number;
}

export class WindowedLimit {
  readonly #parties = new Map<string, Used>();

  /** Charges the amount. Returns false, and charges nothing, if that would exceed the limit. */
  take(party: string, wanted: number, max: number, every: Millis, now: Millis): boolean {
    const known = this.#parties.get(party);
    const used =
      known !== undefined && known.until > now ? known : { until: now + every, amount: 0 };
    const amount = used.amount + wanted;
    if (amount > max) return false;
    this.#parties.delete(party);
    this.#parties.set(party, { ...used, amount });
    for (const oldest of this.#parties.keys()) {
      if (this.#parties.size <= MAX_PARTIES) break;
      this.#parties.delete(oldest);
    }
    return true;
  }
}
