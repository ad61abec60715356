/**
 * Arithmetic for the limits of accounts, users and links. As in nats-server, only -1 means
 * unlimited; a lower number allows nothing.
 */
export const NO_LIMIT = -1;

export function isBeyond(limit: number, count: number): boolean {
  return limit !== NO_LIMIT && count > limit;
}

/** The smallest of these limits. */
export function leastOf(...limits: readonly number[]): number {
  const set = limits.filter((limit) => limit !== NO_LIMIT);
  return set.length === 0 ? NO_LIMIT : set.reduce((a, b) => Math.min(a, b));
}
