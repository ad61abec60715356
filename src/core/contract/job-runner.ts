/**
 * Runs long tasks in slices, with owners taking turns. The engine measures a slice in steps, so
 * that a simulation repeats exactly. The server measures it in time.
 */
import { FairQueue } from "./fair-queue.ts";
import type { Task } from "./task.ts";

export interface Job<Owner> {
  /** The party whose turns the job uses, such as an account. */
  readonly owner: Owner;
  readonly task: Task;
  /** Called with whatever the task throws. The job ends there. */
  failed(error: unknown): void;
  /** Called after the last step, also after a failure. */
  ended(): void;
}

/** How much work one slice may do. */
export interface SliceBudget {
  readonly isSpent: boolean;
  /** Called after each step that did not finish its job. */
  countStep(): void;
}

export class StepBudget implements SliceBudget {
  #left: number;

  constructor(steps: number) {
    this.#left = steps;
  }

  get isSpent(): boolean {
    return this.#left <= 0;
  }

  countStep(): void {
    this.#left--;
  }
}

export class TimeBudget implements SliceBudget {
  readonly #now: () => number;
  readonly #until: number;

  constructor(now: () => number, duration: number) {
    this.#now = now;
    this.#until = now() + duration;
  }

  get isSpent(): boolean {
    return this.#now() >= this.#until;
  }

  countStep(): void {}
}

/** How the jobs of one owner share its turns: one after the other, or alternating. */
type JobOrder = "sequential" | "interleaved";

export class JobRunner<Owner> {
  readonly #queue = new FairQueue<Owner, Job<Owner>>();
  readonly #order: JobOrder;

  constructor(order: JobOrder) {
    this.#order = order;
  }

  get size(): number {
    return this.#queue.size;
  }

  get isEmpty(): boolean {
    return this.#queue.size === 0;
  }

  /** Whether a job of this owner is queued, or is running in a slice. */
  isBusy(owner: Owner): boolean {
    return this.#queue.has(owner);
  }

  enqueue(job: Job<Owner>): void {
    this.#queue.add(job.owner, job);
  }

  /**
   * Runs a job that is not queued: one step, and more while `budget` lasts. Returns whether it has
   * finished. If not, the caller enqueues it.
   */
  runNow(job: Job<Owner>, budget: SliceBudget): boolean {
    const isDone = advance(job, budget);
    if (isDone) job.ended();
    return isDone;
  }

  /** Runs queued jobs until none is left or `budget` is spent. */
  runSlice(budget: SliceBudget): void {
    const queue = this.#queue;
    for (let job = queue.peek(); job !== undefined; job = queue.peek()) {
      const isDone = advance(job, budget);
      if (isDone || this.#order === "interleaved") queue.delete(job);
      if (isDone) job.ended();
      else if (this.#order === "interleaved") this.enqueue(job);
      queue.rotate(job.owner);
      if (budget.isSpent) return;
    }
  }

  /** Drops all queued jobs without calling `ended`. */
  clear(): void {
    this.#queue.clear();
  }
}

/** Runs one step, and more while the budget lasts. Returns whether the task is over. */
function advance<Owner>(job: Job<Owner>, budget: SliceBudget): boolean {
  try {
    while (job.task.next().done !== true) {
      budget.countStep();
      if (budget.isSpent) return false;
    }
  } catch (error) {
    job.failed(error);
  }
  return true;
}
