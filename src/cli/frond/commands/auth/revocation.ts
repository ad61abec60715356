/**
 * A revocation covers the JWTs that were issued up to its date, so a JWT with a new date would let
 * a revoked user in again. This file chooses dates that keep a revocation in force.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { WholeJwt } from "../../../../auth/index.ts";
import type { Entry } from "../../client/nsc-store.ts";
import { type Claims, membersOf, nowSeconds } from "./claims.ts";

/** The Unix time up to which the user is revoked, or null if its stored JWT is newer than that. */
export function revokedAt(account: Entry, user: WholeJwt): number | null {
  const revocations = membersOf(account.token.nats["revocations"]);
  const at = Math.max(...[user.subject, "*"].map((key) => Number(revocations[key] ?? -1)));
  return at >= user.issuedAt ? at : null;
}

/** The `iat` for another JWT of this user. A revoked user keeps its date, and so stays revoked. */
export function issueDate(account: Entry, user: WholeJwt, reinstates = false): number {
  const revoked = revokedAt(account, user);
  if (revoked === null) return Math.max(nowSeconds(), user.issuedAt);
  return reinstates ? Math.max(nowSeconds(), revoked + 1) : user.issuedAt;
}

/** A date that covers every JWT of this user. A reinstated one may be dated after the present. */
function revocationDate(account: Entry, user: WholeJwt): number {
  return Math.max(nowSeconds(), revokedAt(account, user) ?? user.issuedAt);
}

/** A user to revoke. A hub knows only the key, and a restored store may lack its JWT. */
export interface RevokedUser {
  readonly key: string;
  readonly token: WholeJwt | undefined;
}

/** The account's revocations, with these users added. */
export function revocationsWith(account: Entry, users: readonly RevokedUser[]): Claims {
  const all = { ...membersOf(account.token.nats["revocations"]) };
  for (const { key, token } of users)
    all[key] = token
      ? revocationDate(account, token)
      : Math.max(nowSeconds(), Number(all[key] ?? 0));
  return all;
}

/**
 * Waits up to a second, so that the account's next JWT is newer than its stored one. Servers let
 * two JWTs from the same second replace each other, which would undo a revocation.
 */
export async function waitForLaterDate(account: Entry): Promise<void> {
  while (nowSeconds() === account.token.issuedAt) await sleep(1000 - (Date.now() % 1000));
}
