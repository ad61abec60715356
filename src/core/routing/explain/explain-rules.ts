/**
 * Finds the rule that blocks a subject on a leaf link: the remote's lists, the user's permissions,
 * the permissions from the hub, or a JetStream domain border. Filters merge these lists; this file
 * separates them again.
 */
import { goQuote, type Latin1, quoteText, utf8ToLatin1 } from "../../bytes/ascii.ts";
import { parseRule, type SubjectFilter } from "../../model/link/permissions.ts";
import type { SubjectRules } from "../../contract/contract.ts";
import { isAwaited } from "../replies/reply-prefixes.ts";
import { permittedAs } from "../../subject/gateway-reply.ts";
import type { Link } from "../../model/link/link.ts";
import type { RemoteSpec } from "../../contract/remote-spec.ts";
import { originalsOf } from "../../subject/mqtt-subjects.ts";
import { isSubset } from "../../subject/subject.ts";

export type RuleName =
  | "link-state"
  | "no-interest"
  | "not-announced"
  | "queue-group"
  | "echo"
  | "isolation"
  | "hub-interest"
  | "same-cluster"
  | "one-hop"
  | "jetstream-domain"
  | "deny_exports"
  | "deny_imports"
  | "allow_exports"
  | "allow_imports"
  /** The permissions of an accepted link's user. */
  | "publish"
  | "subscribe"
  /** The permissions that the hub announced for our user. */
  | "export"
  | "import";

/** Where a rule is defined: in a remote's options, on a local user, or on the peer. */
type RuleSource =
  | { readonly kind: "remote"; readonly id: string }
  | { readonly kind: "user"; readonly label: string }
  | { readonly kind: "peer" };

export interface Reason {
  readonly rule: RuleName;
  /** The list entry that blocks the subject; "" if the cause is a missing allow entry. */
  readonly entry: string;
  readonly list: "allow" | "deny" | null;
  readonly source: RuleSource | null;
  /** One sentence without a full stop. */
  readonly text: string;
}

export type RemoteLists = Pick<
  RemoteSpec,
  "id" | "denyExports" | "denyImports" | "allowExports" | "allowImports"
>;

/** The rule in the remote's options that blocks the subject, or null. Needs no live link. */
export function remoteRule(
  remote: RemoteLists,
  direction: "out" | "in",
  subject: Latin1,
): Reason | null {
  const out = direction === "out";
  const source = { kind: "remote", id: remote.id } as const;
  const entry = denying(out ? remote.denyExports : remote.denyImports, subject);
  if (entry !== null) {
    const rule = out ? "deny_exports" : "deny_imports";
    const text = `${rule} of the remote holds ${quoteText(entry)}`;
    return { rule, entry, list: "deny", source, text };
  }
  const allow = out ? remote.allowExports : remote.allowImports;
  if (allow === null || covering(allow, subject) !== null) return null;
  const rule = out ? "allow_exports" : "allow_imports";
  const text = `${rule} of the remote has no entry for ${goQuote(subject)}`;
  return { rule, entry: "", list: "allow", source, text };
}

/** The rule that blocks sending a subject to the peer, or null. */
export function sendRule(link: Link, full: Latin1): Reason | null {
  const leaf = link.leaf;
  if (leaf === null) return null;
  const filter = leaf.sendFilter;
  const subject = judged(filter, full);
  if (filter !== null && !filter.allows(full)) return blame(link, "out", subject, filter.rules);
  return leaf.quietSend === null ? null : domainRule(leaf.quietSend.rules, subject);
}

/**
 * The rule that blocks receiving a subject from the peer, or null. With `announcing`, the subject
 * is that of a subscription, and the JetStream domain border applies to hubs too.
 */
export function receiveRule(link: Link, full: Latin1, announcing = false): Reason | null {
  const leaf = link.leaf;
  if (leaf === null || isAwaited(link, full)) return null;
  const filter = leaf.receiveFilter;
  const subject = announcing ? full : judged(filter, full);
  if (filter !== null) {
    const passes = announcing ? filter.allowsAnnouncement(full) : filter.allows(full);
    if (!passes) return blame(link, "in", subject, filter.rules);
  }
  const quiet = leaf.isSpoke || announcing ? leaf.quietReceive : null;
  return quiet === null ? null : domainRule(quiet.rules, subject);
}

/**
 * The subject to blame for a denial: the part behind a gateway prefix, or else the whole subject.
 */
function judged(filter: SubjectFilter | null, full: Latin1): Latin1 {
  const subject = permittedAs(full);
  return filter === null || !filter.allows(subject) || filter.allows(full) ? subject : full;
}

function domainRule(rules: SubjectRules, subject: Latin1): Reason | null {
  const entry = denying(rules.deny, subject);
  if (entry === null) return null;
  const text = `${quoteText(entry)} stays in its JetStream domain, as the two ends are in different ones`;
  return { rule: "jetstream-domain", entry, list: "deny", source: null, text };
}

/** Finds which of the merged lists made a filter deny the subject. */
function blame(link: Link, direction: "out" | "in", subject: Latin1, merged: SubjectRules): Reason {
  const remote = link.leaf?.remote ?? null;
  if (remote !== null) {
    const own = remoteRule(remote, direction, subject);
    if (own !== null) return own;
    const rule = direction === "out" ? "export" : "import";
    const who = `the ${rule} permission that the hub gives our user`;
    return listReason(rule, { kind: "peer" }, who, merged, subject);
  }
  const rule = direction === "out" ? "subscribe" : "publish";
  const label = link.user?.identity ?? "";
  const own = link.permissions?.source[rule] ?? null;
  const who = `the ${rule} permission of the link's user${label === "" ? "" : ` ${label}`}`;
  if (own !== null && !passes(own, subject)) {
    return listReason(rule, { kind: "user", label }, who, own, subject);
  }
  const entry = direction === "out" ? denying(merged.deny, subject) : null;
  if (entry !== null) {
    const text = `deny_imports of the leaf holds ${quoteText(entry)}`;
    return { rule: "deny_imports", entry, list: "deny", source: { kind: "peer" }, text };
  }
  const text = `${who} is for answers to requests alone (allow_responses)`;
  return { rule, entry: "", list: null, source: { kind: "user", label }, text };
}

function listReason(
  rule: RuleName,
  source: RuleSource,
  who: string,
  rules: SubjectRules,
  subject: Latin1,
): Reason {
  const entry = denying(rules.deny, subject);
  if (entry !== null) {
    return { rule, entry, list: "deny", source, text: `${who} denies ${quoteText(entry)}` };
  }
  const text = `${who} does not allow ${goQuote(subject)}`;
  return { rule, entry: "", list: "allow", source, text };
}

function passes(rules: SubjectRules, subject: Latin1): boolean {
  if (denying(rules.deny, subject) !== null) return false;
  const allow = rules.allow ?? [];
  return allow.length === 0 || allow.some((entry) => isSubset(subject, parseRule(entry).subject));
}

/** The first entry that covers the subject; those for queue groups alone do not count. */
function covering(entries: readonly string[], subject: Latin1): string | null {
  return entries.find((entry) => isSubset(subject, utf8ToLatin1(entry))) ?? null;
}

/** Like `covering`, for a deny list, which also covers the MQTT copies of its subjects. */
function denying(entries: readonly string[], subject: Latin1): string | null {
  const found = [subject, ...originalsOf(subject)].map((one) => covering(entries, one));
  return found.find((entry) => entry !== null) ?? null;
}
