/** Finds the revocations that a hub would lose, as with an archive from an office that was restored from a backup. */
import { type Claims, membersOf } from "../../../auth/claims/members.ts";
import { unverifiedClaims } from "../../../auth/index.ts";
import { tokensOf } from "../../../config/language/tokens.ts";
import { printable } from "../../../core/index.ts";

export const ACCOUNTS = "accounts.conf";

interface Account {
  readonly name: string;
  /** By a user's key or `*`, the date up to which its logins are refused. */
  readonly revocations: Claims;
}

/** It reads the JWTs in a text, so a mistake elsewhere in the configuration cannot hide a revocation. */
export function accountsIn(text: string): Map<unknown, Account> {
  const accounts = new Map<unknown, Account>();
  for (const token of tokensOf(text)) {
    const { sub, name, nats } = membersOf(unverifiedClaims(token.text));
    if (sub !== undefined)
      accounts.set(sub, {
        name: String(name),
        revocations: membersOf(membersOf(nats)["revocations"]),
      });
  }
  return accounts;
}

export const covers = (revocations: Claims, user: string, date: number): boolean =>
  [user, "*"].some((one) => Number(revocations[one]) >= date);

export const revokeCommand = (fleet: string, account: string, user: string, date: number): string =>
  user === "*"
    ? `nsc revocations add-user --account ${word(account)} --user-public-key '*' --at ${date}`
    : `frond auth user revoke ${word(user)} ${word(account)} --operator ${word(fleet)}`;

/** Compares two texts of `accounts.conf`, and returns a refusal if the second lets a revoked login in again. */
export function lostRevocations(installed: string, next: string, fleet: string): string[] {
  const after = accountsIn(next);
  const commands = [...accountsIn(installed)].flatMap(([key, { name, revocations }]) => {
    const kept = after.get(key)?.revocations;
    // An account that is gone admits nobody.
    if (kept === undefined) return [];
    return Object.entries(revocations)
      .filter(([user, date]) => !covers(kept, user, Number(date)))
      .map(([user, date]) => revokeCommand(fleet, name, user, Number(date)));
  });
  if (commands.length === 0) return [];
  const text =
    "The archive lacks revocations that this hub has, so revoked logins would work again. The office may have been restored from a backup. Run this there, and install the new archive:";
  return [[text, ...commands, `frond fleet create ${word(fleet)}`].join("\n  ")];
}

/** The user pastes these commands into a shell. */
const word = (text: string): string =>
  /^[\w.-]+$/.test(text) ? text : `'${printable(text).replaceAll("'", String.raw`'\''`)}'`;
