/**
 * Paces background work in small steps, so that a request waits for at most one step. While
 * requests arrive, the steps are spaced further apart.
 */
import { inParallel } from "../runtime/in-parallel.ts";
import type { Millis } from "../core/index.ts";

const PAUSE: Millis = 1;
const PAUSE_UNDER_LOAD: Millis = 10;
const WORKERS = 8;

export type Step = (account: string) => Promise<unknown>;

export class BackgroundPacer {
  #last: Promise<void> = Promise.resolve();
  #hasRequest = false;

  /** Notes that a request is waiting. */
  noteRequest(): void {
    this.#hasRequest = true;
  }

  /** Runs one step for each account, a few at a time, until `isOver`. */
  async each(accounts: readonly string[], step: Step, isOver: () => boolean): Promise<void> {
    const paced = async (account: string): Promise<void> => {
      if (!isOver()) await this.#pause();
      if (!isOver()) await step(account);
    };
    await inParallel(accounts, WORKERS, paced, "continue");
  }

  /** Called before each step. Concurrent workers continue one at a time. */
  #pause(): Promise<void> {
    this.#last = this.#last.then(async () => {
      const time = this.#hasRequest ? PAUSE_UNDER_LOAD : PAUSE;
      this.#hasRequest = false;
      await new Promise((resolve) => setTimeout(resolve, time));
    });
    return this.#last;
  }
}
