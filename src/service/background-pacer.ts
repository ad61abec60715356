/**
 * Long work in the background, a piece at a time: between two pieces others have their turn, so whoever asks for
 * something waits for one piece at most. While somebody asks, the pieces are far apart.
 */
import type { Millis } from "../core/index.ts";

const REST: Millis = 1;
const REST_WHILE_ASKED: Millis = 10;

export class BackgroundPacer {
  #last: Promise<void> = Promise.resolve();
  #asked = false;

  /** Somebody waits for an answer. */
  asked(): void {
    this.#asked = true;
  }

  /** Called before each piece of work; workers side by side go on one after the other. */
  rest(): Promise<void> {
    this.#last = this.#last.then(async () => {
      const time = this.#asked ? REST_WHILE_ASKED : REST;
      this.#asked = false;
      await new Promise((resolve) => setTimeout(resolve, time));
    });
    return this.#last;
  }
}
