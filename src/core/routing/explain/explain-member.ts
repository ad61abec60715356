/**
 * Explains whether a message reaches another cluster member. A message takes one hop, to the member
 * whose client or leaf node subscribed, and is never forwarded to a third.
 */
import { goQuote, type Latin1, latin1ToUtf8, quoteText } from "../../bytes/ascii.ts";
import type { RouteOptions } from "../../contract/options.ts";
import type { Account } from "../../model/account/account.ts";
import type { Member } from "../../model/link/members.ts";
import { ISOLATED, NO_CLUSTER } from "../../model/interest/member-interest.ts";
import { gather, some, type Task } from "../../contract/task.ts";
import type { Link } from "../../model/link/link.ts";
import { isSubset } from "../../subject/subject.ts";
import type { Reason } from "./explain-rules.ts";
import { listed, type Verdict } from "./explain.ts";

export interface MemberExplanation {
  readonly member: Member;
  /** The connection that the account uses. */
  readonly link: Link | null;
  readonly out: Verdict;
  readonly in: Verdict;
}

export function* explainMember(
  account: Account,
  subject: Latin1,
  member: Member,
  options: RouteOptions,
): Task<MemberExplanation> {
  const link = member.routeOf(account, options);
  if (link === null) {
    const text = `there is no connection for account ${quoteText(account.name)} yet`;
    const down = stopped("link-state", text);
    return { member, link, out: down, in: down };
  }
  const out = yield* explainOut(account, subject, member, link);
  return { member, link, out, in: yield* explainIn(account, subject, member, link) };
}

function* explainOut(account: Account, subject: Latin1, member: Member, link: Link): Task<Verdict> {
  if (link.route?.exportFilter?.allows(subject) === false) {
    return stopped("export", `cluster { permissions { export } } forbids ${goQuote(subject)}`);
  }
  const [origins, groups] = [new Set<Latin1>(), new Set<Latin1>()];
  yield* account.sublist.eachMatching(subject, (sub) => {
    if (sub.link.route?.remoteId !== member.id) return;
    origins.add(sub.origin);
    groups.add(sub.queue);
  });
  if (groups.size === 0) {
    const what = `no client or leaf node there has asked for ${goQuote(subject)}`;
    return stopped("no-interest", `${quoteText(member.name)}: ${what}`);
  }
  const notes: string[] = [];
  if (!origins.has("")) {
    origins.delete(NO_CLUSTER as Latin1);
    origins.delete(ISOLATED as Latin1);
    const names = origins.size === 0 ? "" : `: ${listed(origins, latin1ToUtf8)}`;
    notes.push(`for leaf nodes behind it${names}`);
  }
  if (!groups.has("")) {
    const names = listed(groups, goQuote);
    notes.push(`for queue group ${names} alone: each message goes to one of its members anywhere`);
  }
  return { crosses: true, reasons: [], note: notes.join("; ") };
}

function* explainIn(account: Account, subject: Latin1, member: Member, link: Link): Task<Verdict> {
  const announced = yield* gather(account.interest.members?.announced() ?? [], (entry) =>
    isSubset(subject, entry.subject) ? entry : undefined,
  );
  const filter = link.route?.importFilter ?? null;
  const isImported = (entry: { subject: Latin1 }): boolean =>
    filter === null || (filter.allowsOnRoute(entry.subject) && filter.allows(subject));
  if (yield* some(announced, isImported)) return { crosses: true, reasons: [], note: "" };
  if (announced.length > 0) {
    const text = `cluster { permissions { import } } keeps it from ${quoteText(member.name)}`;
    return stopped("import", `there is interest here, but ${text}`);
  }
  let wanted = 0;
  yield* account.sublist.eachMatching(subject, () => wanted++);
  if (wanted > 0) {
    const rule = "a message takes one hop inside a cluster";
    return stopped("one-hop", `only other members or a hub subscribe to the subject, and ${rule}`);
  }
  return stopped("no-interest", "no subscription on this server matches the subject");
}

export function stopped(rule: Reason["rule"], text: string): Verdict {
  const reason: Reason = { rule, text, entry: "", list: null, source: null };
  return { crosses: false, reasons: [reason], note: "" };
}
