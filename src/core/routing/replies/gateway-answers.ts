/**
 * Routes answers to the cluster that their request came from. A responder sees a reply without its
 * `_GR_.<cluster>.<server>.` prefix, which is put back when it answers. Leaf nodes keep the prefix.
 */
import { type Latin1, latin1Bytes } from "../../bytes/ascii.ts";
import type { Account } from "../../model/account/account.ts";
import type { MatchResult } from "../../model/account/match.ts";
import { KIND_INTERNAL } from "../../model/link/kinds.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import { type Message, subjectOf } from "../../model/message.ts";
import { clusterHashIn, hasReplyPrefix } from "../../subject/gateway-reply.ts";
import { hashBytes } from "../../subject/hash.ts";
import { sendWithMappedReply } from "../forward/to-gateway.ts";
import type { RoutingHost } from "../host.ts";
import { KEEP_REPLY } from "../rewrite/rewrite.ts";

/** Sends `m` if it answers a request from another cluster. Returns false if it does not. */
export function answerThroughGateway(
  engine: RoutingHost,
  source: Link | null,
  account: Account,
  m: Message,
): boolean {
  if (source !== null && source.kind.carriesManyAccounts) return false;
  const hasPrefix = hasReplyPrefix(m.bytes, m.subjectStart, m.subjectEnd);
  const routed = hasPrefix ? subjectOf(m) : mappedSubject(engine, source, account, m);
  if (routed === null) return false;
  const link = engine.cluster.gateways.withHash(clusterHashIn(routed));
  if (link === null) return false;
  engine.output.announcer.announceNow();
  const view = enterSubject(engine, m, routed);
  if (view === null) return true;
  sendWithMappedReply(engine, source, view, account, link, null);
  engine.router.rewriter.leave();
  return true;
}

/** The subject with its prefix, if `source` got a request with this reply a moment ago. */
export function mappedSubject(
  engine: RoutingHost,
  source: Link | null,
  { mappedReplies }: Account,
  m: Message,
): Latin1 | null {
  if (mappedReplies === null || mappedReplies.weight === 0) return null;
  const entry = mappedReplies.get(subjectOf(m), engine.now);
  return entry !== null && isAmong(source, entry.receivers) ? entry.routed : null;
}

/** All internal links count as one responder, the server. */
function isAmong(source: Link | null, { singles, fans, queues }: MatchResult): boolean {
  const isServer = source === null || source.kind === KIND_INTERNAL;
  const isOwn = ({ link }: Subscription): boolean =>
    isServer ? link.kind === KIND_INTERNAL : link === source;
  const hasOwn = ({ subs }: { readonly subs: readonly Subscription[] }): boolean =>
    subs.some(isOwn);
  return singles.some(isOwn) || fans.some(hasOwn) || queues.some(hasOwn);
}

/** `m` under another subject. Unless it is null, `rewriter.leave` must follow. */
export function enterSubject(engine: RoutingHost, m: Message, subject: Latin1): Message | null {
  const bytes = latin1Bytes(subject);
  const hash = hashBytes(engine.accounts.hashKey, bytes, 0, bytes.length);
  return engine.router.rewriter.enter(m, { bytes, hash }, KEEP_REPLY, null);
}
