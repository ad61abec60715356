/**
 * Explains whether a message crosses a leaf link. It makes the same decisions as delivery and
 * interest propagation, but names every rule that blocks the message. It is not on the hot path.
 *
 * "out" is a message that a local client publishes; "in" is one published at the peer.
 */
import type { Account } from "../../model/account/account.ts";
import { goQuote, type Latin1, quoteText } from "../../bytes/ascii.ts";
import { each, gather, type Task } from "../../contract/task.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { hasWildcard, isSubset } from "../../subject/subject.ts";
import { receiveRule, sendRule, type Reason } from "./explain-rules.ts";
import type { InterestEntry } from "../../model/interest/interest.ts";

export interface Verdict {
  readonly crosses: boolean;
  /** All reasons that block the message, the decisive one first. Empty if it crosses. */
  readonly reasons: readonly Reason[];
  /** A caveat about a message that crosses, or "". */
  readonly note: string;
}

export interface LinkExplanation {
  readonly link: Link;
  readonly out: Verdict;
  readonly in: Verdict;
}

/** One entry for each leaf link of the account. `subject` is a literal, as latin1 text. */
export function* explain(account: Account, subject: Latin1): Task<readonly LinkExplanation[]> {
  const matching: Subscription[] = [];
  yield* account.sublist.eachMatching(subject, (sub) => matching.push(sub));
  const entries = yield* gather(account.interest.entries(), (entry) =>
    !entry.isLds && isSubset(subject, entry.subject) ? entry : undefined,
  );
  const explained: LinkExplanation[] = [];
  for (const link of account.leaves) {
    const out = yield* explainOut(link, subject, matching);
    explained.push({ link, out, in: yield* explainIn(link, subject, entries) });
    yield;
  }
  return explained;
}

/** `matching`: the subscriptions of the account that match the subject. */
function* explainOut(
  link: Link,
  subject: Latin1,
  matching: readonly Subscription[],
): Task<Verdict> {
  const state = stateReason(link);
  if (state !== null) return stopped([state]);
  const reasons: Reason[] = [];
  const rule = sendRule(link, subject);
  if (rule !== null) reasons.push(rule);
  const there = yield* gather(matching, (sub) => (sub.link === link ? sub : undefined));
  if (there.length === 0) reasons.push(noInterestThere(link, subject));
  const groups = new Set<Latin1>();
  yield* each(there, ({ queue }) => groups.add(queue));
  if (there.length === 0 || groups.has("")) return stopped(reasons, slowNote(link));
  const members = yield* gather(matching, (sub) =>
    sub.link !== link && groups.has(sub.queue) ? sub : undefined,
  );
  const here = new Set<Latin1>();
  yield* each(members, (sub) => sub.link.kind.isServer || here.add(sub.queue));
  if (here.size === groups.size) {
    const names = listed(groups, goQuote);
    const text = `only queue group ${names} is asked for there, and its members here come first`;
    reasons.push({ ...OF_ROUTING, rule: "queue-group", text });
  }
  const note =
    members.length > here.size
      ? "other links have members of the same queue group: each message goes to one of them"
      : slowNote(link);
  return stopped(reasons, note);
}

/** A note if the link has dropped messages because it was too slow, or "". */
function slowNote(link: Link): string {
  const dropped = link.paced?.droppedMsgs ?? 0;
  return dropped === 0 ? "" : `the link was too slow at times: ${dropped} messages were dropped`;
}

/** `entries`: the interest of the account that covers the subject. */
function* explainIn(link: Link, subject: Latin1, entries: readonly InterestEntry[]): Task<Verdict> {
  const state = stateReason(link);
  if (state !== null) return stopped([state]);
  const rule = receiveRule(link, subject);
  const reasons = rule === null ? [] : [rule];
  const slot = link.leaf?.slot ?? -1;
  let isAnnounced = false;
  let own: InterestEntry | undefined;
  yield* each(entries, (entry) => {
    isAnnounced ||= entry.announcedTo(slot) > 0;
    if (entry.local > 0) own ??= entry;
  });
  if (isAnnounced) return stopped(reasons);
  const first = own ?? entries[0];
  if (first === undefined) {
    const text = `no subscription on this server matches ${goQuote(subject)}`;
    reasons.push({ ...OF_ROUTING, rule: "no-interest", text });
  } else {
    const why = whyNotAnnounced(link, first, rule !== null);
    if (why !== null) reasons.push(why);
  }
  return stopped(reasons);
}

function stateReason(link: Link): Reason | null {
  if (link.state === "active" && link.isRegistered) return null;
  const state = link.state === "active" ? "handshake" : link.state;
  return { ...OF_ROUTING, rule: "link-state", text: `the link is not up (${state})` };
}

function noInterestThere(link: Link, subject: Latin1): Reason {
  const isolated =
    link.leaf?.remote?.requestIsolation === true
      ? "; request_isolation keeps the interest of other leaves from us"
      : "";
  return {
    ...OF_ROUTING,
    rule: "no-interest",
    text: `${peerName(link)} has no subscription that matches ${goQuote(subject)}${isolated}`,
  };
}

/**
 * Why the interest was not announced; mirrors `InterestTable.wanted`. `denied` means that a rule
 * against the subject was already reported.
 */
function whyNotAnnounced(link: Link, entry: InterestEntry, denied: boolean): Reason | null {
  const leaf = link.leaf;
  if (leaf === null) return null;
  const interest = `the interest in ${goQuote(entry.subject)} here`;
  const reason = (rule: Reason["rule"], text: string): Reason => ({ ...OF_ROUTING, rule, text });
  if (entry.local === 0 && entry.imported === 0) {
    const others = [...(entry.leaves ?? [])].flatMap(([other]) => (other === link ? [] : other));
    if (others.length === 0) {
      return reason(
        "echo",
        `${interest} is only that of this link or its spool, and nothing is sent back to its origin`,
      );
    }
    if (leaf.isolated) {
      return reason(
        "isolation",
        `${interest} is of other leaves, and this link is isolated from it`,
      );
    }
    if (leaf.isSpoke && others.every((other) => other.leaf?.isSpoke === true)) {
      return reason(
        "hub-interest",
        `${interest} came from another hub, which hubs are not told of`,
      );
    }
    const cluster = leaf.remoteCluster;
    if (cluster !== "" && others.every((other) => other.leaf?.remoteCluster === cluster)) {
      return reason(
        "same-cluster",
        `${interest} is of links to the same cluster ${quoteText(cluster)}`,
      );
    }
  }
  if (denied) return null;
  const rule = receiveRule(link, entry.subject, true);
  if (rule !== null) return rule;
  const shape = hasWildcard(entry.subject)
    ? ": the wildcard is neither inside an allowed entry nor covers one"
    : "";
  return reason("not-announced", `${interest} was not announced to ${peerName(link)}${shape}`);
}

export function peerName(link: Link): string {
  return link.name === "" ? "the other end" : quoteText(link.name);
}

function stopped(reasons: readonly Reason[], note = ""): Verdict {
  return { crosses: reasons.length === 0, reasons, note: reasons.length === 0 ? note : "" };
}

const OF_ROUTING = { entry: "", list: null, source: null } as const;

const MAX_LISTED = 8;

/** The first few names, and how many more there are. */
export function listed(names: ReadonlySet<Latin1>, show: (name: Latin1) => string): string {
  const shown: string[] = [];
  for (const name of names) if (shown.push(show(name)) === MAX_LISTED) break;
  const more = names.size - shown.length;
  return `${shown.join(", ")}${more === 0 ? "" : ` and ${more} more`}`;
}
