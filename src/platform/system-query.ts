/**
 * Queries about the machine that may fail: a sandbox can block the system call, and a process
 * without free file descriptors cannot read `/proc`. Such a failure must not stop the server.
 */

/** The result of `query`, or `fallback` if it throws. */
export function querySystem<T>(query: () => T, fallback: T): T {
  try {
    return query();
  } catch {
    return fallback;
  }
}
