/** Syncs one log at a time, so that a thousand consumers do not queue in front of the sync that publishers wait for. */
import type { Completion } from "../../storage/index.ts";

export interface Syncable {
  sync(done: Completion): void;
}

export class BackgroundSyncs {
  readonly #waiting = new Set<Syncable>();
  #isRunning = false;

  add(log: Syncable): void {
    this.#waiting.add(log);
    if (!this.#isRunning) this.#next();
  }

  #next(): void {
    const [log] = this.#waiting;
    this.#isRunning = log !== undefined;
    if (log === undefined) return;
    this.#waiting.delete(log);
    log.sync(() => this.#next());
  }
}
