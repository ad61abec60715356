/** Tracks the reply subjects that a link may publish to: gateway replies and `allow_responses`. */
import { latin1, type Latin1 } from "../../bytes/ascii.ts";
import { requesterOf, type Link } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { TrackedReplies } from "../../model/requests/tracked-replies.ts";
import { permittedAs } from "../../subject/gateway-reply.ts";
import { isJetStreamRequest } from "../../subject/jetstream-subjects.ts";
import type { RoutingHost } from "../host.ts";

const UNDERSCORE = 95;
const UPPER_G = 71;

export function trackReply(engine: RoutingHost, link: Link, m: Message, reply: Latin1): void {
  // The requester chooses the reply subject, so it must not grant access to the JetStream API.
  if (isJetStreamRequest(permittedAs(reply))) return;
  link.replies ??= new TrackedReplies(link.account.caches, requesterOf(link));
  const expires = link.permissions?.source.responses?.expires ?? -1;
  link.replies.add(
    reply,
    m.requester ?? requesterOf(engine.scheduler.current),
    engine.now,
    expires,
  );
}

/**
 * HOT PATH. If a peer's message has a gateway reply subject, allows local clients to publish to it
 * and returns true.
 */
export function trackGatewayReply(engine: RoutingHost, link: Link, m: Message): boolean {
  const { bytes, replyStart, replyEnd } = m;
  if (bytes[replyStart] !== UNDERSCORE || bytes[replyStart + 1] !== UPPER_G) return false;
  const reply = latin1(bytes, replyStart, replyEnd);
  if (permittedAs(reply) === reply) return false;
  const { account } = link;
  account.gatewayReplies ??= new TrackedReplies(account.caches);
  account.gatewayReplies.add(reply, requesterOf(link), engine.now);
  return true;
}

/** Whether `allow_responses` permits this reply, within its count and expiry. Counts the reply. */
export function mayAnswer(engine: RoutingHost, link: Link, subject: Latin1): boolean {
  const rule = link.permissions?.source.responses ?? null;
  const tracked = link.replies?.get(subject);
  if (rule === null || tracked === undefined) return false;
  // As in nats-server, a tracked reply is checked last and overrides the deny list.
  const spent = rule.max >= 0 && tracked.count >= rule.max;
  const late = rule.expires >= 0 && engine.now - tracked.at > rule.expires;
  if (spent || late) {
    link.replies?.delete(subject);
    return false;
  }
  // Delete a used-up entry at once, or it would cause the eviction of an older, slower request.
  if (++tracked.count === rule.max) link.replies?.delete(subject);
  return true;
}
