/**
 * Recognises reply subjects on leaf links: those with a gateway prefix, and those of service
 * imports (`_R_.<account's block>.<request>`). The form alone grants nothing: only a reply to a
 * pending request bypasses permissions.
 */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { serversOf } from "../../model/account/match.ts";
import { summaryOf } from "../../model/account/shared-results.ts";
import { GATEWAY_REPLIES, permittedAs } from "../../subject/gateway-reply.ts";

/** With latency tracking, the reply ends in a server hash and `T`. */
const BLOCK = /^(_R_\.[0-9A-Za-z]{6}\.)[0-9A-Za-z]{6}(?:(?:\.[0-9A-Za-z]{8})?\.T)?$/;
const UNDERSCORE = 95;

/** Whether the subject has the form of a service import reply, pending or not. */
export function isServiceReply(subject: Latin1): boolean {
  return permittedAs(subject).startsWith("_R_.");
}

/** Whether the subject is the reply to a request that this server made or forwarded. */
export function isAwaited(link: Link, subject: Latin1): boolean {
  return isAwaitedHere(link, subject) || awaitedBy(link, subject).length > 0;
}

/**
 * HOT PATH. Whether a peer's message is a forged reply to this server. Intermediate servers cannot
 * tell, and let it bypass the sender's permissions. Call this before the subject is rewritten.
 */
export function isForgedReply({ account }: Link, m: Message): boolean {
  return m.bytes[m.subjectStart] === UNDERSCORE && account.responses?.isForged(m) === true;
}

export function isAwaitedHere(link: Link, subject: Latin1): boolean {
  return link.account.responses?.awaits(subject) === true;
}

/**
 * The subscriptions of servers that announced the reply's whole block. Those servers know their
 * requests and deliver only genuine replies. Anyone can announce a block, so no other subscriber
 * may get the message.
 */
export function awaitedBy(link: Link, full: Latin1): readonly Subscription[] {
  const subject = permittedAs(full);
  const block = BLOCK.exec(subject)?.[1];
  if (block === undefined) return [];
  const servers = interestOf(link, `${block}>` as Latin1);
  // nats-server before 2.10 announces each reply singly. From newer ones, that is a client's SUB.
  const old = interestOf(link, subject).filter((sub) => sub.link.leaf?.announcesReplies === true);
  if (old.length === 0) return servers;
  return [...new Map([...old, ...servers].map((sub) => [sub.link, sub])).values()];
}

/** Whether the link has announced the block that this reply of a service import belongs to. */
export function hasAnnouncedBlock({ subs }: Link, reply: Latin1): boolean {
  const block = BLOCK.exec(reply)?.[1];
  return block !== undefined && subs?.has(`${block}>` as Latin1) === true;
}

/** The subscriptions of servers that forward prefixed replies to a gateway. */
export function gatewaysOf(link: Link): readonly Subscription[] {
  return interestOf(link, GATEWAY_REPLIES);
}

/** The plain subscriptions to exactly this pattern from servers other than `link`. */
function interestOf(link: Link, pattern: Latin1): Subscription[] {
  const bucket = link.account.sublist.bucket(pattern);
  return bucket === null ? [] : serversOf(summaryOf(bucket)).filter((sub) => sub.link !== link);
}
