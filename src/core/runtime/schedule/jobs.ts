/**
 * Runs long tasks on the engine's tables in slices, so that messages flow in between. Accounts take
 * turns, however many jobs each has. Slices are counted in steps, so that a run repeats exactly.
 */
import type { Millis } from "../../contract/contract.ts";
import { type Job, JobRunner, StepBudget } from "../../contract/job-runner.ts";
import type { Task } from "../../contract/task.ts";
import type { Account } from "../../model/account/account.ts";
import type { Link } from "../../model/link/link.ts";
import { failed } from "../failure.ts";
import type { OutputHost } from "../host.ts";

const STEPS_PER_SLICE = 8;

export class Jobs {
  readonly #engine: OutputHost;
  readonly #runner = new JobRunner<Account>("interleaved");
  /** The link that caused each unfinished task, where there is one. */
  readonly #causes = new Map<Task, Link>();
  /** Shared by all jobs that run at the same engine time. */
  #budget = new StepBudget(STEPS_PER_SLICE);
  #budgetAt: Millis = 0;

  constructor(engine: OutputHost) {
    this.#engine = engine;
  }

  get size(): number {
    return this.#runner.size;
  }

  get isEmpty(): boolean {
    return this.#runner.isEmpty;
  }

  /**
   * Runs a task as far as the current slice allows and queues the rest. It always runs one step,
   * and only one if the account has a backlog. Returns whether the task has finished.
   */
  add(account: Account, task: Task): boolean {
    return this.#start(this.#job(account, task, null, []));
  }

  /** Like `add`, but runs no step now. */
  enqueue(account: Account, task: Task): void {
    this.#runner.enqueue(this.#job(account, task, null, []));
  }

  /** Adds a task that a link caused. The link's input is held until the task has finished. */
  addFor(link: Link, task: Task): void {
    this.addInOrder(link, task, []);
  }

  /** Like `addFor`, but runs after the earlier tasks of `sequence`, an initially empty queue. */
  addInOrder(link: Link, task: Task, sequence: Task[]): void {
    this.#causes.set(task, link);
    const isFirst = sequence.push(task) === 1;
    if (isFirst && this.#start(this.#job(link.account, task, link, sequence))) return;
    this.#engine.scheduler.deferredInput.hold(link, task);
    this.#engine.outlet.pause(link.id);
  }

  isBusy(account: Account): boolean {
    return this.#runner.isBusy(account);
  }

  /** Whether a task that this link caused is unfinished. */
  hasFor(link: Link): boolean {
    for (const cause of this.#causes.values()) if (cause === link) return true;
    return false;
  }

  /** The slice also ends with the turn, because the steps of features vary in cost. */
  runSlice(): void {
    this.#renewBudget();
    const { world, now } = this.#engine;
    const steps = this.#budget;
    this.#runner.runSlice({
      get isSpent() {
        return steps.isSpent || world.isTurnOver?.(now) === true;
      },
      countStep: () => steps.countStep(),
    });
  }

  #start(job: Job<Account>): boolean {
    if (this.#engine.now !== this.#budgetAt) this.#renewBudget();
    const hasBacklog = this.isBusy(job.owner);
    if (this.#runner.runNow(job, hasBacklog ? new StepBudget(1) : this.#budget)) return true;
    if (hasBacklog) this.#budget.countStep();
    this.#runner.enqueue(job);
    return false;
  }

  #renewBudget(): void {
    this.#budget = new StepBudget(STEPS_PER_SLICE);
    this.#budgetAt = this.#engine.now;
  }

  #job(owner: Account, task: Task, link: Link | null, sequence: Task[]): Job<Account> {
    const engine = this.#engine;
    return {
      owner,
      task,
      failed: (error) => failed(engine, link, "long work", error),
      ended: () => {
        this.#causes.delete(task);
        if (link !== null) engine.scheduler.deferredInput.release(link, task);
        sequence.shift();
        const [next] = sequence;
        if (next === undefined) return;
        const cause = this.#causes.get(next) ?? null;
        this.#runner.enqueue(this.#job(cause?.account ?? owner, next, cause, sequence));
      },
    };
  }
}
