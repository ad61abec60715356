/**
 * Runs work after the current message has been routed, and runs procedures that wait for JetStream.
 * A procedure is a generator, so it continues inside an engine call and stays deterministic.
 */
import { type Engine, stackOf, type Timer } from "../core/index.ts";

/** Yields a function that starts an operation and calls `resume` when the operation is done. */
export type Procedure<T = void> = Generator<(resume: () => void) => void, T, void>;

/** Waits for the value that `start` passes to its callback. */
export function* waitFor<T>(start: (done: (value: T) => void) => void): Procedure<T> {
  const values: T[] = [];
  yield (resume) =>
    start((value) => {
      if (values.push(value) === 1) resume();
    });
  return values[0] as T;
}

/** JetStream refused a request, or did not answer in time. */
export class StoreError extends Error {}

/** JetStream refused a consumer or a write, as it does at a limit or on a full disk. */
export class StoreFull extends StoreError {}

export class Deferred {
  readonly #engine: Engine;
  /** Wakes the engine for work that was added after its last flush. */
  readonly #timer: Timer;
  #work: (() => void)[] = [];
  #isRunning = false;

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#timer = engine.scheduler.timers.create("MQTT work", () => {});
  }

  add(work: () => void): void {
    if (this.#work.push(work) === 1) this.#timer.set(Math.max(this.#engine.now, Number.MIN_VALUE));
  }

  /** Runs the queued work. Returns whether there was any. */
  run(): boolean {
    if (this.#work.length === 0 || this.#isRunning || this.#engine.scheduler.current !== null)
      return false;
    const batch = this.#work;
    this.#work = [];
    this.#timer.cancel();
    this.#isRunning = true;
    for (const work of batch) {
      try {
        work();
      } catch (error) {
        this.#report(error);
      }
    }
    this.#isRunning = false;
    return true;
  }

  /** Starts a procedure. `ended` gets null, or the error that ended it. */
  start(procedure: Procedure<unknown>, ended: (error: unknown) => void = () => {}): void {
    const step = (): void => {
      let next: IteratorResult<(resume: () => void) => void>;
      try {
        next = procedure.next();
      } catch (error) {
        if (!(error instanceof StoreError)) this.#report(error);
        ended(error);
        return;
      }
      if (next.done === true) ended(null);
      else next.value(() => this.add(step));
    };
    this.add(step);
  }

  *sleep(millis: number): Procedure {
    const { scheduler, now } = this.#engine;
    yield (resume) => scheduler.timers.create("MQTT delay", resume).set(now + millis);
  }

  #report(error: unknown): void {
    this.#engine.log("error", null, `Internal error in MQTT: ${stackOf(error)}`);
  }
}
