/** Limits how long the backlog of a fleet's device waits for the hub's time. */
import type { Millis } from "../../core/index.ts";

/** A link waits this long, plus some round trips. The hub must store a status before it answers. */
const BASE_WAIT: Millis = 2000;
const ROUND_TRIPS = 4;
/** After this much waiting in vain, new links do not wait, or short contacts would never deliver. */
const MAX_WASTED: Millis = 20_000;

export class HubTimeWait {
  /** When the present link began to wait, or null. */
  #since: Millis | null = null;
  #wasted: Millis = 0;

  get isWaiting(): boolean {
    return this.#since !== null;
  }

  begin(now: Millis): void {
    if (this.#wasted < MAX_WASTED) this.#since = now;
  }

  /** Ends a wait that is over. Returns its deadline otherwise. */
  update(now: Millis, answerTime: Millis, isNeeded: boolean): Millis {
    if (!isNeeded) [this.#since, this.#wasted] = [null, 0];
    const deadline = (this.#since ?? Infinity) + BASE_WAIT + ROUND_TRIPS * answerTime;
    if (now < deadline) return deadline;
    this.giveUp(now);
    return Infinity;
  }

  giveUp(now: Millis): void {
    this.#wasted += now - (this.#since ?? now);
    this.#since = null;
  }
}
