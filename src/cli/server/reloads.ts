/** Serializes a process's reloads, whether they come from a signal or a request. */
import { setImmediate } from "node:timers/promises";

/**
 * Returns a function that requests `reload`. Reloads never overlap, and the event loop runs before
 * each. All requests made before a reload starts share it and its result.
 */
export function sharedReloads(reload: () => Promise<void>): () => Promise<void> {
  let running: Promise<void> = Promise.resolve();
  let waiting: Promise<void> | null = null;
  return () => {
    if (waiting !== null) return waiting;
    waiting = running.then(async () => {
      await setImmediate();
      waiting = null;
      await reload();
    });
    running = waiting.catch(() => {});
    return waiting;
  };
}

/** Returns a function that runs each work after the previous one has ended. */
export function oneAtATime(): <T>(work: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const result = last.then(work);
    last = result.catch(() => {});
    return result;
  };
}
