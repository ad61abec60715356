/** Runs the procedures that have the same key one after the other. */
import type { Procedure } from "../core/index.ts";

export class Turns<Key> {
  readonly #waiting = new Map<Key, (() => void)[]>();

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  *run<T>(key: Key, procedure: Procedure<T>): Procedure<T> {
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) this.#waiting.set(key, []);
    else yield (resume) => waiting.push(resume);
    try {
      return yield* procedure;
    } finally {
      const next = this.#waiting.get(key)?.shift();
      if (next === undefined) this.#waiting.delete(key);
      else next();
    }
  }
}
