/**
 * nats-server replaces its revocations with those of a pushed JWT. A push from a key store that was
 * restored from a backup would therefore admit the logins that have been revoked since.
 */
import { isKeyId, unverifiedClaims } from "../../../../../auth/index.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import { covers, revokeCommand } from "../../../../../office/setup/install/revocations.ts";
import { OFFICE_USER } from "../../../../../office/setup/office.ts";
import { hubName, type Plan } from "../../../../../office/setup/plan.ts";
import type { Link } from "../../../client/connect.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { type Claims, membersOf } from "../../auth/claims.ts";
import type { Place } from "../../auth/issuer.ts";
import { answersOf, type NotSaved, serverSubject } from "./revocation-requests.ts";

/** Resolves with a refusal if a push would lift a revocation at a member. */
export async function checkMembers(
  link: Link,
  { record, dir }: FleetFolder,
  { store, operator, account }: Place,
): Promise<NotSaved | null> {
  const kept = membersOf(account.token.nats["revocations"]);
  const lost = new Map<string, number>();
  for (const revocations of await revocationsOfMembers(link, record, account.token.subject))
    for (const [key, date] of Object.entries(revocations))
      if (!covers(kept, key, Number(date)))
        lost.set(key, Math.max(Number(date), lost.get(key) ?? 0));
  if (lost.size === 0) return null;
  // `frond fleet revoke` takes any number of keys, but neither `*` nor the office's own.
  const office = store.findUser(operator.name, account.name, OFFICE_USER)?.token.subject;
  const isPlain = (key: string): boolean => isKeyId(key, "user") && key !== office;
  return {
    reason:
      "nothing was sent, because the key store lacks revocations that a member of the cluster has. It may be from a backup. If you have undone them on purpose, first install each machine's archive with --force",
    commands: [
      ...[...lost]
        .filter(([key]) => !isPlain(key))
        .map(([key, date]) => revokeCommand(operator.name, account.name, key, date)),
      ["frond fleet revoke", shellWord(dir), ...[...lost.keys()].filter(isPlain)].join(" "),
    ],
  };
}

/**
 * Asks every member, because one that has restarted knows only its archive. One that has not loaded
 * the account answers with an error, and has nothing to lose. A front keeps what it has saved.
 */
async function revocationsOfMembers(link: Link, plan: Plan, account: string): Promise<Claims[]> {
  const members = plan.hubs.map((hub) => hubName(plan, hub));
  const fronts = (plan.fronts ?? []).map((front) => hubName(plan, front));
  const query = JSON.stringify({ account });
  const answers = await answersOf(link, serverSubject("PING", "ACCOUNTZ"), query, (all) =>
    members.every((name) => all.has(name)),
  );
  return [...answers.values()]
    .filter(({ name, fault }) => fault === null && !fronts.includes(name))
    .map(({ data }) => unverifiedClaims(String(membersOf(data["account_detail"])["jwt"])))
    .map((claims) => membersOf(membersOf(claims?.["nats"])["revocations"]));
}
