/** Waiting in tests that run on real time. */
import { setTimeout as sleep } from "node:timers/promises";

const TIMEOUT = 180_000;
const INTERVAL = 10;
/** A longer poll counts as this long, so that a suspended machine does not use up the timeout. */
const MAX_COUNTED_POLL = 5000;

/** The options of a request that must be answered. The default of 1 s is too short on a busy machine. */
export const PATIENT = { timeout: 120_000 };

/** Calls `look` until it returns neither null nor false. `what` names the wait in the error. */
export async function until<T>(
  what: string | (() => string),
  look: () => Promise<T | null | false> | T | null | false,
): Promise<T> {
  for (let waited = 0; waited < TIMEOUT;) {
    const start = performance.now();
    const found = await look();
    if (found !== null && found !== false) return found;
    await sleep(INTERVAL);
    waited += Math.min(performance.now() - start, MAX_COUNTED_POLL);
  }
  throw new Error(`still waiting for ${typeof what === "string" ? what : what()}`);
}
