/** Schedules the cleanup of pending logins whose connections have closed, to free their input. */

const SWEEP_EVERY = 64;

/** Returns a function to call for each new pending login. Every 64th call runs `sweep`. */
export function sweeper(sweep: () => void): () => void {
  let calls = 0;
  return () => {
    if (++calls % SWEEP_EVERY === 0) sweep();
  };
}
