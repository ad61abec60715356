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
