/** One timer for all deadlines of an engine. */
import type { Engine } from "../core/index.ts";
import { clearTimeout, setImmediate, setTimeout, type Timer } from "../transports/timers.ts";
import { now } from "./clock.ts";

/** Timers know no longer time (24 days), and take a longer one for a millisecond. */
const MAX_WAIT = 0x7fffffff;

export class Alarm {
  readonly #engine: Engine;
  #timer: Timer | null = null;
  /** When it comes; -Infinity: never again. */
  #at = Infinity;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Looks at the engine's deadlines after something has happened. */
  arm(): void {
    const deadline = this.#engine.nextDeadline();
    if (deadline === null || deadline >= this.#at) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#at = deadline;
    const wait = Math.min(Math.ceil(deadline - now()), MAX_WAIT);
    // Others' input comes first, but no millisecond goes by.
    if (wait <= 0) setImmediate(() => this.#ring());
    else this.#timer = setTimeout(() => this.#ring(), wait);
  }

  stop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#at = -Infinity;
  }

  #ring(): void {
    if (this.#at === -Infinity) return;
    this.#timer = null;
    this.#at = Infinity;
    this.#engine.advance(now());
    this.arm();
  }
}
