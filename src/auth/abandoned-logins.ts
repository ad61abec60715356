/** Logins whose connections are gone must not keep all that these said for as long as their verdict takes. */

const SWEEP_EVERY = 64;

/** Returns what to call for each login that begins to wait: `sweep` runs seldom enough that it may look at all of them. */
export function sweeper(sweep: () => void): () => void {
  let asked = 0;
  return () => {
    if (++asked % SWEEP_EVERY === 0) sweep();
  };
}
