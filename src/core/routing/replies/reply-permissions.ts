/** Which replies a link was given and may answer to: through gateways, and by `allow_responses`. */
import { latin1, type Latin1 } from "../../bytes/ascii.ts";
import { askerOf, type Link } from "../../model/link/link.ts";
import type { Message } from "../../model/message.ts";
import { TrackedReplies } from "../../model/requests/tracked-replies.ts";
import { permittedAs } from "../../subject/gateway.ts";
import { isJetStreamRequest } from "../../subject/jetstream.ts";
import type { RoutingHost } from "../host.ts";

const UNDERSCORE = 95;
const UPPER_G = 71;

export function trackReply(engine: RoutingHost, link: Link, m: Message, reply: Latin1): void {
  // Whoever asks chooses the reply: an answer may not be a request to JetStream.
  if (isJetStreamRequest(permittedAs(reply))) return;
  link.replies ??= new TrackedReplies(link.account.caches, askerOf(link));
  const expires = link.permissions?.source.responses?.expires ?? -1;
  link.replies.add(reply, m.asker ?? askerOf(engine.scheduler.current), engine.now, expires);
}

/**
 * HOT PATH. A message of another server: clients here may answer where its reply leads, through a gateway as well. Returns
 * whether it leads through one.
 */
export function trackGatewayReply(engine: RoutingHost, link: Link, m: Message): boolean {
  const { bytes, replyStart, replyEnd } = m;
  if (bytes[replyStart] !== UNDERSCORE || bytes[replyStart + 1] !== UPPER_G) return false;
  const reply = latin1(bytes, replyStart, replyEnd);
  if (permittedAs(reply) === reply) return false;
  const { account } = link;
  account.gatewayReplies ??= new TrackedReplies(account.caches);
  account.gatewayReplies.add(reply, askerOf(link), engine.now);
  return true;
}

/** `allow_responses`: a reply that was delivered to this client may be answered so many times, so long. */
export function mayAnswer(engine: RoutingHost, link: Link, subject: Latin1): boolean {
  const rule = link.permissions?.source.responses ?? null;
  const tracked = link.replies?.get(subject);
  if (rule === null || tracked === undefined) return false;
  // A deny list holds for answers too only where it was given; the reference asks the tracker last.
  const spent = rule.max >= 0 && tracked.count >= rule.max;
  const late = rule.expires >= 0 && engine.now - tracked.at > rule.expires;
  if (spent || late) {
    link.replies?.delete(subject);
    return false;
  }
  // What is answered makes room: it would push out a slow request that is older.
  if (++tracked.count === rule.max) link.replies?.delete(subject);
  return true;
}
