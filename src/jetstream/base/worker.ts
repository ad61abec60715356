/**
 * Runs the long work of one account. Work starts at once while the account has effort left in this
 * turn, so a small request is answered without delay. The rest continues in a job of the host.
 */
import { effort, LinkedQueue, type Millis, stackOf, type Task } from "../../core/index.ts";
import type { Bus, Host } from "./host.ts";

/** A `Task` that can also wait: it yields a function that arranges for `resume` to be called. */
export type Work<T = void> = Generator<void | ((resume: () => void) => void), T, void>;

/** The effort of one account in one turn or slice. A unit takes roughly 50 ns. */
export const SLICE_EFFORT = 32_768;
/** What a step costs besides the effort that it counts itself. */
const EFFORT_PER_STEP = 256;

export class AccountWorker {
  readonly #host: Host;
  readonly #bus: Bus;
  readonly #ready = new LinkedQueue<Work>();
  #hasJob = false;
  #isStopped = false;
  #turnAt: Millis = -1;
  #effortLeft = 0;

  constructor(host: Host, bus: Bus) {
    this.#host = host;
    this.#bus = bus;
  }

  start(work: Work): void {
    const now = this.#host.now();
    if (now !== this.#turnAt) this.#effortLeft = SLICE_EFFORT;
    this.#turnAt = now;
    this.#advance(work);
  }

  /** Each unfinished work ends when it would have continued, and runs its `finally` blocks. */
  stop(): void {
    this.#isStopped = true;
  }

  #advance(work: Work): void {
    if (this.#isStopped) return void work.return();
    try {
      while (this.#effortLeft > 0) {
        const before = effort.steps;
        const { done, value: wait } = work.next();
        effort.steps += EFFORT_PER_STEP;
        this.#effortLeft -= effort.steps - before;
        if (done === true) return;
        if (wait !== undefined) return wait(() => this.#host.defer(() => this.start(work)));
      }
    } catch (error) {
      return this.#host.log("error", `Internal error in JetStream: ${stackOf(error)}`);
    }
    this.#ready.add(work);
    if (!this.#hasJob) this.#bus.job(this.#runReady());
    this.#hasJob = true;
  }

  *#runReady(): Task {
    const ready = this.#ready;
    this.#effortLeft = SLICE_EFFORT;
    for (let work = ready.shift(); work !== undefined; work = ready.shift()) {
      this.#advance(work);
      if (this.#effortLeft > 0) continue;
      yield;
      this.#effortLeft = SLICE_EFFORT;
    }
    this.#hasJob = false;
  }
}
