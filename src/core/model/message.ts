/**
 * A message being routed: its parsed frame and its routing state. It is valid only until the next
 * message is parsed, so anything kept longer must be copied.
 */
import { NO_SPOOL, repeatAge } from "../subject/spool-reply.ts";
import type { Identity } from "./link/identity.ts";
import { Frame } from "../protocol/message.ts";
import type { Match } from "./account/match.ts";
import type { RequesterId } from "./requests/requesters.ts";
import type { MessageTrace } from "./message-trace.ts";
import { isText, latin1, type Latin1 } from "../bytes/ascii.ts";

/** How a message came into the account that it is delivered in. */
export const IMPORTED_NOT = 0;
export const IMPORTED_AS_STREAM = 1;
export const IMPORTED_AS_REQUEST = 2;
export const IMPORTED_AS_ANSWER = 3;
export type Imported =
  | typeof IMPORTED_NOT
  | typeof IMPORTED_AS_STREAM
  | typeof IMPORTED_AS_REQUEST
  | typeof IMPORTED_AS_ANSWER;

export class Message extends Frame {
  declare match: Match | null;
  /** Preserved by every rewrite, because imported messages follow different echo rules. */
  imported: Imported = IMPORTED_NOT;
  /** The message's trace, or null if it is not traced. */
  trace: MessageTrace | null = null;
  /**
   * Marks a latency metric. Metrics are not measured, or two services could trigger each other
   * forever.
   */
  isMetric = false;
  /** Its receiver fetches it again if it is lost. */
  isExpendable = false;
  /** The number of service imports that the message and its copies have crossed. */
  crossings = 0;
  /** The server published it on behalf of a hub, so no import may forward it to another hub. */
  isOfHub = false;
  /**
   * An answer that a gateway prefix routed to this server, past all other subscribers. It therefore
   * goes on to routes and gateways, although it came from one.
   */
  isRoutedAnswer = false;
  /** The original message, if this copy shows the subject that JetStream stored. */
  wire: Message | null = null;

  /** In such a copy, the subject on the wire, which receivers' deny lists apply to. */
  sentTo: Latin1 | null = null;
  /** The sender, set when a job delivers the message and there is no current link. */
  requester: RequesterId | null = null;
  /** The sender of a message that a feature publishes without a source link. */
  identity: Identity | null = null;
  /** The subject as a string, cached during a large fan-out. */
  subjectText: Latin1 | null = null;
  /** Identifies a costly fan-out while it lasts, so that a codec converts the message once. */
  fanOut: object | null = null;

  /** Whether it came through a service import, in either direction. */
  get isOfService(): boolean {
    return this.imported >= IMPORTED_AS_REQUEST;
  }

  /** Resets the view for a new chunk, clearing any state that an exception left behind. */
  begin(owned: boolean): void {
    this.owned = owned;
    this.imported = IMPORTED_NOT;
    this.trace = this.subjectText = this.fanOut = null;
    this.isMetric = false;
  }
}

/** The subject of a message as a latin1 string; off the hot path only. */
export function subjectOf(m: Message): Latin1 {
  return m.subjectText ?? latin1(m.bytes, m.subjectStart, m.subjectEnd);
}

let lastReply: Latin1 = "";

/** The reply as a string. The last one is cached, so that all receivers share it. */
export function replyOf({ bytes, replyStart, replyEnd }: Message): Latin1 {
  if (!isText(lastReply, bytes, replyStart, replyEnd))
    lastReply = latin1(bytes, replyStart, replyEnd);
  return lastReply;
}

/** Whether a spool may have sent the message. A spool gives an ID to each message that has room for one. */
export function mayBeSpooled(m: Message): boolean {
  const { bytes, payloadStart, headerLength, replyStart, replyEnd } = m;
  if (replyEnd !== 0 && repeatAge(bytes, replyStart, replyEnd) !== NO_SPOOL) return true;
  if (headerLength === 0) return false;
  return latin1(bytes, payloadStart, payloadStart + headerLength).includes("\nNats-Msg-Id:");
}
