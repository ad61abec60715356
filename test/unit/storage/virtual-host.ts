/** A storage host on virtual time. Dropping it stops everything that it has scheduled. */
import { runSteps, type Steps, type StorageHost } from "../../../src/storage/index.ts";
import { Random } from "../../../src/testing/simulator/random.ts";

export { Random };

export class VirtualHost implements StorageHost {
  readonly lines: string[] = [];
  readonly #random: Random;
  #now = 0;
  #deferred: (() => void)[] = [];
  #nextDeferred = 0;
  #timers: { at: number; task: () => void }[] = [];

  constructor(random = new Random(1)) {
    this.#random = random;
  }

  get now(): number {
    return this.#now;
  }

  get timers(): number {
    return this.#timers.length;
  }

  defer(task: () => void): void {
    this.#deferred.push(task);
  }

  after(delay: number, task: () => void): () => void {
    const timer = { at: this.#now + delay, task };
    this.#timers.splice(this.#timers.findLastIndex(({ at }) => at <= timer.at) + 1, 0, timer);
    return () => void (this.#timers = this.#timers.filter((other) => other !== timer));
  }

  random(): number {
    return this.#random.next();
  }

  log(level: string, text: string): void {
    this.lines.push(`${level}: ${text}`);
  }

  /** Runs the deferred tasks and the timers that are due within `duration`, at most `limit`. */
  run(duration = 0, limit = Infinity): void {
    const end = this.#now + duration;
    for (let left = limit; left > 0; left--) {
      this.#runDeferred();
      const timer = this.#timers[0];
      if (timer === undefined || timer.at > end) return void (this.#now = end);
      this.#timers.shift();
      this.#now = timer.at;
      timer.task();
    }
  }

  /** An index replaces `shift`, which copies a long array each time. */
  #runDeferred(): void {
    while (this.#nextDeferred < this.#deferred.length) this.#deferred[this.#nextDeferred++]?.();
    this.#deferred.length = this.#nextDeferred = 0;
  }

  /** Runs until the operation calls back, and returns what it passes. */
  wait<T = unknown>(operation: (done: (result?: T) => void) => void): T {
    const results: (T | undefined)[] = [];
    operation((result) => results.push(result));
    for (let waited = 0; results.length === 0; waited++) {
      if (waited > 100_000) throw new Error("the operation never called back");
      this.run(1);
    }
    return results[0] as T;
  }

  /** Runs the steps to their end, and throws their error. */
  finish<T>(steps: Steps<T>): T {
    const results: T[] = [];
    const outer = (function* (): Steps {
      results.push(yield* steps);
    })();
    const error = this.wait<Error | null>((done) => runSteps(this, outer, done));
    if (error !== null) throw error;
    return results[0] as T;
  }
}
