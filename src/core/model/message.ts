/**
 * A message on its way through the engine: its frame, and what is known of its way. Valid only until the next message
 * is parsed; whoever keeps something copies it.
 */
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
  /** Kept through every rewrite: what came through an import is bound by other rules against echo. */
  imported: Imported = IMPORTED_NOT;
  /** What is noted of this message's way; null: it is not traced. */
  trace: MessageTrace | null = null;
  /** A latency metric. It is never measured itself, or two services could measure each other without end. */
  isMetric = false;
  /** Service imports that it and its copies came to, since its delivery began. */
  crossings = 0;
  /** The server's own, made at the word of a hub: no import takes it to another one. */
  isOfHub = false;
  /** The message as a peer sent it, where this one has the subject that JetStream stored it under. */
  wire: Message | null = null;

  /** Where it shows that stored subject: the one that it was sent to, which receivers' deny lists speak of. */
  sentTo: Latin1 | null = null;
  /** Who sent it, where it is delivered in later turns: then its link's input is not the one at hand. */
  asker: RequesterId | null = null;
  /** Its subject while it goes to so many that each must not make a text of it again. */
  subjectText: Latin1 | null = null;

  /** Whether it came through a service import, in either direction. */
  get isOfService(): boolean {
    return this.imported >= IMPORTED_AS_REQUEST;
  }

  /** Another chunk comes: nothing is left of what an error may have cut short. */
  begin(owned: boolean): void {
    this.owned = owned;
    this.imported = IMPORTED_NOT;
    this.trace = this.subjectText = null;
    this.isMetric = false;
  }
}

/** The subject of a message as a latin1 string; off the hot path only. */
export function subjectOf(m: Message): Latin1 {
  return m.subjectText ?? latin1(m.bytes, m.subjectStart, m.subjectEnd);
}

let lastReply: Latin1 = "";

/** The same for its reply. All receivers that keep it get one text. */
export function replyOf({ bytes, replyStart, replyEnd }: Message): Latin1 {
  if (!isText(lastReply, bytes, replyStart, replyEnd))
    lastReply = latin1(bytes, replyStart, replyEnd);
  return lastReply;
}
