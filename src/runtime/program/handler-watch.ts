/** Tells a feature when the program's handler has finished with a particular message. */
import type { HandlerWatch } from "../../core/index.ts";

const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === "function";

/** A query builder runs its query at each call of `then`, so its observers must share one promise. */
const shareable = (result: unknown): unknown =>
  isThenable(result) ? Promise.resolve(result) : result;

/** An exception or a rejection stays unhandled, as that of any other handler. */
export function runWatched<T>(
  handler: (message: T) => unknown,
  message: T,
  { run, done }: HandlerWatch,
): void {
  const fail = (error: unknown): never => {
    done("failed");
    throw error;
  };
  try {
    const result = run(() => shareable(handler(message)));
    if (isThenable(result)) void result.then(() => done("read"), fail);
    else done("read");
  } catch (error) {
    fail(error);
  }
}
