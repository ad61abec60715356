/** HOT PATH. The token bucket that limits the rate of a backlog. */
import type { Millis } from "../../core/index.ts";

/** A paced replay sends the messages of this time at once. */
const BURST_TIME: Millis = 50;

export class ReplayRate {
  #tokens = 1;
  #tokensAt: Millis;

  constructor(now: Millis) {
    this.#tokensAt = now;
  }

  /** Returns 0 if a message may go now, or else how long to wait. `rate` is in messages a second. */
  take(rate: number, now: Millis): Millis {
    const perMilli = rate / 1000;
    const earned = (now - this.#tokensAt) * perMilli;
    this.#tokens = Math.min(this.#tokens + earned, 1 + perMilli * BURST_TIME);
    this.#tokensAt = now;
    if (this.#tokens < 1) return Math.max(1, (1 - this.#tokens) / perMilli);
    this.#tokens--;
    return 0;
  }
}
