/**
 * Procedures: work that waits for callbacks, written as generators. Unlike a promise, a procedure
 * continues when its runner decides, so it stays deterministic.
 */

/** Yields functions that each start one operation. An operation's error is thrown at the `yield`. */
export type Procedure<T = void> = Generator<
  (resume: (error?: Error | null) => void) => void,
  T,
  void
>;

/** A failure that the starter of a procedure handles. Any other exception is a bug. */
export class ExpectedError extends Error {}

/** Waits for the value that `start` passes to its callback. */
export function* waitFor<T>(start: (done: (value: T) => void) => void): Procedure<T> {
  const values: T[] = [];
  yield (resume) =>
    start((value) => {
      if (values.push(value) === 1) resume();
    });
  return values[0] as T;
}

/**
 * Runs the first step now, and passes each further step to `schedule`. `ended` gets null, or what
 * the procedure has thrown.
 */
export function runProcedure(
  procedure: Procedure<unknown>,
  schedule: (step: () => void) => void,
  ended: (error: unknown) => void,
): void {
  const resume = (error: unknown): void => {
    let next;
    try {
      next = error === null ? procedure.next() : procedure.throw(error);
    } catch (thrown) {
      return ended(thrown);
    }
    if (next.done === true) return ended(null);
    const operation = { isOver: false };
    const finish = (result: unknown = null): void => {
      if (operation.isOver) return;
      operation.isOver = true;
      schedule(() => resume(result));
    };
    try {
      next.value(finish);
    } catch (thrown) {
      if (operation.isOver) throw thrown;
      // An operation that failed to start would never resume the procedure.
      finish(thrown ?? new Error("an operation could not start"));
    }
  };
  resume(null);
}
