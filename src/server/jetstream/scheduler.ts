/**
 * Decides when JetStream's code runs inside an engine: in a message's delivery, in a timer, or just
 * before the engine flushes. Calls into JetStream never nest, and an error in one is only logged.
 */
import {
  type Engine,
  type Link,
  type Millis,
  stackOf,
  type Timer as EngineTimer,
  type WallTime,
} from "../../core/index.ts";
import type { Inbound, Timer } from "../../jetstream/index.ts";
import { InboundQueue, type Recipient } from "./inbound-queue.ts";

/** What a driver of the engine provides. */
export interface SchedulerDriver {
  now(): Millis;
  /** Calls `work` soon, outside any other call, through `engine.at`. */
  soon(work: () => void): void;
}

/** The smallest step of a date; it keeps the messages of one batch in strict order. */
const DATE_STEP = 2 ** -12;
/** A deadline must lie after the current call to leave the network a turn. */
const MIN_DELAY = 0.001;

/** Each consumer has several timers that may never be set, so the engine's is made on first use. */
class LazyTimer implements Timer {
  readonly #scheduler: Scheduler;
  readonly #callback: () => void;
  #timer: EngineTimer | null = null;

  constructor(scheduler: Scheduler, callback: () => void) {
    this.#scheduler = scheduler;
    this.#callback = callback;
  }

  get isSet(): boolean {
    return this.#timer !== null && this.#timer.at !== 0;
  }

  set(delay: Millis): void {
    this.#timer = this.#scheduler.arm(this.#timer, delay, this.#callback);
  }

  clear(): void {
    this.#timer?.cancel();
  }
}

export class Scheduler {
  /** The connection whose message is being handled. */
  sender: Link | null = null;
  readonly inbound = new InboundQueue();
  readonly #engine: Engine;
  readonly #driver: SchedulerDriver;
  readonly #nextTurn: Timer;
  #tasks: (() => void)[] = [];
  #spare: (() => void)[] = [];
  #isRunning = false;
  /** A timer or a task of the server is running, which may take long. */
  #isTask = false;
  #isAwake = false;
  #isStopped = false;
  #datedAt: Millis = -1;
  #date = 0;

  constructor(engine: Engine, driver: SchedulerDriver) {
    this.#engine = engine;
    this.#driver = driver;
    // The flush after the timer does the work.
    this.#nextTurn = this.timer(() => {});
  }

  /** A batch of input shares the engine's time, which saves a system call per message. */
  now(): Millis {
    return this.#isRunning && !this.#isTask ? this.#engine.now : this.#driver.now();
  }

  date(): WallTime {
    const now = this.now();
    this.#date = now === this.#datedAt ? this.#date + DATE_STEP : this.#engine.world.date(now);
    this.#datedAt = now;
    return this.#date as WallTime;
  }

  timer(callback: () => void): Timer {
    return new LazyTimer(this, callback);
  }

  /** Sets an engine timer, which it creates if `timer` is null. */
  arm(timer: EngineTimer | null, delay: Millis, callback: () => void): EngineTimer | null {
    if (this.#isStopped) return timer;
    timer ??= this.#engine.scheduler.timers.create("JetStream", this.run.bind(this, callback));
    timer.set(this.now() + Math.max(delay, MIN_DELAY));
    this.needsFlush();
    return timer;
  }

  defer(task: () => void): void {
    this.#tasks.push(task);
    this.needsFlush();
  }

  /** Runs JetStream's code now, or defers it if other code of JetStream is running. */
  run(task: () => void): void {
    if (this.#isRunning) {
      this.#tasks.push(task);
      return;
    }
    if (this.#isStopped) return;
    this.#isRunning = this.#isTask = true;
    this.#guarded(task);
    this.#isRunning = this.#isTask = false;
  }

  /**
   * HOT PATH. A message reached one of JetStream's subscriptions. It is copied if JetStream sent it,
   * or if it is in the middle of an import, which would drop an immediate answer as a loop.
   */
  receive(recipient: Recipient, m: Inbound, source: Link | null): void {
    if (this.#isStopped) return;
    if (this.#isRunning || this.inbound.length > 0 || this.#engine.router.rewriter.depth > 0) {
      this.inbound.add(recipient, m, source);
      return;
    }
    this.#isRunning = true;
    try {
      recipient.handle(m, source);
    } catch (error) {
      this.#failed(error);
    }
    this.sender = null;
    this.#isRunning = false;
  }

  /** Runs what waits, for one turn at most. The engine calls it before it flushes. */
  flushing(): void {
    if (this.#tasks.length === 0 && this.inbound.length === 0) return;
    const engine = this.#engine;
    if (this.#isRunning || engine.scheduler.current !== null || this.#isStopped) return;
    this.#isRunning = true;
    let hasMore = true;
    for (let isOver = false; hasMore && !isOver;) {
      this.#handleInbound();
      this.#runTasks();
      hasMore = this.#tasks.length > 0 || this.inbound.length > 0;
      isOver = hasMore && this.#isTurnOver;
    }
    if (hasMore) this.#nextTurn.set(0);
    this.#isRunning = false;
  }

  /** Output, tasks or deadlines were added. Outside JetStream's own calls no flush may follow. */
  needsFlush(): void {
    if (this.#isRunning || this.#isAwake || this.#isStopped) return;
    this.#isAwake = true;
    this.#driver.soon(() => (this.#isAwake = false));
  }

  /** Nothing runs from now on. */
  stop(): void {
    this.#nextTurn.clear();
    this.#isStopped = true;
  }

  get #isTurnOver(): boolean {
    return this.#engine.world.isTurnOver?.(this.#engine.now) === true;
  }

  #handleInbound(): void {
    const { inbound } = this;
    for (let left = inbound.length; left > 0; left--) {
      try {
        inbound.handleNext();
      } catch (error) {
        this.#failed(error);
      }
    }
    this.sender = null;
    inbound.compact();
  }

  #runTasks(): void {
    const tasks = this.#tasks;
    this.#tasks = this.#spare;
    for (const task of tasks) this.#guarded(task);
    tasks.length = 0;
    this.#spare = tasks;
  }

  #guarded(task: () => void): void {
    try {
      task();
    } catch (error) {
      this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    this.#engine.router.reset();
    this.#engine.log("error", null, `Internal error in JetStream: ${stackOf(error)}`);
  }
}
