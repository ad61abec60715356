/** The hooks by which a layer above the core sends or receives some messages of a leaf link itself. */
import type { Latin1 } from "../../bytes/ascii.ts";
import type { Millis } from "../../contract/contract.ts";
import type { Message } from "../message.ts";
import type { Link, Subscription } from "./link.ts";

export interface Relay {
  /** The message being sent is the relay's own. It paces those itself, so none is dropped. */
  readonly isSending: boolean;
  /** The message being sent takes the urgent queue, if the link has a shaper. */
  readonly sendsUrgent?: boolean;
  /** It has urgent messages, so the link needs a shaper even without `urgent` subjects. */
  readonly hasUrgent?: boolean;
  /** How long ago the message being sent was published. `linger` counts from then. */
  readonly sendingAge?: Millis;
  /** The relay keeps messages that the link's permissions deny. */
  readonly keepsDenied?: boolean;
  /** HOT PATH. Whether the relay sends this message later, so that routing must not send it now. */
  claims(source: Link | null, m: Message): boolean;
  /** HOT PATH. Sees each message from the peer first. Returns what is left to route, if anything. */
  incoming(m: Message): Message | null;
  /** The peer has sent a PONG or new permissions, so the relay may have work. */
  wake?(): void;
  /** The peer subscribed to a subject. */
  subscribed(subject: Latin1, queue: Latin1): void;
  /** A feature's rules for these subjects have changed, so their waiting messages are judged again. */
  reconsider?(pattern: Latin1): void;
}

/** A relay's leading wildcard takes no subject that starts with `$` or `_`, so it is no interest in one. */
export const relaySkips = (sub: Subscription, subject: string): boolean =>
  sub.receiver?.isRelay === true && /^[$_]/.test(subject) && sub.subject[0] !== subject[0];

export interface Intake {
  /** HOT PATH. Sees each message from the peer. If this returns true, the message is not routed. */
  takes(m: Message): boolean;
  /** Whether it takes all messages of a subject, whose local interest the peer then does not learn. */
  covers(subject: Latin1): boolean;
  /** HOT PATH. Sees each message to the peer that has other receivers too. May return new headers for it. */
  headerFor?(source: Link, m: Message): Uint8Array | null;
  /** The link's permissions have stopped a message to the peer. */
  denied?(subject: Latin1): void;
}
