/**
 * Says from the rules alone who must get a message and who must not. It shares no code with the
 * server, and compares patterns by the subjects that they match.
 */
import { type Client, type Rules, type Scenario, subjectsOf } from "./scenario.ts";

/** `either`: the rules permit the message, but do not promise that its interest is announced. */
type Verdict = "once" | "never" | "either";

export interface Subscription {
  readonly client: Client;
  readonly pattern: string;
  readonly queue: string;
  /** The subscribe permissions that the client has had, with the current ones last. */
  readonly rules: readonly Rules[];
  /** The subjects that it received, by payload. */
  readonly received: ReadonlyMap<string, readonly string[]>;
}

/** One more token, and one more level, than any pattern names. */
const ALL_SUBJECTS = subjectsOf(["a", "b", "c"], 4);

const expressions = new Map<string, RegExp>();

function matches(pattern: string, subject: string): boolean {
  if (!expressions.has(pattern)) {
    const source = pattern.replaceAll(".", "\\.").replaceAll("*", "[^.]+").replace(">", ".+");
    expressions.set(pattern, new RegExp(`^${source}$`));
  }
  return expressions.get(pattern)?.test(subject) === true;
}

const covering = new Map<string, boolean>();

function covers(wide: string, narrow: string): boolean {
  const key = `${wide} ${narrow}`;
  if (!covering.has(key)) {
    const isCovered = ALL_SUBJECTS.every((one) => !matches(narrow, one) || matches(wide, one));
    covering.set(key, isCovered);
  }
  return covering.get(key) === true;
}

/** The queue groups of the entries that cover a pattern, with "" for a plain entry. */
const queuesOf = (entries: readonly string[], pattern: string): string[] =>
  entries.flatMap((entry) => {
    const [subject = "", queue = ""] = entry.split(" ");
    return covers(subject, pattern) ? [queue] : [];
  });

/** Whether one allow entry covers all of a subject or pattern, and no deny entry does. */
function permits({ allow, deny }: Rules, pattern: string, queue = ""): boolean {
  const applies = (name: string): boolean => name === "" || name === queue;
  const isAllowed = allow.length === 0 || queuesOf(allow, pattern).some(applies);
  return isAllowed && !queuesOf(deny, pattern).some(applies);
}

/** Whether the subscription exists. Allow entries that name groups exclude all other groups. */
function isAccepted({ rules, pattern, queue }: Subscription): boolean {
  return rules.every((one) => {
    const named = queue === "" ? [] : queuesOf(one.allow, pattern).filter((name) => name !== "");
    return permits(one, pattern, queue) && (named.length === 0 || named.includes(queue));
  });
}

/** The subject in the receiver's account, or null if the message does not enter that account. */
function subjectFor(to: Client, from: Client, subject: string): string | null {
  if (to.account === from.account) return subject;
  return from.account === "A" && subject.startsWith("a.") ? `b${subject.slice(1)}` : null;
}

/** The links between two clients. `local` is the subject in the receiver's account. */
function pathVerdict(
  { isolate, routes }: Scenario,
  from: Client,
  { client: to, pattern }: Subscription,
  subject: string,
  local: string,
): Verdict {
  const [up, down] = [from.node.site, to.node.site];
  if (routes !== null && from.node !== to.node) {
    const both = [routes.import, routes.export];
    if (!both.every((one) => permits(one, subject))) return "never";
    const isAnnounced = local === subject && both.every((one) => permits(one, pattern));
    return isAnnounced ? "once" : "either";
  }
  if (up === down) return "once";
  if (
    up &&
    !(permits(up.publish, subject) && permits({ allow: [], deny: up.denyExports }, subject))
  )
    return "never";
  if (
    down &&
    !(permits(down.subscribe, local) && permits({ allow: [], deny: down.denyImports }, local))
  )
    return "never";
  if (up === null || down === null) return "once";
  // A gateway does not say whether a message came from a leaf node.
  if (isolate || down.requestsIsolation)
    return from.node.cluster === to.node.cluster ? "never" : "either";
  return up.requestsIsolation ? "either" : "once";
}

/** The violations of the rules by one message. `id` is its payload. */
export function faultsOf(
  scenario: Scenario,
  subs: readonly Subscription[],
  { from, subject, id }: { readonly from: Client; readonly subject: string; readonly id: string },
): string[] {
  const faults: string[] = [];
  const groups = new Map<string, { copies: number; isDue: boolean; mayBeLost: boolean }>();
  for (const sub of subs) {
    const { client: to, pattern, queue } = sub;
    const local = permits(from.publish, subject) ? subjectFor(to, from, subject) : null;
    const listens = local !== null && matches(pattern, local) && isAccepted(sub);
    const verdict =
      listens && permits(sub.rules.at(-1) as Rules, local, queue)
        ? pathVerdict(scenario, from, sub, subject, local)
        : "never";
    const got = sub.received.get(id) ?? [];
    const [least, most] = [verdict === "once" && queue === "" ? 1 : 0, verdict === "never" ? 0 : 1];
    if (got.length < least || got.length > most || got.some((one) => one !== local))
      faults.push(`${to.name} (${pattern} ${queue}) got [${got.join()}] of ${id}: ${verdict}`);
    if (queue === "") continue;
    const group = groups.get(queue) ?? { copies: 0, isDue: false, mayBeLost: false };
    groups.set(queue, group);
    group.copies += got.length;
    group.isDue ||= verdict === "once";
    // A server that chooses a member behind another server does not know that server's rules. It
    // does know which members are isolated.
    const isIsolated =
      from.node.site !== null &&
      to.node.site !== null &&
      (scenario.isolate || to.node.site.requestsIsolation);
    const isKnown = isIsolated && from.node.site !== to.node.site && verdict === "never";
    const isElsewhere = to.node !== from.node;
    group.mayBeLost ||=
      listens && isElsewhere && verdict !== "once" && !(isKnown && isNear(from, to));
  }
  for (const [name, { copies, isDue, mayBeLost }] of groups) {
    if (copies > 1 || (copies === 0 && isDue && !mayBeLost))
      faults.push(`queue group ${name} got ${copies} copies of ${id}`);
  }
  return faults;
}

const isNear = (one: Client, other: Client): boolean => one.node.cluster === other.node.cluster;
