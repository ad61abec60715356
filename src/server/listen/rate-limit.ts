/** Limits how many connections are served per second, as for `connection_rate_limit`. */
import type { Millis } from "../../core/index.ts";
import { Timer } from "../../runtime/timer.ts";

const WINDOW_MS = 1000;

export class RateLimit {
  readonly limit: number;
  #count = 0;
  #until: Millis = 0;
  #rejected = 0;
  readonly #timer: Timer;

  /**
   * `report` is called at most once a second, with the number of rejections since the last call.
   */
  constructor(limit: number, report: (rejected: number) => void) {
    this.limit = limit;
    const fire = (): void => {
      report(this.#rejected);
      this.#rejected = 0;
    };
    this.#timer = new Timer(fire, { unref: true });
  }

  allow(now: Millis): boolean {
    if (now > this.#until) {
      this.#count = 0;
      this.#until = now + WINDOW_MS;
    }
    if (this.#count++ < this.limit) return true;
    this.#rejected++;
    if (!this.#timer.isSet) this.#timer.after(WINDOW_MS);
    return false;
  }

  close(): void {
    this.#timer.cancel();
  }
}
