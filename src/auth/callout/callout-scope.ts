/** Decides which logins bypass a configured auth callout. */
import { type CalloutScope, GLOBAL_ACCOUNT } from "../users/users.ts";

interface CheckedLogin {
  readonly kind: "client" | "leaf";
  readonly userId: string;
  /** Null if the configuration refuses the login. */
  readonly account: string | null;
}

/** Why the callout is not asked about a login, or null if it is asked. */
export function calloutExemption(
  { authUsers, allowedAccounts }: CalloutScope,
  { kind, userId, account }: CheckedLogin,
  systemAccount: string,
): "account" | "service" | "system" | null {
  const isLimited = allowedAccounts.length > 0;
  const isInNamedAccount = kind === "client" && account !== null && account !== GLOBAL_ACCOUNT;
  if (isLimited && isInNamedAccount && !allowedAccounts.includes(account)) return "account";
  if (userId !== "" && authUsers.includes(userId)) return "service";
  // Administrators can log in while the service is down. nats-server sends a request for them too.
  return !isLimited && account === systemAccount ? "system" : null;
}
