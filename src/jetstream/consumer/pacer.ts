/** Spaces deliveries for `replay_policy: original` and `rate_limit_bps`. */
import type { Millis } from "../../core/index.ts";
import type { LogClock } from "../../storage/index.ts";
import { NANOS_PER_MILLI } from "../base/constants.ts";
import type { MessageView } from "../store/index.ts";

/** Shorter gaps between stored messages are not replayed. */
const MIN_REPLAY_GAP: Millis = 1;

export class Pacer {
  readonly #clock: LogClock;
  /** Gaps are replayed up to this stream sequence. */
  #replayEnd: number;
  #lastSeq = 0;
  #lastStoredAt = Number.POSITIVE_INFINITY;
  #lastSentAt: Millis = Number.NEGATIVE_INFINITY;
  /** Bytes per millisecond; 0 without a limit. */
  #rate = 0;
  #burst = 0;
  /** The token bucket, in bytes at `#lastSentAt`. */
  #tokens = 0;

  /** `replayEnd` is 0 for instant replay. */
  constructor(clock: LogClock, replayEnd: number) {
    this.#clock = clock;
    this.#replayEnd = replayEnd;
  }

  get isActive(): boolean {
    return this.#rate > 0 || this.#replayEnd > 0;
  }

  setRate(bitsPerSecond: number, burst: number): void {
    this.#rate = bitsPerSecond / 8000;
    this.#burst = burst;
  }

  /** The earliest time at which the message may be sent. */
  dueAt(message: MessageView, size: number): Millis {
    if (message.seq > this.#replayEnd) this.#replayEnd = 0;
    const gap = this.#replayEnd === 0 ? 0 : this.#gapBefore(message);
    // A message larger than the burst waits for a full bucket and leaves a debt.
    const missing = this.#rate === 0 ? 0 : Math.min(size, this.#burst) - this.#tokens;
    const refill = missing > 0 ? missing / this.#rate : 0;
    return this.#lastSentAt + Math.max(gap > MIN_REPLAY_GAP ? gap : 0, refill);
  }

  sent(message: MessageView, size: number, now: Millis): void {
    if (this.#rate > 0) {
      const refilled = this.#tokens + (now - this.#lastSentAt) * this.#rate;
      this.#tokens = Math.min(this.#burst, refilled) - size;
    }
    this.#lastStoredAt = storedAt(message);
    this.#lastSeq = message.seq;
    this.#lastSentAt = now;
  }

  #gapBefore(message: MessageView): Millis {
    const clock = this.#clock;
    return (
      clock.dateOf(message.seq, storedAt(message)) - clock.dateOf(this.#lastSeq, this.#lastStoredAt)
    );
  }
}

function storedAt({ time, nanos }: MessageView): number {
  return time + nanos / NANOS_PER_MILLI;
}
