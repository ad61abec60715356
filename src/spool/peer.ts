/** The other end of a connection, as the sender of one lane sees it. `LaneWriter` implements it for a leaf link. */
import type { SpoolRecord } from "./record.ts";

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
/** The message asks for an acknowledgement. A PONG is enough if no stream stores its subject. */
export const UNDECIDED = 2;
export const BY_BATCH = 3;
/** What confirms a message that was sent. */
export type Confirmation = typeof BY_PONG | typeof BY_ACK | typeof UNDECIDED | typeof BY_BATCH;

/** A batch up to the message that is being sent. */
export interface BatchPlace {
  /** The sequence of the message in a batch of one. Longer batches count down from -1 on each link. */
  readonly id: number;
  /** The stream acknowledges at least once in this many messages. */
  readonly flow: number;
  readonly count: number;
  readonly isClosed: boolean;
}

/** The reply subject of a message. A retry has its own, so that a late answer is not taken for its. */
export type Reply = "none" | "first" | "retry" | BatchPlace;

/** Positions count the bytes of the lane's output. */
export interface LaneOutput {
  /** The position after the last message that was sent. */
  readonly position: number;
  /** The output up to this position has left this server. */
  readonly written: number;
  /** A PONG has covered everything up to this position. -1 until the first PONG. */
  readonly confirmed: number;
  /** The same as far as it is safe: what a Frond peer has called `safe`. */
  readonly passedOn: number;
  /** The numbers of PINGs that were sent and answered. */
  readonly asked: number;
  readonly answered: number;
  /** Whether a message can be sent at this moment. `room` is 0 if not. */
  readonly isReady: boolean;
  /** The cause of the last `blocked` verdict. */
  readonly obstacle: string;
  /** Identifies the peer's subscriptions that match the record that was judged last. */
  readonly interestKey: number;
  /** The bytes per millisecond that the line carries, before compression. */
  readonly pace: number;
  /** The bytes that may be sent now without delaying other traffic. */
  room(): number;
  /** Judges by the link's permissions, limits and interest. It never returns `wait`. `stored` has the local subject. */
  judge(record: SpoolRecord, stored?: SpoolRecord): Verdict;
  /** Sends the record that was judged last, with a mark in its reply subject. Returns false if the link's filter drops it. */
  send(record: SpoolRecord, reply: Reply, mark: string): boolean;
  /** Makes sure that a PING follows the messages. With `atOnce`, they do not linger. */
  askToConfirm(atOnce: boolean): void;
}
