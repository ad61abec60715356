/** How much one party may use within a time that begins with its first use. Bounded: whoever came longest ago is forgotten first. */
import type { Millis } from "../../core/index.ts";

const MAX_PARTIES = 100_000;

interface Used {
  readonly until: Millis;
  readonly amount: number;
}

export class WindowedLimit {
  readonly #parties = new Map<string, Used>();

  /** Uses up some of `most`; false, and nothing is used, if there is not as much left. */
  take(party: string, wanted: number, most: number, every: Millis, now: Millis): boolean {
    const known = this.#parties.get(party);
    const used =
      known !== undefined && known.until > now ? known : { until: now + every, amount: 0 };
    const amount = used.amount + wanted;
    if (amount > most) return false;
    this.#parties.delete(party);
    this.#parties.set(party, { ...used, amount });
    for (const oldest of this.#parties.keys()) {
      if (this.#parties.size <= MAX_PARTIES) break;
      this.#parties.delete(oldest);
    }
    return true;
  }
}
