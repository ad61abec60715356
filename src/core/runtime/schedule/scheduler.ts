/** Everything that the engine does later: timers, jobs, features' tasks and deferred input. */
import { WorkQueue } from "./work-queue.ts";
import type { Millis } from "../../contract/contract.ts";
import { TimerQueue } from "../../contract/timer-queue.ts";
import type { Link } from "../../model/link/link.ts";
import { failed } from "../failure.ts";
import type { OutputHost } from "../host.ts";
import { DeferredInput } from "./deferred-input.ts";
import { Jobs } from "./jobs.ts";
import { RouteShare } from "./route-share.ts";
import { MemoryBudget } from "../../contract/memory-budget.ts";

export class Scheduler {
  readonly timers: TimerQueue;
  readonly jobs: Jobs;
  readonly work: WorkQueue;
  readonly deferredInput: DeferredInput;
  readonly routeShare = new RouteShare();
  readonly isTurnOver: () => boolean;
  /** The link whose input is being parsed. */
  current: Link | null = null;
  #lastSlice: "jobs" | "input" = "jobs";

  constructor(host: OutputHost) {
    this.timers = new TimerQueue((name, error) => failed(host, null, `${name} timer`, error));
    this.isTurnOver = () => host.world.isTurnOver?.(host.now) === true;
    this.jobs = new Jobs(host);
    this.work = new WorkQueue({
      isParsing: () => this.current !== null,
      isTurnOver: this.isTurnOver,
    });
    this.deferredInput = new DeferredInput(
      new MemoryBudget(
        () => host.options.maxClosingPending,
        (account) => host.limits.report("max_closing_pending", account),
      ),
    );
  }

  /** When there is something to do next; null if never. */
  nextDeadline(now: Millis): Millis | null {
    const isIdle = this.deferredInput.isEmpty && this.jobs.isEmpty && this.work.length === 0;
    return isIdle ? this.timers.next : now;
  }

  /** Alternates jobs and deferred input, one time slice each. */
  nextSlice(): "jobs" | "input" {
    const isJobsTurn = this.#lastSlice === "input" || this.deferredInput.isEmpty;
    return (this.#lastSlice = !this.jobs.isEmpty && isJobsTurn ? "jobs" : "input");
  }
}
