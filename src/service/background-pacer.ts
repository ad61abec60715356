/**
 * Paces background work in small steps, so that a request waits for at most one step. While
 * requests arrive, the steps are spaced further apart.
 */
import type { Millis } from "../core/index.ts";

const REST: Millis = 1;
const REST_WHILE_ASKED: Millis = 10;

export class BackgroundPacer {
  #last: Promise<void> = Promise.resolve();
  #asked = false;

  /** Notes that a request is waiting. */
  asked(): void {
    this.#asked = true;
  }

  /** Called before each step. Concurrent workers continue one at a time. */
  rest(): Promise<void> {
    this.#last = this.#last.then(async () => {
      const time = this.#asked ? REST_WHILE_ASKED : REST;
      this.#asked = false;
      await new Promise((resolve) => setTimeout(resolve, time));
    });
    return this.#last;
  }
}
