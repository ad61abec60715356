/** Tells a loop in a task when it has done one step's worth of work and should yield. */
import { effort } from "../../core/index.ts";
import { STEP_EFFORT } from "./message-index.ts";

/** The effort of reading or removing one small message. */
const MESSAGE_EFFORT = 8;

export class StepMeter {
  /** Null after a yield, because other work changes the counter meanwhile. */
  #start: number | null = effort.steps;

  /** Counts some messages. Effort that was counted elsewhere during the step is included. */
  isSpent(messages = 1): boolean {
    this.#start ??= effort.steps;
    effort.steps += messages * MESSAGE_EFFORT;
    if (effort.steps - this.#start < STEP_EFFORT) return false;
    this.#start = null;
    return true;
  }
}
