/** Limits how long the engine parses one connection's input before others get a turn. */
import type { Millis } from "../core/index.ts";
import { setImmediate } from "../transports/timers.ts";

/** How long one connection's input may keep the others waiting. */
const TURN_MS = 5;
/**
 * After one long turn, other connections get only this long until the next event loop iteration.
 */
const SHORT_TURN_MS = 0.2;

/**
 * Creates the check for whether an input turn has run out. One turn per loop iteration may be long.
 */
export function turnLimiter(
  clock: () => Millis,
  later: (work: () => void) => unknown = setImmediate,
): (began: Millis) => boolean {
  let isSpent = false;
  return (began) => {
    const taken = clock() - began;
    if (isSpent || taken <= TURN_MS) return isSpent && taken > SHORT_TURN_MS;
    isSpent = true;
    later(() => (isSpent = false));
    return true;
  };
}
