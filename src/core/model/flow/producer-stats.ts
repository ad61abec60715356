/**
 * HOT PATH (once per chunk). Records how much a producer sends and which receivers keep up with it.
 * Backpressure uses this to tell whether pausing the producer would delay others.
 */
import type { LinkId, Millis } from "../../contract/contract.ts";

/** A receiver that got a message this recently counts as an active reader of the producer. */
const ACTIVE_TIME: Millis = 10_000;
/** The minimum size of a message without its payload. */
const FRAME_BYTES = 16;

export class ProducerStats {
  /** The size of the last input chunk, plus what arrived after the producer was paused for it. */
  chunk = 0;
  #total = 0;
  /** The last two distinct receivers that kept up, and when they did. */
  #latest: LinkId = -1;
  #latestAt: Millis = Number.NEGATIVE_INFINITY;
  #other: LinkId = -1;
  #otherAt: Millis = Number.NEGATIVE_INFINITY;

  /** Records a processed chunk. `msgs` and `bytes` are the link's running totals. */
  sent(msgs: number, bytes: number, isPaused: boolean): void {
    const total = bytes + msgs * FRAME_BYTES;
    this.chunk = (isPaused ? this.chunk : 0) + total - this.#total;
    this.#total = total;
  }

  recordReceiver(receiver: LinkId, now: Millis): void {
    if (receiver !== this.#latest) {
      this.#other = this.#latest;
      this.#otherAt = this.#latestAt;
      this.#latest = receiver;
    }
    this.#latestAt = now;
  }

  /**
   * A recent receiver other than `receiver`, of any of the producer's messages; -1 if there is
   * none.
   */
  otherReceiver(receiver: LinkId, now: Millis): LinkId {
    const isLatest = receiver === this.#latest;
    const at = isLatest ? this.#otherAt : this.#latestAt;
    if (now - at >= ACTIVE_TIME) return -1;
    return isLatest ? this.#other : this.#latest;
  }
}
