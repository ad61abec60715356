/**
 * Limits the messages that await a stream's acknowledgement, because a nats-server drops what
 * exceeds the stream's queue. A message weighs 1, plus 1 for each KiB.
 */
import type { Millis } from "../../core/index.ts";

/** The window grows with each answer. */
const FIRST_WINDOW = 1024;
/** What an answer adds until a stream refuses. The window then quadruples with each round trip. */
const FIRST_GROWTH = 3;
const WINDOW_AFTER_REFUSAL = 32;
/** Below the smallest default ingest queue of a nats-server stream, which is 10,000 messages. */
const MAX_QUEUED = 8192;
/** A server that takes batches queues 100,000 messages by default, and is idle less with more of them. */
const BATCH_SHARE = 1 / 4;
const MIN_CEILING = 4;
const MIN_SAMPLE_TIME: Millis = 10;

export const weightOf = (size: number): number => 1 + (size >> 10);

export class AckWindow {
  /** The weight that awaits an answer, and the weight that has been acknowledged. */
  unanswered = 0;
  acknowledged = 0;
  #base = FIRST_WINDOW;
  #growth = FIRST_GROWTH;
  /** The most for a stream whose queue has overflowed. It grows by about one with each window. */
  #ceiling = Infinity;
  /** The weight that is on the line, and so not in the stream's queue. */
  #inTransit = 0;
  #sampledAt: Millis = 0;
  #sampled = 0;

  get size(): number {
    const grown = this.#base + this.#growth * this.acknowledged;
    return Math.min(grown, MAX_QUEUED + this.#inTransit, this.#ceiling);
  }

  get isFull(): boolean {
    return this.unanswered >= this.size;
  }

  get hasOverflowed(): boolean {
    return this.#ceiling !== Infinity;
  }

  /** The part of its weight that counts for a message in a batch. */
  get batchShare(): number {
    return this.hasOverflowed ? 1 : BATCH_SHARE;
  }

  /** A stream's queue has overflowed with what is in flight. */
  halve(): void {
    this.#ceiling = Math.max(MIN_CEILING, Math.min(this.#ceiling, this.unanswered) / 2);
  }

  /** A stream that has refused messages may have little room. */
  restart(): void {
    this.#growth = 1;
    this.#base = WINDOW_AFTER_REFUSAL - this.acknowledged;
  }

  measure(now: Millis, roundTrip: Millis): void {
    const time = now - this.#sampledAt;
    const sampleTime = Math.max(roundTrip, MIN_SAMPLE_TIME);
    const answered = this.acknowledged - this.#sampled;
    const inTransit = (answered * roundTrip) / Math.max(time, sampleTime);
    if (time < sampleTime) {
      // A part of a sample is a lower bound. Waiting for the rest would delay growth by a round trip.
      this.#inTransit = Math.max(this.#inTransit, inTransit);
      return;
    }
    this.#inTransit = inTransit;
    this.#ceiling += answered / this.#ceiling;
    this.#sampledAt = now;
    this.#sampled = this.acknowledged;
  }
}
