/** What a consumer has delivered and what has been acknowledged: the part that is persisted. */
import type { Millis } from "../../../core/index.ts";
import { NO_SLOT, PendingTable } from "./pending-table.ts";

/** The `savedThrough` of a consumer without a journal. */
const NOT_SAVED = -1;
const NONE_EXHAUSTED: ReadonlyMap<number, number> = new Map();

export class ConsumerState {
  /** The last consumer sequence that was used. Redeliveries take one too. */
  deliveredConsumer = 0;
  /** The highest stream sequence that was delivered or skipped. */
  deliveredStream = 0;
  floorConsumer = 0;
  floorStream = 0;
  /**
   * Every matching message from this stream sequence to `deliveredStream` was delivered. It moves
   * when the filter changes or a reset skips messages.
   */
  completeFrom = 0;
  /** `last_per_subject`: up to this sequence, only the last message of a subject is delivered. */
  initialEnd = 0;
  /** Times are on the monotonic clock. */
  readonly pending = new PendingTable();
  #exhausted: Map<number, number> | null = null;

  /** The journal knows the pending messages up to this stream sequence. */
  savedThrough = NOT_SAVED;
  /** Stream sequences whose entry in the journal is out of date. */
  readonly changed: number[] = [];

  /** Deliveries by stream sequence, for the messages that reached `max_deliver` unacknowledged. */
  get exhausted(): ReadonlyMap<number, number> {
    return this.#exhausted ?? NONE_EXHAUSTED;
  }

  addExhausted(sequence: number, deliveries: number): void {
    (this.#exhausted ??= new Map()).set(sequence, deliveries);
  }

  /** Forgets everything, so that the next delivery is `start` with consumer sequence 1. */
  restart(start: number): void {
    this.deliveredConsumer = this.floorConsumer = 0;
    this.deliveredStream = this.floorStream = start - 1;
    this.completeFrom = start;
    this.pending.clear();
    this.#exhausted?.clear();
  }

  /** HOT PATH. Records the first delivery of a message. */
  delivered(sequence: number, needsAck: boolean, now: Millis): void {
    this.deliveredStream = sequence;
    this.deliveredConsumer++;
    if (needsAck) this.pending.add(sequence, this.deliveredConsumer, now, 1);
    else this.raiseFloor();
  }

  redelivered(slot: number, now: Millis): void {
    this.deliveredConsumer++;
    this.pending.redeliver(slot, now);
    this.#note(this.pending.sequence(slot));
  }

  /** Lets the ack wait of a pending message begin at `time`. */
  restartWait(slot: number, time: Millis): void {
    this.pending.setTime(slot, time);
    this.pending.setDue(slot, false);
    this.#note(this.pending.sequence(slot));
  }

  /** HOT PATH. Removes a pending message that was acknowledged or deleted. */
  settle(slot: number): void {
    const wasLowest = slot === this.pending.first;
    this.#note(this.pending.sequence(slot));
    this.pending.remove(slot);
    if (wasLowest) this.raiseFloor();
  }

  /** Gives up on a message. As in nats-server, the floor stays until the next acknowledgement. */
  exhaust(slot: number): void {
    const sequence = this.pending.sequence(slot);
    this.addExhausted(sequence, this.pending.deliveries(slot));
    this.pending.remove(slot);
    // The journal finds new entries only in `pending`, so this one is noted even if it is new.
    if (this.savedThrough !== NOT_SAVED) this.changed.push(sequence);
  }

  /** Returns whether the message had reached `max_deliver`. */
  forgetExhausted(sequence: number): boolean {
    if (this.#exhausted?.delete(sequence) !== true) return false;
    this.#note(sequence);
    return true;
  }

  /** Moves the floor to just below the lowest pending message. */
  raiseFloor(): void {
    const { pending } = this;
    const lowest = pending.first;
    if (lowest === NO_SLOT) {
      this.floorConsumer = this.deliveredConsumer;
      this.floorStream = this.deliveredStream;
    } else {
      this.floorConsumer = pending.consumerSequence(lowest) - 1;
      this.floorStream = pending.sequence(lowest) - 1;
    }
  }

  /** Whether a delivered message still lacks its acknowledgement. */
  isUnacknowledged(sequence: number): boolean {
    if (this.pending.find(sequence) !== NO_SLOT) return true;
    return this.exhausted.size > 0 && this.exhausted.has(sequence);
  }

  #note(sequence: number): void {
    if (sequence <= this.savedThrough) this.changed.push(sequence);
  }
}
