/**
 * Counts work that grows with what clients have stored, so that a loop can look at the clock soon
 * after a costly operation. Most operations add a handful of steps; one may add 100,000.
 *
 * All engines of a thread share the counter, because pure text and subject functions add to it.
 * Readers only measure it across their own synchronous work, so engines do not affect each other.
 */
export const effort = { steps: 0 };

/** After this many steps, a loop should look at the clock. */
export const MUCH_EFFORT = 2048;
