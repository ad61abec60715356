/** A timer for many deadlines that fires at the earliest. The owner finds the rest when it fires. */
import type { Millis } from "../../core/index.ts";
import type { Host, Timer } from "../base/host.ts";

export class Deadline {
  readonly #host: Host;
  readonly #callback: () => void;
  /** Made on first use, because most deadlines of an idle consumer are never set. */
  #timer: Timer | null = null;
  #at = Number.POSITIVE_INFINITY;

  constructor(host: Host, callback: () => void) {
    this.#host = host;
    this.#callback = callback;
  }

  /** HOT PATH. Makes the timer fire at this time on the monotonic clock, or earlier. */
  noLaterThan(at: Millis): void {
    if (at >= this.#at) return;
    this.#at = at;
    this.#timer ??= this.#host.timer(this.#fire.bind(this));
    // Rounding up keeps a timer from firing just before its deadline, again and again.
    this.#timer.set(Math.max(0, Math.ceil(at - this.#host.now())));
  }

  clear(): void {
    this.#at = Number.POSITIVE_INFINITY;
    this.#timer?.clear();
  }

  #fire(): void {
    this.#at = Number.POSITIVE_INFINITY;
    this.#callback();
  }
}
