/**
 * With `confinesLogins`, a login may name only reply subjects to which it may subscribe. A stream or
 * a service answers with its own permissions, so any other reply subject would let the login publish there.
 */
import { isDirectInbox } from "../../subject/spool-reply.ts";
import { goQuote, isText, type Latin1, latin1ToUtf8 } from "../../bytes/ascii.ts";
import { KIND_CLIENT } from "../../model/link/kinds.ts";
import type { Link } from "../../model/link/link.ts";
import { parseRule, type SubjectFilter } from "../../model/link/permissions.ts";
import { type Message, replyOf, subjectOf } from "../../model/message.ts";
import type { OutputHost } from "../../runtime/host.ts";
import { logViolation } from "../../runtime/log/violations.ts";
import { permittedAs } from "../../subject/gateway-reply.ts";
import { ACK_PREFIX, isAckSubject, storedSubjectAt } from "../../subject/jetstream-subjects.ts";
import { collide, textsCollide } from "../../subject/subject.ts";
import { hasAnnouncedBlock } from "./reply-prefixes.ts";

const INBOX_RULE = /^_INBOX[^*>]*\.>$/;
const inboxes = new WeakMap<SubjectFilter, Latin1 | null>();

/** A prefix below which the filter allows every subject, or null. Most replies need no other check. */
function inboxOf({ rules, hasAllow }: SubjectFilter): Latin1 | null {
  const allowed = (hasAllow ? (rules.allow ?? []) : ["_INBOX.>"]).map(parseRule);
  const inbox = allowed.find(({ subject, queue }) => queue === "" && INBOX_RULE.test(subject));
  if (inbox === undefined) return null;
  const isDenied = rules.deny.some((entry) => collide(parseRule(entry).subject, inbox.subject));
  return isDenied ? null : (inbox.subject.slice(0, -1) as Latin1);
}

/** HOT PATH. `mustRemoveReply` for a message that has a reply subject. */
export function hasForeignReply(engine: OutputHost, link: Link, m: Message): boolean {
  const filter = link.permissions?.subscribe;
  if (filter === undefined) return false;
  let inbox = inboxes.get(filter);
  if (inbox === undefined) inboxes.set(filter, (inbox = inboxOf(filter)));
  if (inbox !== null) {
    const end = m.replyStart + inbox.length;
    if (end < m.replyEnd && isText(inbox, m.bytes, m.replyStart, end)) return false;
  }
  if (link.leaf !== null && isDirectInbox(m.bytes, m.replyStart, m.replyEnd)) return false;
  return !isOwnDelivery(engine, link, m) && mustRemoveReply(engine, link, replyOf(m));
}

/**
 * Whether a consumer of the leaf node sends the message. Its receiver reads the sequence and the stored
 * subject from the reply subject, even if it acknowledges nothing.
 */
function isOwnDelivery({ options }: OutputHost, link: Link, m: Message): boolean {
  if (link.leaf === null || !isAckSubject(m.bytes, m.replyStart, m.replyEnd)) return false;
  // Subscribers see the stored subject, which could name another device.
  const subject = latin1ToUtf8(permittedAs(subjectOf(m)));
  if (subject.startsWith(ACK_PREFIX)) return false;
  if (options.confinedSubjects?.some((pattern) => textsCollide(pattern, subject)) === true)
    return false;
  // A client answers without the stored subject, and a stream with it.
  const [reply, at] = [replyOf(m), storedSubjectAt(m.bytes, m.replyStart, m.replyEnd)];
  const answers = at < 0 ? [reply] : [reply, reply.slice(0, at - m.replyStart) as Latin1];
  return !answers.some((answer) => reachesOtherConsumer(link, answer));
}

/** A consumer of this or another server. A subscriber that only watches, as on `>`, acts on nothing. */
function reachesOtherConsumer(link: Link, ack: Latin1): boolean {
  for (const { values } of link.account.sublist.buckets(ack))
    for (const sub of values) {
      if (!sub.subject.startsWith(ACK_PREFIX)) break;
      if (sub.link !== link && sub.link.kind !== KIND_CLIENT) return true;
    }
  return false;
}

/** If this returns true, it has also counted and logged the removal. */
export function mustRemoveReply(engine: OutputHost, link: Link, reply: Latin1): boolean {
  if (engine.options.confinesLogins !== true || link.leaf?.solicited === true) return false;
  if (link.permissions?.subscribe.allows(reply) !== false) return false;
  // The answer to a leaf node's service import crosses its link without a permission.
  if (link.leaf !== null && hasAnnouncedBlock(link, reply)) return false;
  engine.limits.report("frond.confine", link.account.name);
  const text = `Removed the reply subject ${goQuote(reply)}, because the login may not subscribe to it`;
  logViolation(engine, link, text);
  return true;
}
