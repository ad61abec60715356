/** Sending and reading messages as text, for code off the hot path. */
import { copyOf, latin1, latin1Bytes, type Latin1, utf8Bytes, utf8Text } from "../../core/index.ts";
import { type Bus, type Inbound, Outbound } from "./host.ts";

interface SendOptions {
  /** A complete header block, one byte per character. */
  readonly header?: string | undefined;
  readonly reply?: Latin1 | undefined;
}

/** A body given as a string is sent as UTF-8. */
export function send(
  bus: Bus,
  subject: Latin1,
  body: string | Uint8Array,
  { header = "", reply = "" }: SendOptions = {},
): void {
  bus.publish(
    new Outbound()
      .setSubject(latin1Bytes(subject))
      .setReply(latin1Bytes(reply))
      .setHeader(latin1Bytes(header))
      .setBody(typeof body === "string" ? utf8Bytes(body) : body),
  );
}

export function subjectOf(message: Inbound): Latin1 {
  return latin1(message.bytes, message.subjectStart, message.subjectEnd);
}

/** Empty without a reply subject. */
export function replyOf(message: Inbound): Latin1 {
  return latin1(message.bytes, message.replyStart, message.replyEnd);
}

/** The body decoded as UTF-8. */
export function bodyTextOf({ bytes, payloadStart, headerLength, size }: Inbound): string {
  return utf8Text(bytes, payloadStart + headerLength, payloadStart + size);
}

/** A copy that owns its bytes. */
export function copyOfMessage(message: Inbound): Inbound {
  const { bytes: from, headerLength, size } = message;
  const subjectEnd = message.subjectEnd - message.subjectStart;
  const replyEnd = subjectEnd + message.replyEnd - message.replyStart;
  const bytes = new Uint8Array(replyEnd + size);
  bytes.set(from.subarray(message.subjectStart, message.subjectEnd));
  bytes.set(from.subarray(message.replyStart, message.replyEnd), subjectEnd);
  bytes.set(from.subarray(message.payloadStart, message.payloadStart + size), replyEnd);
  const offsets = {
    subjectStart: 0,
    subjectEnd,
    replyStart: subjectEnd,
    replyEnd,
    payloadStart: replyEnd,
  };
  return {
    bytes,
    ...offsets,
    headerLength,
    size,
    ...(message.traced && { traced: message.traced }),
  };
}

/** A copy of a message to send, which owns its bytes. */
export function copyOfOutbound(m: Outbound): Outbound {
  return new Outbound()
    .setSubject(copyOf(m.subject, m.subjectStart, m.subjectEnd))
    .setReply(copyOf(m.reply, m.replyStart, m.replyEnd))
    .setHeader(copyOf(m.header, m.headerStart, m.headerEnd))
    .setBody(copyOf(m.body, m.bodyStart, m.bodyEnd));
}

/** The memory that a message takes while it waits, with the objects that refer to it. */
export function waitingSize(m: Inbound): number {
  return 1024 + m.subjectEnd - m.subjectStart + m.replyEnd - m.replyStart + m.size;
}
