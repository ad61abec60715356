/** Describes the failed logins at several addresses in one line. */

/** Addresses with the same reason share an entry, so that a long list stays short. */
export function failuresText(
  reasons: Iterable<readonly [address: string, reason: string]>,
): string {
  const byReason = new Map<string, string[]>();
  for (const [address, reason] of reasons)
    byReason.set(reason, [...(byReason.get(reason) ?? []), address]);
  return [...byReason]
    .map(([reason, addresses]) => `${addresses.join(", ")}: ${reason}`)
    .join("; ");
}
