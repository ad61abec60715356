/**
 * The work of features that runs after input has been routed and before output is flushed, so that
 * one write carries the answers to a whole chunk.
 */
import { effort, MUCH_EFFORT } from "../../contract/effort.ts";

const TASKS_PER_CHECK = 32;

/** The feature that a task belongs to. `run` does not throw. */
interface Owner {
  run(task: () => void): void;
}

interface Work {
  readonly owner: Owner;
  readonly task: () => void;
}

interface QueueHost {
  isParsing(): boolean;
  isTurnOver(): boolean;
}

export class WorkQueue {
  /** Set by the driver. It must flush the engine soon, after the current call has returned. */
  wake = (): void => {};
  /** Whether `wake` was called and no flush has followed. */
  isFlushDue = false;
  /** The number of features whose code is on the stack. Tasks wait until it is 0. */
  running = 0;
  isDraining = false;
  readonly #host: QueueHost;
  #queued: Work[] = [];
  #next = 0;
  #recurring: readonly Work[] = [];

  constructor(host: QueueHost) {
    this.#host = host;
  }

  get length(): number {
    return this.#queued.length - this.#next;
  }

  add(owner: Owner, task: () => void): void {
    this.#queued.push({ owner, task });
    this.requestFlush();
  }

  /** Adds a task that runs before every flush, after the queued ones. */
  addRecurring(owner: Owner, task: () => void): void {
    this.#recurring = [...this.#recurring, { owner, task }];
  }

  removeRecurring(owner: Owner): void {
    this.#recurring = this.#recurring.filter((work) => work.owner !== owner);
  }

  /** Makes sure that a flush follows, also outside an engine call, such as after a disk write. */
  requestFlush(): void {
    if (this.isFlushDue || this.isDraining || this.#host.isParsing()) return;
    this.isFlushDue = true;
    this.wake();
  }

  /** Runs the tasks and those that they add, for one turn at most. */
  drain(): void {
    if (this.running > 0) return;
    this.isFlushDue = false;
    if (this.#queued.length + this.#recurring.length === 0 || this.#host.isParsing()) return;
    this.isDraining = true;
    const host = this.#host;
    do {
      while (this.length > 0) {
        const until = effort.steps + MUCH_EFFORT;
        // The tasks that these add wait until the clock has been read.
        for (let left = Math.min(this.length, TASKS_PER_CHECK); left > 0; left--) {
          const { owner, task } = this.#queued[this.#next++] as Work;
          owner.run(task);
          if (effort.steps > until) break;
        }
        if (this.length > 0 && host.isTurnOver()) break;
      }
      if (this.#next > 0) this.#queued = this.#queued.slice(this.#next);
      this.#next = 0;
      for (const { owner, task } of this.#recurring) owner.run(task);
    } while (this.length > 0 && !host.isTurnOver());
    this.isDraining = false;
  }
}
