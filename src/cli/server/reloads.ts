/** A process's reloads, whether a signal or a request asks for them. */
import { setImmediate } from "node:timers/promises";

/**
 * Returns the way to ask for `reload`. Calls do not overlap, and clients have a turn before each. All who ask before one has
 * begun share it, and its outcome.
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
