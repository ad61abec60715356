/** Removes gateway prefixes from the subjects and replies that gateways and routes deliver. */
import { type Latin1, latin1Bytes } from "../../bytes/ascii.ts";
import type { Link } from "../../model/link/link.ts";
import { type Message, replyOf, subjectOf } from "../../model/message.ts";
import {
  clusterHashIn,
  hasReplyPrefix,
  permittedAs,
  serverHashIn,
} from "../../subject/gateway-reply.ts";
import { storedSubjectAt } from "../../subject/jetstream-subjects.ts";
import { deliver } from "../deliver/deliver.ts";
import { sendInAccount } from "../forward/to-route.ts";
import type { RoutingHost } from "../host.ts";
import { sameSubject } from "../rewrite/rewrite.ts";
import { deliverFromPeer, partsOf } from "../rewrite/stored-subject.ts";
import { enterSubject } from "./gateway-answers.ts";
import { isServiceReply, isForgedReply } from "./reply-prefixes.ts";

/** HOT PATH. Handles `m` if its subject or reply has a prefix for this super-cluster. */
export function takePrefixed(engine: RoutingHost, link: Link, m: Message): boolean {
  if (hasReplyPrefix(m.bytes, m.subjectStart, m.subjectEnd)) return takeAnswer(engine, link, m);
  if (!hasPrefixedReply(engine, link, m)) return false;
  deliverRequest(engine, link, m);
  return true;
}

/** A route may also carry the prefix of another super-cluster, which a leaf link brought. */
function hasPrefixedReply(engine: RoutingHost, link: Link, m: Message): boolean {
  if (!hasReplyPrefix(m.bytes, m.replyStart, m.replyEnd)) return false;
  return (
    link.gateway !== null || engine.cluster.gateways.withHash(clusterHashIn(replyOf(m))) !== null
  );
}

function takeAnswer(engine: RoutingHost, link: Link, m: Message): boolean {
  const subject = subjectOf(m);
  const own = engine.cluster.gateways.replyPrefix;
  if (clusterHashIn(subject) !== clusterHashIn(own)) return link.gateway !== null;
  const isForOther = link.gateway !== null && !subject.startsWith(own);
  const route = isForOther ? routeTo(engine, link, serverHashIn(subject)) : null;
  if (route === null) deliverAnswer(engine, link, m, permittedAs(subject));
  else sendInAccount(engine, link, m, link.account, route, null);
  return true;
}

function routeTo({ cluster, options }: RoutingHost, from: Link, hash: string): Link | null {
  if (options.route === null) return null;
  for (const member of cluster.members)
    if (member.hash === hash) return member.routeOf(from.account, options.route);
  return null;
}

/**
 * The answer has bypassed all other subscribers so far, so it goes on to other servers unless it
 * belongs to a service import. Its source stays the link: the sender chose its subject and headers,
 * and a message without a source would pass service imports as the server's own.
 */
function deliverAnswer(engine: RoutingHost, link: Link, m: Message, subject: Latin1): void {
  const view = enterSubject(engine, m, subject);
  if (view === null) return;
  view.queues = null;
  view.isRoutedAnswer = !isServiceReply(subject);
  if (!isForgedReply(link, view)) {
    engine.output.announcer.announceNow();
    if (hasPrefixedReply(engine, link, view)) deliverRequest(engine, link, view);
    else deliverFromPeer(engine, link, view, link.account.resolve(view));
  }
  engine.router.rewriter.leave();
}

/** Receivers on this server get the reply without its prefix, and other servers get it whole. */
function deliverRequest(engine: RoutingHost, link: Link, m: Message): void {
  const { account } = link;
  account.latency?.observe(link, m);
  const { local, wire } = partsOf(account.resolve(m).result);
  engine.output.announcer.announceNow();
  const whole = replyOf(m);
  const { rewriter } = engine.router;
  const view =
    local.count === 0
      ? null
      : rewriter.enter(m, sameSubject(m), latin1Bytes(permittedAs(whole)), null);
  if (view !== null) {
    // A JetStream delivery is acknowledged without the stored subject at the end of its reply.
    const at = storedSubjectAt(view.bytes, view.replyStart, view.replyEnd);
    const routed = at < 0 ? whole : (whole.slice(0, at - view.replyEnd) as Latin1);
    account.mappedReplies?.add(permittedAs(routed), { routed, receivers: local, at: engine.now });
    deliverFromPeer(engine, link, view, local.shared);
    rewriter.leave();
  }
  if (wire.count > 0) deliver(engine, link, m, wire.shared);
}
