/** What the senders of one lane, the urgent or the ordinary one, pass on from link to link. */
import type { Millis } from "../../core/index.ts";
import { Holds } from "./holds.ts";

/** A smaller message is not what keeps a short contact from delivering. */
const LARGE_BYTES = 16 * 1024;
const MAX_INTERRUPTIONS = 3;
/** The timeouts of this many failed batches in a row outlast an election. */
export const MAX_FAILURES = 5;

export class Lane {
  readonly isUrgent: boolean;
  readonly holds = new Holds();
  resent = 0;
  /** The number of messages that lost links left unconfirmed, and the highest sequence of them. */
  unconfirmed = 0;
  lastUnconfirmed = 0;
  /** The highest sequence that was sent in its turn. */
  lastSent = 0;
  /** The highest sequence that was sent out of turn, as a retry or as a `latest` value. */
  lastAhead = 0;
  /** The longest link that ended while one and the same large message was crossing it. */
  longestInterrupted: Millis = 0;
  /** Batches stop after this many failures. Once they have stopped, the next link gets one try. */
  batchFailuresLeft = MAX_FAILURES;
  #interruptedSeq = 0;
  #interruptions = 0;

  constructor(isUrgent: boolean) {
    this.isUrgent = isUrgent;
  }

  /** A link of this age has ended at this message. Returns true if the message must step aside. */
  interrupted(seq: number, size: number, linkAge: Millis): boolean {
    if (size < LARGE_BYTES) return false;
    if (seq !== this.#interruptedSeq) this.#interruptions = 0;
    this.#interruptedSeq = seq;
    // The first link may have been up for long before the message came.
    if (++this.#interruptions === 2) this.longestInterrupted = 0;
    if (this.#interruptions > 1)
      this.longestInterrupted = Math.max(this.longestInterrupted, linkAge);
    return this.#interruptions >= MAX_INTERRUPTIONS;
  }

  mayHaveSent(seq: number): boolean {
    return seq <= this.lastSent || seq <= this.lastUnconfirmed;
  }

  /** A message is being sent. Returns true if it counts as resent. */
  sending(seq: number): boolean {
    if (seq > this.lastUnconfirmed) this.unconfirmed = 0;
    if (this.unconfirmed === 0) return false;
    this.unconfirmed--;
    this.resent++;
    return true;
  }
}
