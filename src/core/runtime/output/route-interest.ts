/** The lines that tell other members of the cluster what is wanted here. */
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

const READ_AT_ONCE = 64 * 1024;

/** Tells every member what has changed in an account. */
export function tellMembers(engine: OutputHost, account: Account): void {
  const { members } = account.interest;
  if (members === null) return;
  const links = engine.cluster.members.routesOf(account, engine.options.route);
  members.announce((entry, weight) => {
    for (const link of links) tellChange(engine, link, account, members, entry, weight);
  });
}

/** Tells a new route, or one whose rules have changed, of all that an account wants. */
export function tellEverything(engine: OutputHost, link: Link, account: Account): void {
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
    tell(engine, link, account, entry, origin, weight);
    // The member reads the first of many while the others are written.
    if (link.out.bytes > READ_AT_ONCE) flushNow(engine, link);
  }
}

/**
 * The same for a route that joins, little by little. Before it is `done` nothing more is taken from it, so no message goes
 * there that somebody could answer in vain.
 */
export function introduce(
  engine: OutputHost,
  link: Link,
  accounts: readonly Account[],
  done: () => void,
): void {
  function* work(): Task {
    const isGone = yield* some(knownOf(link, accounts), (tellOne) => {
      if (isOpen(link)) tellOne?.(engine);
      return !isOpen(link);
    });
    if (!isGone) done();
  }
  engine.scheduler.jobs.addFor(link, work());
}

/** All that a route is to be told, and null for each account. */
function* knownOf(
  link: Link,
  accounts: readonly Account[],
): Generator<((engine: OutputHost) => void) | null> {
  for (const account of accounts) {
    yield null;
    const { members } = account.interest;
    if (members === null) continue;
    for (const [entry, origin, weight] of known(link, members))
      yield (engine) => tell(engine, link, account, entry, origin, weight);
  }
}

/** Takes back all that a route was told of an account. */
export function takeBack(engine: OutputHost, link: Link, account: Account): void {
  const { members } = account.interest;
  if (members === null) return;
  for (const [entry, origin] of known(link, members)) tell(engine, link, account, entry, origin, 0);
}

/** Tells a route what other permissions have added to what it may know, and takes back the rest. */
export function tellDifference(
  engine: OutputHost,
  link: Link,
  account: Account,
  before: SubjectFilter | null,
): void {
  const { members } = account.interest;
  if (members === null) return;
  for (const [entry, origin, weight] of known(link, members)) {
    const was = before?.allowsSubscription(entry.subject, "") !== false;
    const is = link.route?.importFilter?.allowsSubscription(entry.subject, "") !== false;
    if (was !== is) write(engine, link, account, entry, origin, is ? weight : 0);
  }
}

/** What members know, as this one is told it: a key, its origin there, and its weight. */
function* known(
  link: Link,
  members: MemberInterest,
): IterableIterator<[MemberEntry, Latin1, number]> {
  const isMerged = mergedFor(link, members);
  for (const entry of members.told()) {
    if (!isMerged(entry.origin)) yield [entry, entry.origin, entry.told];
    else if (isFirst(members, entry, isMerged)) yield [entry, "", members.toldOf(entry, isMerged)];
  }
}

function tellChange(
  engine: OutputHost,
  link: Link,
  account: Account,
  members: MemberInterest,
  entry: MemberEntry,
  weight: number,
): void {
  const isMerged = mergedFor(link, members);
  if (!isMerged(entry.origin)) {
    tell(engine, link, account, entry, entry.origin, weight);
    return;
  }
  const before = members.toldOf(entry, isMerged);
  const after = before - entry.told + weight;
  const isTold = entry.queue === "" && before > 0 && after > 0;
  if (!isTold) tell(engine, link, account, entry, "", after);
}

/** The origins that a peer does not tell from our clients. */
function mergedFor({ route }: Link, { origins }: MemberInterest): (origin: Latin1) => boolean {
  if (origins === 1) return () => false;
  if (route?.knowsNameless === true) return (origin) => origin === "";
  if (route?.knowsOrigins === true) return (origin) => origin === "" || origin === NO_CLUSTER;
  return () => true;
}

/** Of a key that several merged origins have, one entry speaks for all. */
function isFirst(
  members: MemberInterest,
  entry: MemberEntry,
  isMerged: (origin: Latin1) => boolean,
): boolean {
  let isPast = false;
  const before = members.toldOf(entry, (origin) => {
    isPast ||= origin === entry.origin;
    return !isPast && isMerged(origin);
  });
  return before === 0;
}

function tell(
  engine: OutputHost,
  link: Link,
  account: Account,
  entry: MemberEntry,
  origin: Latin1,
  weight: number,
): void {
  if (link.route?.importFilter?.allowsSubscription(entry.subject, "") === false) return;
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
  send(engine, link, head, subject, `${group}\r\n`);
  if (engine.options.trace) {
    const line = `${head}${subject}${group}` as Latin1;
    traceOperation(engine, link, "->>", latin1ToUtf8(line));
  }
}
