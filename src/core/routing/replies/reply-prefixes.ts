/**
 * Subjects of servers on leaf links: the prefix that gateways put before a reply, and the replies of service imports
 * (`_R_.<account's block>.<request>`). Looking like one gives no rights: only an answer that is awaited has them.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { serversOf } from "../../model/account/match.ts";
import { summaryOf } from "../../model/account/shared-results.ts";
import { GATEWAY_REPLIES, permittedAs } from "../../subject/gateway.ts";

/** Where latency is measured, a server's hash and `T` follow. */
const BLOCK = /^(_R_\.[0-9A-Za-z]{6}\.)[0-9A-Za-z]{6}(?:(?:\.[0-9A-Za-z]{8})?\.T)?$/;
const UNDERSCORE = 95;

/** An answer to a request through a service import, which may come when nobody awaits it any more. */
export function isAnswer(subject: Latin1): boolean {
  return permittedAs(subject).startsWith("_R_.");
}

/** Whether a message from `link` answers a request that this server has made, or passed on for another server. */
export function isAwaited(link: Link, subject: Latin1): boolean {
  return isAwaitedHere(link, subject) || awaitedBy(link, subject).length > 0;
}

/**
 * HOT PATH. Whether what another server sends only looks like an answer to this one. A server on the way lets that pass the
 * sender's rules, as it cannot tell. Ask before anything renames the message.
 */
export function isDisowned({ account }: Link, m: Message): boolean {
  return m.bytes[m.subjectStart] === UNDERSCORE && account.responses?.disowns(m) === true;
}

export function isAwaitedHere(link: Link, subject: Latin1): boolean {
  return link.account.responses?.awaits(subject) === true;
}

/**
 * The interest of servers that announced the answer's block as a whole: they know their requests, and pass on only answers.
 * Anybody may announce a block, so that nobody else gets what passes for an answer to it.
 */
export function awaitedBy(link: Link, full: Latin1): readonly Subscription[] {
  const subject = permittedAs(full);
  const block = BLOCK.exec(subject)?.[1];
  if (block === undefined) return [];
  const servers = interestOf(link, `${block}>` as Latin1);
  // Before 2.10, nats-server announces each reply by itself. Of any other server that is a client's subscription.
  const old = interestOf(link, subject).filter((sub) => sub.link.leaf?.announcesReplies === true);
  if (old.length === 0) return servers;
  return [...new Map([...old, ...servers].map((sub) => [sub.link, sub])).values()];
}

/** The interest of servers that take answers with a prefix towards a gateway. */
export function gatewaysOf(link: Link): readonly Subscription[] {
  return interestOf(link, GATEWAY_REPLIES);
}

/** The servers other than `link` that want this very pattern. No other pattern is looked at, no queue group and no client. */
function interestOf(link: Link, pattern: Latin1): Subscription[] {
  const bucket = link.account.sublist.bucket(pattern);
  return bucket === null ? [] : serversOf(summaryOf(bucket)).filter((sub) => sub.link !== link);
}
