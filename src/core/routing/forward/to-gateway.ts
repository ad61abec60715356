/**
 * HOT PATH (bench rows across a gateway). The forwarding rules of an outbound gateway. Its frames
 * are those of a route, and always name the account.
 */
import { latin1Bytes } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { Match, QueueGroup } from "../../model/account/match.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { type Message, replyOf, subjectOf } from "../../model/message.ts";
import { GATEWAY_PREFIX_LENGTH, hasReplyPrefix } from "../../subject/gateway-reply.ts";
import type { ChosenGroups, Forwarder, RoutingHost } from "../host.ts";
import { sameSubject } from "../rewrite/rewrite.ts";
import { sendInAccount } from "./to-route.ts";

/** A pattern with more subscriptions than this is not searched, and counts as recent. */
const MAX_SEARCHED = 64;

export const TO_GATEWAY: Forwarder = {
  isEcho: isGatewayEcho,
  permitsMember: () => true,
  prefixLength: (_, account) => account.wireName.length + GATEWAY_PREFIX_LENGTH,
  send: sendToGateway,
};

/**
 * The server that a message was published on sends it to the other clusters, unless a service
 * import passed it on here. An answer with a prefix is routed by that prefix, not by interest,
 * until it reaches the requester's server.
 */
function isGatewayEcho(source: Link | null, m: Message): boolean {
  const isFromPeer = source !== null && source.kind.carriesManyAccounts;
  if (isFromPeer && !m.isOfService && !m.isRoutedAnswer) return true;
  return hasReplyPrefix(m.bytes, m.subjectStart, m.subjectEnd);
}

/** The group's member in the cluster with the shortest round trip, or null. */
export function nearestGateway(
  source: Link | null,
  m: Message,
  { gateways }: QueueGroup,
): Subscription | null {
  if (gateways.length === 0 || isGatewayEcho(source, m)) return null;
  let nearest: Subscription | null = null;
  for (const sub of gateways) {
    if (sub.closed || sub.link.state !== "active") continue;
    if (nearest === null || distance(sub) < distance(nearest)) nearest = sub;
  }
  return nearest;
}

const distance = ({ link }: Subscription): number => link.rtt || Infinity;

function sendToGateway(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  match: Match,
  link: Link,
  groups: ChosenGroups,
): number {
  const sub = (groups?.[0]?.gateways ?? match.result.servers)[0];
  if (sub === undefined) return 0;
  if (link.checksDelivery && groups === null && isUnwanted(link, sub.account, m)) return 0;
  return sendWithMappedReply(engine, source, m, sub.account, link, groups);
}

/** Whether the peer has refused this account, or in optimistic mode this subject. */
function isUnwanted({ gateway }: Link, account: Account, m: Message): boolean {
  const remote = gateway?.accounts.get(account.wireName);
  if (remote === undefined) return false;
  return remote.isUnwanted || (remote.unwanted.size > 0 && remote.unwanted.has(subjectOf(m)));
}

/** Sends `m`, with this server's prefix on a reply that the other cluster may not know yet. */
export function sendWithMappedReply(
  engine: RoutingHost,
  source: Link | null,
  m: Message,
  account: Account,
  link: Link,
  groups: ChosenGroups,
): number {
  if (m.replyEnd === 0 || !isRecentReply(engine, account, m))
    return sendInAccount(engine, source, m, account, link, groups);
  const { rewriter } = engine.router;
  const reply = latin1Bytes(`${engine.cluster.gateways.replyPrefix}${replyOf(m)}`);
  const view = rewriter.enter(m, sameSubject(m), reply, null);
  if (view === null) return 0;
  const delivered = sendInAccount(engine, source, view, account, link, groups);
  rewriter.leave();
  return delivered;
}

/** Whether the reply matches a subscription that was made on this server a moment ago. */
function isRecentReply(engine: RoutingHost, account: Account, m: Message): boolean {
  const first = account.interest.gateways?.firstRecentId(engine.now) ?? Infinity;
  if (first === Infinity || hasReplyPrefix(m.bytes, m.replyStart, m.replyEnd)) return false;
  for (const bucket of account.sublist.buckets(replyOf(m))) {
    if (bucket.size > MAX_SEARCHED) return true;
    for (const { id, link } of bucket.values)
      if (id >= first && !link.kind.carriesManyAccounts) return true;
  }
  return false;
}
