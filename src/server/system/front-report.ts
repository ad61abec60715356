/** What a front adds to an account's STATZ. A fleet's office connects to no front, so it can learn this in no other way. */
import { rfc3339 } from "../../core/index.ts";
import type { JsonObject, MonitorState } from "../../monitoring/index.ts";

export function frontReport(state: MonitorState, accounts: readonly string[]): JsonObject {
  if (!state.front) return {};
  const { config } = state;
  // These ports have the fleet's certificate. The others may have a public one, which is renewed later than the office warns.
  const [expires = null] = [config, config.cluster]
    .flatMap((port) => port?.tlsCertNotAfter ?? [])
    .toSorted((a, b) => a - b);
  const facts = accounts.length === 1 ? state.account(accounts[0] ?? "") : null;
  const times = [...(facts?.revokedUsers.values() ?? [])];
  const newest = times.reduce((latest, time) => Math.max(latest, time), 0);
  return {
    front_members: [...(state.front.memberNames ?? [])],
    ...(expires !== null && { tls_cert_not_after: rfc3339(expires) }),
    ...(facts && { front_revocations: { count: times.length, newest } }),
  };
}
