/** One timer for all deadlines of an engine. Real and simulated servers both use it. */
import { queueMicrotask } from "../transports/timers.ts";
import type { BaseEngine } from "../core/index.ts";
import type { Clock } from "./clock.ts";
import { Timer } from "./timer.ts";

/** The deadline of a timer that fires in the next turn of the event loop. */
const SOON = -1;

export class EngineTimer {
  readonly #engine: BaseEngine;
  readonly #clock: Clock;
  readonly #timer: Timer;
  /** When the timer fires. Infinity: it is not set. -Infinity: it was stopped. */
  #deadline = Infinity;

  constructor(engine: BaseEngine, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
    this.#timer = new Timer(() => this.#fire(), { clock });
    engine.scheduler.work.wake = () => queueMicrotask(() => this.#flush());
  }

  /**
   * Call this after every call into the engine. The timer is only ever set to an earlier time:
   * firing too early is cheaper than resetting it for each chunk of input.
   */
  update(): void {
    const deadline = this.#engine.nextDeadline();
    if (deadline === null) this.#clear();
    else if (deadline <= this.#engine.now && this.#deadline > SOON) {
      // Work that is due must not wait for an earlier timer, which a background tab delays.
      this.#deadline = SOON;
      this.#timer.soon();
    } else if (deadline < this.#deadline) {
      this.#deadline = deadline;
      if (deadline <= this.#clock.now()) this.#timer.soon();
      else this.#timer.at(deadline);
    }
  }

  stop(): void {
    this.#timer.cancel();
    this.#deadline = -Infinity;
  }

  #clear(): void {
    this.#timer.cancel();
    if (this.#deadline !== -Infinity) this.#deadline = Infinity;
  }

  #flush(): void {
    if (this.#engine.scheduler.work.isFlushDue) this.#engine.at(this.#clock.now(), () => {});
    this.update();
  }

  #fire(): void {
    this.#deadline = Infinity;
    this.#engine.advance(this.#clock.now());
    this.update();
  }
}
