/**
 * What is known about the line below a leaf link: its round trip and its rate.
 * Every timeout of the link that the user has not set is derived from it, as in RFC 9002.
 *
 * The handshake gives the first samples, and PONGs give the later ones. A remote keeps an estimate
 * for each address from one connection to the next. Sizes are bytes on the wire.
 */
import type { Millis } from "./contract.ts";

/** The slowest supported line, 2.4 kbit/s, in bytes per millisecond. */
const MIN_RATE = 0.3;
const SYN_BYTES = 60;
/** The receiver sees progress only packet by packet, and one of them may be a repeat. */
const STEP_BYTES = 3000;
/** Each timeout multiplies the next one by this. */
const BACKOFF = 4;
const MAX_DIAL_TIME: Millis = 10_000;
const MAX_STEP_TIME: Millis = 60_000;
/** Neither progress nor a busy hub extends a handshake beyond this time. */
export const MAX_HANDSHAKE_TIME: Millis = 300_000;
/** A link that makes no progress is suspect after the first of these, plus up to the second. */
const MIN_PATIENCE: Millis = 16_000;
const MAX_EXTRA_PATIENCE: Millis = 15_000;
const MAX_SAMPLE_RISE: Millis = 3000;
/** A measured rate decays to zero over this time, so that a slower sample replaces it. */
const RATE_MEMORY: Millis = 10_000;
/** A message whose progress cannot be seen gets this multiple of the time that its size needs. */
const SIZE_MARGIN = 2;
/** A handshake can fit a line's burst allowance or its faster direction, so it proves no more. */
const UNPROVEN_RATE = 2;

export class LineEstimate {
  /** The smoothed round trip and its variation; 0 before the first sample. */
  roundTrip: Millis = 0;
  variation: Millis = 0;
  /** A lower bound of the rate in bytes per millisecond; 0 before the first sample. */
  rate = 0;
  #ratedAt: Millis = 0;
  /** The rate comes from the TCP handshake, which a proxy may have answered. */
  #isRateGuessed = true;
  /** The highest rate that `messageTime` assumes, until one sample has `#provingBytes`. */
  #rateLimit = UNPROVEN_RATE;
  #provingBytes = STEP_BYTES;
  #dialBackoff = 1;
  #stepBackoff = 1;

  /** How long the answer to a small packet may take. */
  get answerTime(): Millis {
    return this.roundTrip + 4 * this.variation;
  }

  /** How long a link may make no progress while its output waits. */
  get patience(): Millis {
    const extra = Math.min(this.answerTime + this.timeFor(STEP_BYTES), MAX_EXTRA_PATIENCE);
    return MIN_PATIENCE + Math.max(extra, 3 * this.roundTrip);
  }

  /** How long these bytes take at most, by what is known. */
  timeFor(bytes: number): Millis {
    return bytes / Math.max(this.rate, MIN_RATE);
  }

  /** How long messages of this size may take where neither TCP nor the peer reports progress. */
  messageTime(bytes: number): Millis {
    return (SIZE_MARGIN * bytes) / Math.max(Math.min(this.rate, this.#rateLimit), MIN_RATE);
  }

  /** The timeout for a TCP connection, where `base` suits a fast line. */
  dialTime(base: Millis): Millis {
    const time = Math.max(base, this.answerTime) * this.#dialBackoff;
    return Math.max(base, Math.min(time, MAX_DIAL_TIME));
  }

  /** How long a handshake may wait for its next bytes, where `base` suits a fast line. */
  stepTime(base: Millis, bytes = STEP_BYTES): Millis {
    const time = (base + this.answerTime + this.timeFor(bytes)) * this.#stepBackoff;
    return Math.max(base, Math.min(time, MAX_STEP_TIME));
  }

  /** A connection was opened in this time. It may lead over another line than the last one. */
  connected(time: Millis): void {
    this.#dialBackoff = 1;
    const isSameLine = time < 2 * this.roundTrip && time > this.roundTrip / 2;
    if (!isSameLine) {
      this.roundTrip = this.variation = 0;
      this.#rateLimit = Math.min(this.#rateLimit, UNPROVEN_RATE);
    }
    this.sample(time);
    if (isSameLine && !this.#isRateGuessed) return;
    this.rate = SYN_BYTES / Math.max(time, 1);
    this.#isRateGuessed = true;
  }

  /** The round trip of a packet that had little in front of it. */
  sample(measured: Millis): void {
    const isFirst = this.roundTrip === 0 || (this.#isRateGuessed && measured > 2 * this.roundTrip);
    // One answer that has waited out an outage must not delay the detection of the next.
    const time = isFirst ? measured : Math.min(measured, 2 * this.roundTrip + MAX_SAMPLE_RISE);
    this.variation = isFirst
      ? time / 2
      : (3 * this.variation + Math.abs(this.roundTrip - time)) / 4;
    this.roundTrip = isFirst ? time : (7 * this.roundTrip + time) / 8;
  }

  /** The peer has answered these bytes in this time. */
  delivered(bytes: number, time: Millis, now: Millis): void {
    const sample = bytes / Math.max(time, 1);
    // A few bytes show the round trip, and say nothing against a higher rate.
    const kept = bytes < STEP_BYTES ? 1 : Math.max(0, 1 - (now - this.#ratedAt) / RATE_MEMORY);
    this.rate = Math.max(sample, this.#isRateGuessed ? 0 : this.rate * kept);
    if (kept < 1) this.#ratedAt = now;
    this.#isRateGuessed = false;
    if (bytes < this.#provingBytes) return;
    this.#rateLimit = Infinity;
    this.#provingBytes = STEP_BYTES;
  }

  /** These bytes got no answer in this time. The line may only be slow, so a repeat gets more time. */
  stuck(bytes: number, time: Millis): void {
    if (bytes < 2 * STEP_BYTES) return;
    this.#rateLimit = bytes / time / BACKOFF;
    this.#provingBytes = bytes / 2;
  }

  /** The handshake is complete. */
  linked(): void {
    this.#stepBackoff = 1;
  }

  /** The next attempt gets more time for the stage that has timed out. */
  timedOut(stage: "dial" | "handshake"): void {
    if (stage === "dial") this.#dialBackoff = Math.min(this.#dialBackoff, 16) * BACKOFF;
    else this.#stepBackoff = Math.min(this.#stepBackoff, 16) * BACKOFF;
  }
}
