/**
 * HOT PATH (all benchmarks). The steps of a client's message between `accept` and `deliver`:
 *
 *     map > admit > Account.resolve > deliverOrAnswer
 *
 * They apply the account's mappings, check publish permissions, look up the receivers, and send a
 * 503 to a requester if there are none.
 */
import type { Identity } from "../model/link/identity.ts";
import { goQuote, latin1, type Latin1 } from "../bytes/ascii.ts";
import { type Match, plainOf } from "../model/account/match.ts";
import type { RoutingHost } from "./host.ts";
import type { Link, Subscription } from "../model/link/link.ts";
import type { MessageTrace } from "../model/message-trace.ts";

import { logViolation } from "../runtime/log/violations.ts";
import type { Message } from "../model/message.ts";
import { hasGatewayPrefix } from "../subject/gateway-reply.ts";
import { JETSTREAM_PREFIX } from "../subject/jetstream-subjects.ts";
import { isBrokerState } from "../subject/mqtt-subjects.ts";
import { mayAnswer } from "./replies/reply-permissions.ts";
import { deliver } from "./deliver/deliver.ts";
import { send, sendError, sendOk } from "../runtime/output/send.ts";
import { summaryOf } from "../model/account/shared-results.ts";

const UNDERSCORE = 95;
const DOLLAR = 36;
const UPPER_I = 73;
const UPPER_J = 74;
const UPPER_K = 75;

/** Applies the account's subject mappings. Permissions are checked against the mapped subject. */
export function map(engine: RoutingHost, link: Link, m: Message): void {
  engine.hooks.published?.(link, m);
  const { mappings } = link.account;
  if (mappings === null || !mappings.take(link, m)) admit(engine, link, m);
}

/** Checks that the client may publish to the subject and use the reply subject. */
export function admit(engine: RoutingHost, link: Link, m: Message): void {
  const bytes = m.bytes;
  const first = bytes[m.subjectStart] as number;
  const account = link.account;
  if ((first === UNDERSCORE || first === DOLLAR) && reservedSubject(engine, link, m)) return;
  const filter = link.publishFilter;
  const match = filter === null ? account.resolve(m) : account.resolveForFilters(m);
  if (
    filter !== null &&
    !(filter.key === match.lastFilter
      ? match.lastAllowed
      : match.allows(filter, () => subjectText(m)))
  ) {
    answer(engine, link, m, match);
    return;
  }
  admitReply(engine, link, m, match);
}

/** Handles a denied subject, which `allow_responses` may still permit as the reply to a request. */
function answer(engine: RoutingHost, link: Link, m: Message, match: Match): void {
  const subject = subjectText(m);
  if (!mayAnswer(engine, link, subject)) {
    refusePublish(engine, link, subject, m.trace);
    return;
  }
  link.isAnswering = true;
  admitReply(engine, link, m, match);
  link.isAnswering = false;
}

function admitReply(engine: RoutingHost, link: Link, m: Message, match: Match): void {
  if (m.replyEnd !== 0) {
    const bytes = m.bytes;
    const r = bytes[m.replyStart] as number;
    if (
      (r === DOLLAR || (r === UNDERSCORE && bytes[m.replyStart + 1] !== UPPER_I)) &&
      reservedReply(engine, link, m)
    ) {
      return;
    }
  }
  if (link.verbose) sendOk(engine, link);
  if (m.headerEnd !== 0 && engine.hooks.takesMessage?.(link, m) === true) return;
  deliverOrAnswer(engine, link, m, match);
}

/**
 * Delivers the message, or sends a 503 if a request has no responders. Pending interest is
 * announced first, so that the message cannot overtake it.
 */
export function deliverOrAnswer(engine: RoutingHost, link: Link, m: Message, match: Match): void {
  const { account } = link;
  if (account.latency !== null) account.latency.observe(link, m);
  if (
    account.mappedReplies !== null &&
    engine.clustering?.answerThroughGateway(engine, link, account, m)
  )
    return;
  const result = match.result;
  if (result.servers.length > 0 || result.queues.length > 0) engine.output.announcer.announceNow();
  const delivered = result.count === 0 ? 0 : deliver(engine, link, m, match);
  if (delivered === 0 && m.replyEnd !== 0 && link.noResponders) sendNoResponders(engine, link, m);
}

/** Sends a 503 to the requester, on one of its plain subscriptions that matches the reply. */
function sendNoResponders(engine: RoutingHost, link: Link, m: Message): void {
  const reply = latin1(m.bytes, m.replyStart, m.replyEnd);
  noRespondersFor(engine, link, reply, subjectText(m));
}

function noRespondersFor(engine: RoutingHost, link: Link, reply: Latin1, subject: Latin1): void {
  if (!link.headers || link.subs === null) return;
  const sub = listenerOf(link, reply);
  if (sub === undefined) return;
  const header = `NATS/1.0 503\r\nNats-Subject: ${subject}\r\n\r\n`;
  send(engine, link, `HMSG ${reply} ${sub.sid} ${header.length} ${header.length}\r\n${header}\r\n`);
  link.outMsgs++;
  link.outBytes += header.length;
}

function listenerOf(link: Link, reply: Latin1): Subscription | undefined {
  for (const bucket of link.account.sublist.buckets(reply)) {
    const own = plainOf(summaryOf(bucket), link);
    if (own !== undefined) return own;
  }
  return undefined;
}

function subjectText(m: Message): Latin1 {
  return latin1(m.bytes, m.subjectStart, m.subjectEnd);
}

export function refusePublish(
  engine: RoutingHost,
  link: Link,
  subject: Latin1,
  trace: MessageTrace | null,
): void {
  engine.observer.denied?.(link, "publish", subject);
  logViolation(engine, link, `Publish Violation - Subject ${goQuote(subject)}`);
  refuse(engine, link, `Permissions Violation for Publish to ${goQuote(subject)}`, trace);
}

function refuse(engine: RoutingHost, link: Link, text: string, trace: MessageTrace | null): void {
  trace?.refused(text);
  // The peer would close a route or gateway, which all accounts share.
  if (!link.kind.carriesManyAccounts) sendError(engine, link, text);
}

function reservedSubject(engine: RoutingHost, link: Link, m: Message): boolean {
  // No subject of `$JS` or `$KV` is reserved, and they are too frequent to make a string of each.
  const second = m.bytes[m.subjectStart + 1];
  if (second === UPPER_J || second === UPPER_K) return false;
  const subject = subjectText(m);
  if (!isReserved(engine, link, subject)) return false;
  refusePublish(engine, link, subject, m.trace);
  return true;
}

/**
 * Whether only servers or the system account may publish here. Tracked gateway replies are exempt.
 */
export function isReserved(engine: RoutingHost, link: Identity, subject: Latin1): boolean {
  if (hasGatewayPrefix(subject)) return link.account.gatewayReplies?.get(subject) === undefined;
  if (link.publishFilter?.hasDeny === true && isBrokerState(subject)) return true;
  return subject.startsWith("$NRG.") && link.account.name !== engine.options.systemAccount;
}

function reservedReply(engine: RoutingHost, link: Link, m: Message): boolean {
  const reply = latin1(m.bytes, m.replyStart, m.replyEnd);
  const reserved =
    reply.startsWith("_R_.") ||
    // JetStream would publish its answer there, which would be an API request in the client's name.
    (reply.length > JETSTREAM_PREFIX.length && reply.startsWith(JETSTREAM_PREFIX)) ||
    hasGatewayPrefix(reply);
  if (!reserved) return false;
  logViolation(engine, link, `Publish Violation - Reply ${goQuote(reply)}`);
  refuse(
    engine,
    link,
    `Permissions Violation for Publish with Reply of ${goQuote(reply)}`,
    m.trace,
  );
  return true;
}
