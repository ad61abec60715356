/** Checks outgoing messages against the permissions of a leaf link or route. */
import { goQuote, type Latin1 } from "../../bytes/ascii.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Match, QueueGroup } from "../../model/account/match.ts";
import { type Message, replyOf, subjectOf } from "../../model/message.ts";
import { mayBeReserved } from "../deliver/deliver-one.ts";
import { trackReply } from "../replies/reply-permissions.ts";
import type { RoutingHost } from "../host.ts";

/**
 * Returns the queue groups that may cross the leaf link, or null if the message is denied. An empty
 * list means that it crosses for plain subscribers only.
 */
export function permits(
  engine: RoutingHost,
  link: Link,
  m: Message,
  match: Match,
  groups: readonly QueueGroup[] | null,
): readonly QueueGroup[] | null {
  const leaf = link.leaf;
  if (leaf === null) return null;
  const subject = (): Latin1 => subjectOf(m);
  // A message that stops at the JetStream border anyway is no fault of the permissions.
  for (const filter of [mayBeReserved(m) ? leaf.quietSend : null, leaf.sendFilter]) {
    if (filter === null || match.allows(filter, subject)) continue;
    if (engine.world.wantsDebug?.() !== false)
      engine.log("debug", link, `Not permitted to deliver to ${goQuote(subject())}`);
    leaf.refusedOut++;
    leaf.intake?.denied?.(subject());
    if (filter === leaf.quietSend) engine.router.refusals.noteBorder(link, "out", subject());
    else engine.router.refusals.note(link, "out", subject());
    return null;
  }
  const responses = link.permissions?.source.responses ?? null;
  if (responses !== null && m.replyEnd !== 0) {
    const reply = replyOf(m);
    if (leaf.sendFilter !== null && !leaf.sendFilter.allows(reply)) {
      trackReply(engine, link, m, reply);
    }
  }
  if (groups === null) return [];
  const filter = leaf.sendFilter;
  if (filter === null) return groups;
  const text = subject();
  const kept = groups.filter((group) => !filter.denies(text, group.name));
  return kept.length === 0 && !hasPlain(match, link) ? null : kept;
}

export function permitsQueue(
  engine: RoutingHost,
  link: Link,
  m: Message,
  sub: Subscription,
): boolean {
  const leaf = link.leaf;
  if (leaf === null) return false;
  const subject = subjectOf(m);
  for (const filter of [leaf.quietSend, leaf.sendFilter]) {
    if (filter === null) continue;
    if (filter.allows(subject) && !filter.denies(subject, sub.queue)) continue;
    if (filter === leaf.quietSend) engine.router.refusals.noteBorder(link, "out", subject);
    else engine.router.refusals.note(link, "out", subject);
    return false;
  }
  return true;
}

/**
 * HOT PATH. Checks the cluster's export permissions. Each message needs the check, because wildcard
 * interest may cover denied subjects.
 */
export function isExported({ route }: Link, m: Message, queue: Latin1): boolean {
  const filter = route === null ? null : route.exportFilter;
  if (filter === null) return true;
  const subject = subjectOf(m);
  return filter.allows(subject) && (queue === "" || !filter.denies(subject, queue));
}

function hasPlain(match: Match, link: Link): boolean {
  return match.result.servers.some((sub) => sub.link === link);
}
