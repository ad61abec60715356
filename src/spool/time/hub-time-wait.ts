/** Limits how long the backlog of a fleet's device waits for the hub's time. */
import type { Millis } from "../../core/index.ts";

/** A link waits this long, plus some round trips. The hub must store a status before it answers. */
const BASE_WAIT: Millis = 2000;
const ROUND_TRIPS = 4;
/** After this much waiting in vain, new links do not wait, or short contacts would never deliver. */
const MAX_WASTED: Millis = 20_000;
/** The total link time of an extended wait. It outlasts an election or a restart at the hub. */
const EXTENDED_WAIT: Millis = 60_000;
const URGENT_WAIT: Millis = 2000;

export class HubTimeWait {
  /** When the present link began to wait, or null. */
  #since: Millis | null = null;
  #wasted: Millis = 0;
  #phase: "short" | "extendedForAll" | "extended" = "short";

  get isExtended(): boolean {
    return this.#since !== null && this.#phase !== "short";
  }

  holds(isUrgent: boolean): boolean {
    return this.#since !== null && (!isUrgent || this.#phase === "extendedForAll");
  }

  begin(now: Millis): void {
    if (this.#wasted < (this.#phase === "short" ? MAX_WASTED : EXTENDED_WAIT)) this.#since = now;
  }

  /** Says whether a device that has just started has reason to expect the hub's time. */
  expect(isExpected: boolean): void {
    if (!isExpected) this.#phase = "short";
    else if (this.#phase === "short") this.#phase = "extendedForAll";
  }

  /** Ends a wait that is over. Returns its next deadline otherwise. */
  update(now: Millis, answerTime: Millis, isNeeded: boolean): Millis {
    if (!isNeeded) [this.#since, this.#wasted, this.#phase] = [null, 0, "short"];
    if (this.#since === null) return Infinity;
    const start = this.#since - this.#wasted;
    if (this.#phase === "extendedForAll") {
      if (now < start + URGENT_WAIT) return start + URGENT_WAIT;
      this.#phase = "extended";
    }
    const deadline =
      this.#phase === "short"
        ? this.#since + BASE_WAIT + ROUND_TRIPS * answerTime
        : start + EXTENDED_WAIT;
    if (now < deadline) return deadline;
    this.giveUp(now);
    return Infinity;
  }

  giveUp(now: Millis): void {
    this.#wasted += now - (this.#since ?? now);
    this.#since = null;
  }
}
