/** The other end of a connection, as the sender of one lane sees it. */
import type { Latin1 } from "../../core/index.ts";
import type { SpoolRecord } from "../record.ts";

/**
 * - `wanted`: the peer has a subscriber.
 * - `unwanted`: it has none.
 * - `served`: it has only queue groups that got the message elsewhere.
 * - `unneeded`: it has no subscriber, and a later one must not get the message.
 * - `blocked`: it cannot take the message, which is kept whatever `no_interest` says.
 * - `wait`: the lane must pause at this message until the peer has answered a request.
 */
export type Verdict = "wanted" | "unwanted" | "served" | "unneeded" | "blocked" | "wait";

export const BY_PONG = 0;
export const BY_ACK = 1;
/** The message is sent again if a stream turns out to store its subject. Otherwise a PONG is enough. */
export const UNDECIDED = 2;
/** What confirms a message that was sent. */
export type Confirmation = typeof BY_PONG | typeof BY_ACK | typeof UNDECIDED;

/** Why a stream has not stored a message. */
export interface Refusal {
  /** Refusals with the same key are expected to end together. */
  readonly key: string;
  readonly text: string;
  /** The cause is this message, so the stream may accept the next one on the subject. */
  readonly isOfMessage: boolean;
}

export const NO_ANSWER: Refusal = {
  key: "",
  text: "no stream acknowledges it (no responders, or no leader)",
  isOfMessage: false,
};

/** Positions count the bytes of the lane's output. */
export interface Peer {
  /** The position after the last message that was sent. */
  readonly position: number;
  /** A PONG has covered everything up to this position. -1 until the first PONG. */
  readonly confirmed: number;
  /** The numbers of PINGs that were sent and answered. */
  readonly asked: number;
  readonly answered: number;
  /** Whether a message can be sent at this moment. `room` is 0 if not. */
  readonly isReady: boolean;
  /** The messages per second of a backlog if `rate` is not set, or 0 for no limit. */
  readonly safeRate: number;
  /** The cause of the last `blocked` verdict, or "" if it is not worth reporting. */
  readonly obstacle: string;
  /** The bytes that may be sent now without delaying other traffic. */
  room(): number;
  judge(record: SpoolRecord): Verdict;
  /** Sends the record that was judged last. */
  send(record: SpoolRecord): Confirmation;
  /** What confirms a message that was `UNDECIDED`. Null asks for the strictest answer of any subject. */
  decide(record: SpoolRecord | null): Confirmation;
  /** Makes sure that a PING follows the messages. With `atOnce`, they do not linger. */
  askToConfirm(atOnce: boolean): void;
  /** An acknowledgement did not arrive in time. The `silent` subjects have had none for minutes. */
  missedAck(silent: readonly Latin1[]): void;
}
