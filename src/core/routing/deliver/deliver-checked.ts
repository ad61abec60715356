/**
 * Deliveries that need more than a byte copy: receivers with deny lists or `allow_responses`,
 * receivers without header support, and the server's internal subscriptions.
 */
import { isBrokerState, originalsOf } from "../../subject/mqtt-subjects.ts";
import { copyBytes } from "../../bytes/put.ts";
import { isSubset } from "../../subject/subject.ts";
import { trackReply } from "../replies/reply-permissions.ts";
import { copyOf, goQuote, latin1, type Latin1 } from "../../bytes/ascii.ts";
import type { QueueGroup } from "../../model/account/match.ts";
import type { RoutingHost } from "../host.ts";
import type { Link, Subscription } from "../../model/link/link.ts";
import type { Outbox } from "../../model/flow/outbox.ts";
import { type Message, replyOf, subjectOf } from "../../model/message.ts";
import { reconsider } from "../../registry/subscriptions.ts";

/** Returns whether the receiver's permissions allow `m`. Tracks its reply for `allow_responses`. */
export function deliverChecked(
  engine: RoutingHost,
  sub: Subscription,
  m: Message,
  queue: Latin1,
): boolean {
  const { link } = sub;
  const permissions = link.permissions;
  if (permissions === null) return true;
  if (isDeliveryDenied(engine, sub, m, queue)) return false;
  if (permissions.source.responses !== null && m.replyEnd !== 0) {
    const reply = replyOf(m);
    if (!permissions.publish.allows(reply)) trackReply(engine, link, m, reply);
  }
  return true;
}

/**
 * Whether the receiver's deny list blocks a message that matches its subscription. The subject that
 * JetStream stored is checked only if the subscription matches it too, because nats-server delivers
 * any stored message to an inbox. The stored copy of an MQTT message is always checked.
 */
export function isDeliveryDenied(
  engine: RoutingHost,
  sub: Subscription,
  m: Message,
  queue: Latin1,
): boolean {
  const { link } = sub;
  const rules = link.permissions?.subscribe;
  if (link.reconsidering > 0) {
    reconsider(engine, sub);
    if (sub.closed) return true;
  }
  if (rules?.hasDeny !== true) return false;
  const shown = subjectOf(m);
  const subject = m.sentTo ?? shown;
  const isShownAsked =
    m.sentTo !== null && (isSubset(shown, sub.subject) || originalsOf(shown).length > 0);
  const isDenied = rules.denies(subject, queue) || (isShownAsked && rules.denies(shown, queue));
  if (!isDenied && !isBrokerState(shown)) return false;
  if (engine.world.wantsDebug?.() !== false)
    engine.log("debug", link, `Not permitted to deliver to ${goQuote(subject)}`);
  return true;
}

export function deliverInternal(
  source: Link | null,
  m: Message,
  sub: Subscription,
  queue: Latin1,
): number {
  sub.delivered++;
  const { handler, receiver } = sub;
  // Imports route by the subject on the wire, not by the one that JetStream stored.
  if (receiver !== null) return receiver.receive(source, m.wire ?? m, queue);
  if (handler === null) return 0;
  const headerEnd = m.payloadStart + m.headerLength;
  handler({
    subject: subjectOf(m),
    reply: m.replyEnd === 0 ? "" : latin1(m.bytes, m.replyStart, m.replyEnd),
    header: m.headerEnd === 0 ? null : copyOf(m.bytes, m.payloadStart, headerEnd),
    payload: copyOf(m.bytes, headerEnd, m.payloadStart + m.size),
    source,
    account: sub.account,
  });
  return 1;
}

/**
 * Writes the message without headers, for a receiver that lacks support. No `sidPart` means LMSG.
 */
export function writeWithoutHeaders(
  out: Outbox,
  m: Message,
  sidPart: Uint8Array | null,
  groups: readonly QueueGroup[] | null = null,
): void {
  let line = `${sidPart === null ? "LMSG" : "MSG"} ${subjectOf(m)}`;
  const reply = m.replyEnd === 0 ? "" : latin1(m.bytes, m.replyStart, m.replyEnd);
  if (sidPart !== null) line += latin1(sidPart, 0, sidPart.length - 1);
  if (groups !== null) line += reply === "" ? " |" : " +";
  if (reply !== "") line += ` ${reply}`;
  if (groups !== null) line += ` ${groups.map((group) => group.name).join(" ")}`;
  line += ` ${m.size - m.headerLength}\r\n`;
  const from = m.payloadStart + m.headerLength;
  const target = out.reserve(line.length + m.frameEnd - from);
  let at = out.position;
  for (let i = 0; i < line.length; i++) target.bytes[at++] = line.charCodeAt(i);
  out.advance(copyBytes(target, at, m, from, m.frameEnd));
}
