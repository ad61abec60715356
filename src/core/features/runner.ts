/**
 * Decides when the code of one feature runs: before a flush, in a timer or in the slices of a job.
 * These calls never nest, and an exception in one is logged and ends only that call.
 */
import { isOpen, type Link } from "../model/link/link.ts";
import { errorOf } from "../bytes/error-text.ts";
import type { Millis } from "../contract/contract.ts";
import { ExpectedError, type Procedure, runProcedure } from "../contract/procedure.ts";
import type { Task } from "../contract/task.ts";
import type { Timer } from "../contract/timer-queue.ts";
import type { Account } from "../model/account/account.ts";
import { logFailure } from "../runtime/failure.ts";
import type { WorkQueue } from "../runtime/schedule/work-queue.ts";
import type { SharingHost } from "../sharing/host.ts";

/** A link whose input adds a task to a longer queue is paused until that task has run. */
const MAX_BACKLOG = 16_384;
/** Owns the tasks that must run even if the feature has stopped. */
const ENGINE = { run: (task: () => void): void => task() };

export class FeatureRunner {
  /** The feature's name in the log and in `Nats-Request-Info`. */
  readonly name: string;
  protected readonly engine: SharingHost;
  readonly #work: WorkQueue;
  #isRunning = false;
  #isStopped = false;

  constructor(engine: SharingHost, name: string) {
    this.name = name;
    this.engine = engine;
    this.#work = engine.scheduler.work;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Whether input or deferred tasks are being processed, so that the engine's time is current. */
  get isInBatch(): boolean {
    return this.engine.scheduler.current !== null || this.#work.isDraining;
  }

  /** Runs `task` after the current input, before the flush. Tasks run in order. */
  defer(task: () => void): void {
    this.#work.add(this, task);
    const { current } = this.engine.scheduler;
    if (current !== null && this.#work.length > MAX_BACKLOG)
      this.#work.add(ENGINE, this.pause(current));
  }

  /** Stops processing a link's input. Returns the function that resumes it. */
  pause(link: Link): () => void {
    const { deferredInput } = this.engine.scheduler;
    const resume = (): void => {
      deferredInput.release(link, resume);
      this.requestFlush();
    };
    if (isOpen(link)) deferredInput.hold(link, resume);
    return resume;
  }

  /** Runs `task` before every flush, after the deferred tasks. */
  beforeFlush(task: () => void): void {
    this.#work.addRecurring(this, task);
  }

  /** Call this after setting a timer outside an engine call. The other methods call it themselves. */
  requestFlush(): void {
    this.#work.requestFlush();
  }

  /** HOT PATH. Runs `task` now, or defers it if other code of the feature is running. */
  run(task: () => void): void {
    if (this.#isStopped) return;
    if (this.#isRunning) return this.defer(task);
    this.#isRunning = true;
    this.#work.running++;
    try {
      task();
    } catch (error) {
      this.#failed(error);
    }
    this.#work.running--;
    this.#isRunning = false;
  }

  /** Makes a timer that is not yet set. Its deadline is in engine time. */
  timer(callback: () => void): Timer {
    return this.engine.scheduler.timers.create(this.name, this.run.bind(this, callback));
  }

  /** Runs a procedure as deferred tasks. `ended` gets null, or the error that ended it. */
  start(procedure: Procedure<unknown>, ended?: (error: unknown) => void): void {
    const defer = (step: () => void): void => this.defer(step);
    const end = (error: unknown): void => {
      if (error !== null && !(error instanceof ExpectedError)) this.#failed(error);
      ended?.(error);
    };
    defer(() => runProcedure(procedure, defer, end));
  }

  *sleep(delay: Millis): Procedure {
    yield (resume) => this.timer(() => resume()).set(this.engine.now + delay);
  }

  /**
   * Runs long work in slices, for which accounts take turns. The first step runs after this call.
   * `task.return()` cancels the job.
   */
  runJob(account: Account, task: Task): void {
    this.engine.scheduler.jobs.enqueue(account, this.#stepsOf(task));
    this.requestFlush();
  }

  /** Runs the first step of `task` now and the rest as a job, and returns its result. */
  *awaitJob<T>(account: Account, task: Task<T>): Procedure<T> {
    const first = task.next();
    if (first.done === true) return first.value;
    const results: T[] = [];
    function* rest(resume: (error?: Error) => void): Task {
      try {
        results.push(yield* task);
        resume();
      } catch (error) {
        resume(errorOf(error));
      }
    }
    yield (resume) => this.runJob(account, rest(resume));
    return results[0] as T;
  }

  /** No task, timer or job of the feature runs from now on. */
  stop(): void {
    this.#isStopped = true;
    this.#work.removeRecurring(this);
  }

  *#stepsOf(task: Task): Task {
    const state = { isDone: false };
    // A task that has thrown reports its end at the next step.
    const step = (): void => void (state.isDone = task.next().done === true);
    while (!this.#isStopped) {
      this.run(step);
      if (state.isDone) return;
      yield;
    }
  }

  #failed(error: unknown): void {
    this.engine.router.reset();
    logFailure(this.engine, null, this.name, error);
  }
}
