/** Writes the RS+, RS-, LS+ and LS- lines that announce local interest to other cluster members. */
import { type Latin1, latin1ToUtf8 } from "../../bytes/ascii.ts";
import type { OutputHost } from "../host.ts";
import type { Account } from "../../model/account/account.ts";
import { some, type Task } from "../../contract/task.ts";
import { isOpen, type Link } from "../../model/link/link.ts";
import {
  type MemberEntry,
  type MemberInterest,
  NO_CLUSTER,
} from "../../model/interest/member-interest.ts";
import type { SubjectFilter } from "../../model/link/permissions.ts";
import { traceOperation } from "../log/protocol-trace.ts";
import { flushNow } from "./flush.ts";
import { send } from "./send.ts";
import { mayAnnounce } from "./server-limits.ts";

const READ_AT_ONCE = 64 * 1024;

/** Announces an account's changed interest to every member. */
export function announceToMembers(engine: OutputHost, account: Account): void {
  const { members } = account.interest;
  if (members === null) return;
  const links = engine.cluster.members.routesOf(account, engine.options.route);
  members.announce((entry, weight) => {
    for (const link of links) announceChange(engine, link, account, members, entry, weight);
  });
}

/** Announces all interest of an account on one route. */
export function announceAll(engine: OutputHost, link: Link, account: Account): void {
  announceWhere(engine, link, account, () => true);
}

/** Announces an account's interest in the subjects that pass a test. */
export function announceWhere(
  engine: OutputHost,
  link: Link,
  account: Account,
  passes: (subject: Latin1) => boolean,
): void {
  const { members } = account.interest;
  if (members === null) return;
  for (const [entry, origin, weight] of known(link, members)) {
    if (!passes(entry.subject)) continue;
    writeIfImported(engine, link, account, entry, origin, weight);
    // Flush early, so that the member can start reading while the rest is being encoded.
    if (link.out.bytes > READ_AT_ONCE) flushNow(engine, link);
  }
}

/**
 * Announces the interest of these accounts to a new route, in steps, and then calls `done`. The
 * route's input waits meanwhile, so that it causes no request whose reply the peer would drop.
 */
export function announceInSteps(
  engine: OutputHost,
  link: Link,
  accounts: readonly Account[],
  done: () => void,
): void {
  function* work(): Task {
    const isGone = yield* some(knownOf(link, accounts), (writeLine) => {
      if (isOpen(link)) writeLine?.(engine);
      return !isOpen(link);
    });
    if (!isGone) done();
  }
  engine.scheduler.jobs.addFor(link, work());
}

/** Yields a writer for each line of a new route's interest, and null at each account. */
function* knownOf(
  link: Link,
  accounts: readonly Account[],
): Generator<((engine: OutputHost) => void) | null> {
  for (const account of accounts) {
    yield null;
    const { members } = account.interest;
    if (members === null) continue;
    for (const [entry, origin, weight] of known(link, members))
      yield (engine) => writeIfImported(engine, link, account, entry, origin, weight);
  }
}

/** Withdraws all interest of an account from one route. */
export function withdrawAll(engine: OutputHost, link: Link, account: Account): void {
  const { members } = account.interest;
  if (members === null) return;
  for (const [entry, origin] of known(link, members))
    writeIfImported(engine, link, account, entry, origin, 0);
}

/** After a permission change, announces what is now allowed and withdraws what is now denied. */
export function announceDifference(
  engine: OutputHost,
  link: Link,
  account: Account,
  before: SubjectFilter | null,
): void {
  const { members } = account.interest;
  if (members === null) return;
  for (const [entry, origin, weight] of known(link, members)) {
    const was = before?.allowsOnRoute(entry.subject) !== false;
    const is = link.route?.importFilter?.allowsOnRoute(entry.subject) !== false;
    if (was !== is) write(engine, link, account, entry, origin, is ? weight : 0);
  }
}

/** The announced interest as this route sees it: each key with its origin and weight. */
function* known(
  link: Link,
  members: MemberInterest,
): IterableIterator<[MemberEntry, Latin1, number]> {
  const isMerged = mergedFor(link, members);
  for (const entry of members.announced()) {
    if (!isMerged(entry.origin)) yield [entry, entry.origin, entry.announced];
    else if (isFirst(members, entry, isMerged))
      yield [entry, "", members.announcedWeight(entry, isMerged)];
  }
}

function announceChange(
  engine: OutputHost,
  link: Link,
  account: Account,
  members: MemberInterest,
  entry: MemberEntry,
  weight: number,
): void {
  const isMerged = mergedFor(link, members);
  if (!isMerged(entry.origin)) {
    writeIfImported(engine, link, account, entry, entry.origin, weight);
    return;
  }
  const before = members.announcedWeight(entry, isMerged);
  const after = before - entry.announced + weight;
  const isKnown = entry.queue === "" && before > 0 && after > 0;
  if (!isKnown) writeIfImported(engine, link, account, entry, "", after);
}

/** Selects the origins that this peer cannot distinguish from local clients. */
function mergedFor({ route }: Link, { origins }: MemberInterest): (origin: Latin1) => boolean {
  if (origins === 1) return () => false;
  if (route?.knowsNameless === true) return (origin) => origin === "";
  if (route?.knowsOrigins === true) return (origin) => origin === "" || origin === NO_CLUSTER;
  return () => true;
}

/**
 * Whether this is the first entry of its key among the merged origins, which stands for them all.
 */
function isFirst(
  members: MemberInterest,
  entry: MemberEntry,
  isMerged: (origin: Latin1) => boolean,
): boolean {
  let isPast = false;
  const before = members.announcedWeight(entry, (origin) => {
    isPast ||= origin === entry.origin;
    return !isPast && isMerged(origin);
  });
  return before === 0;
}

function writeIfImported(
  engine: OutputHost,
  link: Link,
  account: Account,
  entry: MemberEntry,
  origin: Latin1,
  weight: number,
): void {
  if (link.route?.importFilter?.allowsOnRoute(entry.subject) === false) return;
  write(engine, link, account, entry, origin, weight);
}

function write(
  engine: OutputHost,
  link: Link,
  account: Account,
  { subject, queue }: MemberEntry,
  origin: Latin1,
  weight: number,
): void {
  const { route } = link;
  if (route === null) return;
  let head = `${origin === "" ? "RS" : "LS"}${weight > 0 ? "+" : "-"} `;
  if (origin !== "" && (weight > 0 || route.endsOrigins)) head += `${origin} `;
  if (!route.isDedicated) head += `${account.wireName} `;
  const group = queue === "" ? "" : weight > 0 ? ` ${queue} ${weight}` : ` ${queue}`;
  const length = head.length - "RS+ ".length + subject.length + group.length;
  if (!mayAnnounce(engine, link, account, subject, length)) return;
  send(engine, link, head, subject, `${group}\r\n`);
  if (engine.options.trace) {
    const line = `${head}${subject}${group}` as Latin1;
    traceOperation(engine, link, "->>", latin1ToUtf8(line));
  }
}
