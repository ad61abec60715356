/**
 * nats-server replaces its revocations with those of a pushed JWT. A push from a key store that was
 * restored from a backup would therefore admit the logins that have been revoked since.
 */
import { isKeyId, unverifiedClaims } from "../../../../../auth/index.ts";
import { someOf } from "../../../../../office/manager/words.ts";
import type { FleetFolder } from "../../../../../office/setup/folder.ts";
import { covers, revokeCommand } from "../../../../../office/setup/install/revocations.ts";
import { OFFICE_USER } from "../../../../../office/setup/office.ts";
import { hubName, type Plan } from "../../../../../office/setup/plan.ts";
import type { Link } from "../../../client/connect.ts";
import { shellWord } from "../../../text/shell-words.ts";
import { type Claims, membersOf } from "../../auth/claims.ts";
import type { Place } from "../../auth/issuer.ts";
import { answersOf, ask, type NotSaved, serverSubject } from "./revocation-requests.ts";

/** Resolves with a refusal if a push would lift a revocation at a member, or might do so at a silent one. */
export async function checkMembers(
  link: Link,
  { record, dir }: FleetFolder,
  { store, operator, account }: Place,
): Promise<NotSaved | null> {
  const kept = membersOf(account.token.nats["revocations"]);
  const lost = new Map<string, number>();
  const { lists, silent } = await revocationsOfMembers(link, record, account.token.subject);
  for (const revocations of lists)
    for (const [key, date] of Object.entries(revocations))
      if (!covers(kept, key, Number(date)))
        lost.set(key, Math.max(Number(date), lost.get(key) ?? 0));
  if (lost.size === 0) return silent.length === 0 ? null : silenceOf(link, silent);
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

const silenceOf = ({ target }: Link, names: readonly string[]): NotSaved => ({
  reason: `nothing was sent, because ${someOf(names)} did not answer within ${target.globals.timeoutMs / 1000}s, but is still in the cluster, and a push could undo its revocations. Wait until it answers or has lost its routes, or stop it`,
  mayPass: true,
});

/**
 * Asks every member that a push would reach, because one that has restarted knows only its archive. One
 * that has not loaded the account answers with an error, and has nothing to lose. A front keeps what it has saved.
 */
async function revocationsOfMembers(
  link: Link,
  plan: Plan,
  account: string,
): Promise<{ lists: Claims[]; silent: string[] }> {
  const fronts = (plan.fronts ?? []).map((front) => hubName(plan, front));
  const members = async (): Promise<string[]> =>
    (await reachedServers(link)).filter((name) => !fronts.includes(name));
  const [awaited, query] = [await members(), JSON.stringify({ account })];
  const answers = await answersOf(link, serverSubject("PING", "ACCOUNTZ"), query, (all) =>
    awaited.every((name) => all.has(name)),
  );
  const lists = [...answers.values()]
    .filter(({ name, fault }) => fault === null && !fronts.includes(name))
    .map(({ data }) => unverifiedClaims(String(membersOf(data["account_detail"])["jwt"])))
    .map((claims) => membersOf(membersOf(claims?.["nats"])["revocations"]));
  // A member may have joined or left during the wait.
  return { lists, silent: (await members()).filter((name) => !answers.has(name)) };
}

/** A message crosses one route at most, so a push reaches only the dialled server and the ends of its routes. */
async function reachedServers(link: Link): Promise<string[]> {
  const { server_id: id = "", server_name: own = "" } = link.nc.info ?? {};
  const { routes } = await ask(link, id, serverSubject(id, "ROUTEZ"), "");
  const others = (Array.isArray(routes) ? routes : []).map(
    (route) => membersOf(route)["remote_name"],
  );
  return [...new Set([own, ...others.filter(Boolean).map(String)])];
}
