/** Handles the messages of NATS clients that carry `Nmqtt-` headers. */
import {
  deliverOrAnswer,
  effort,
  hasWildcard,
  isBeyond,
  latin1,
  type Link,
  type Message,
  MUCH_EFFORT,
  replyOf,
  subjectOf,
} from "../core/index.ts";
import type { ConnectionHost } from "./connection.ts";
import { Range } from "./messages/frames.ts";
import { encodeValue, factsOf, headerBlock, linesOf, withoutInternal } from "./messages/headers.ts";
import { authorOf } from "./messages/publisher.ts";
import { topicOfSubject } from "./messages/topic.ts";

const UPPER_N = 78;
const LF = 10;
/** What the publisher asks for, and what describes only a stored copy. */
const REQUEST_LINE = /^nmqtt-(qos|pub|retain|rtopic|rflags|subject|mapped):.*\r\n/gim;

/**
 * Publishes a message that asks for a QoS or for retention as if an MQTT client had sent it, and
 * removes the broker's internal headers from any message. Returns false if there is nothing to do.
 */
export function takesMessage(host: ConnectionHost, link: Link, m: Message): boolean {
  if (!hasOwnHeader(m)) return false;
  const start = m.payloadStart + m.headerLength;
  const given = linesOf(latin1(m.bytes, m.payloadStart, start));
  const lines = withoutInternal(given);
  const payload = new Range().set(m, start, m.payloadStart + m.size);
  effort.steps += Math.min(given.length, MUCH_EFFORT);
  if (m.trace === null && publishAsMqtt(host, link, m, lines, payload)) return true;
  if (lines === given) return false;
  const frames = host.frames.setSubject(subjectOf(m));
  deliver(host, link, frames.layOut("", replyIn(m), headerBlock(lines), payload));
  return true;
}

function publishAsMqtt(
  host: ConnectionHost,
  link: Link,
  m: Message,
  given: string,
  payload: Range,
): boolean {
  const facts = factsOf(headerBlock(given), false);
  const { requestedQos: qos, retain } = facts;
  const subject = subjectOf(m);
  if (facts.qos > 0 || (qos === 0 && !retain) || subject.startsWith("$MQTT.")) return false;
  const reply = replyIn(m);
  const lines = given.replace(REQUEST_LINE, "") + (retain ? "Nmqtt-Retain:1\r\n" : "");
  const topic = reply === "" || facts.hasResponseTopic ? null : topicOfSubject(reply);
  const storeLines = topic === null ? "" : `Nmqtt-Response-Topic:${encodeValue(topic)}\r\n`;
  const message = { subject, qos, retain, lines, storeLines, reply, author: authorOf(link) };
  const account = host.accountOf(link);
  const { publisher } = account;
  host.frames.setSubject(subject);
  const isTooLarge = isBeyond(link.maxPayload, publisher.sizeOf(message, payload.length));
  if (isTooLarge || hasWildcard(subject)) {
    const cause = isTooLarge ? "the stored copy exceeds max_payload" : "the subject has a wildcard";
    host.engine.log("warn", link, `Not stored for MQTT: ${cause}`);
    return false;
  }
  deliver(host, link, publisher.layOutLive(message, payload));
  if (account.unsaved.mustWait) account.unsaved.add(link, message, payload);
  else publisher.store(link, message, payload, account);
  return true;
}

const replyIn = (m: Message): string => (m.replyEnd === 0 ? "" : replyOf(m));

function deliver({ engine }: ConnectionHost, link: Link, m: Message): void {
  deliverOrAnswer(engine, link, m, link.account.resolve(m));
  m.release();
}

/** HOT PATH (NATS messages with headers). Whether a header line begins with `Nm`, in any case. */
function hasOwnHeader({ bytes, payloadStart, headerLength }: Message): boolean {
  for (let i = payloadStart, end = payloadStart + headerLength - 2; i < end; i++) {
    if (bytes[i] !== LF) continue;
    const isN = ((bytes[i + 1] as number) & ~32) === UPPER_N;
    if (isN && ((bytes[i + 2] as number) & ~32) === UPPER_N - 1) return true;
  }
  return false;
}
