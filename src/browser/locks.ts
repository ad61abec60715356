/** Web Locks, with which the tabs and workers of a site agree on who uses a name. */

export type Unlock = () => void;

/** After a reload, the previous page may hold its locks for a moment. */
const RELOAD_TIME = 300;

/** Pages without HTTPS have none. */
export const hasLocks = (): boolean => globalThis.navigator?.locks !== undefined;

/** Resolves with null if `options` end the attempt. The browser releases a lock when its page ends. */
export function lock(name: string, options: LockOptions): Promise<Unlock | null> {
  return new Promise((resolve, reject) => {
    const hold = (granted: Lock | null): Promise<void> | void =>
      granted === null ? resolve(null) : new Promise((release) => resolve(release));
    navigator.locks
      .request(name, options, hold)
      .catch((error: Error) => (options.signal?.aborted ? resolve(null) : reject(error)));
  });
}

/** Locks the first free name of `base`, `base~2`, `base~3` and so on. */
export async function lockFirstFree(base: string): Promise<{ suffix: string; unlock: Unlock }> {
  for (let number = 1; ; number++) {
    const suffix = number === 1 ? "" : `~${number}`;
    let unlock = await lock(base + suffix, { ifAvailable: true });
    if (number === 1) unlock ??= await lock(base, { signal: AbortSignal.timeout(RELOAD_TIME) });
    if (unlock !== null) return { suffix, unlock };
  }
}
