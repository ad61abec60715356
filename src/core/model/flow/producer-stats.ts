/** HOT PATH: once a chunk. What a producer sends, and who gets it in time: they wait too if it has to wait for a slow receiver. */
import type { LinkId, Millis } from "../../contract/contract.ts";

/** Who got something from a producer within this time waits for its next message. */
const HEARD_TIME: Millis = 10_000;
/** What a message takes at least, besides its payload. */
const FRAME_BYTES = 16;

export class ProducerStats {
  /** Bytes of the last chunk of input, with what still came once the producer was paused for it. */
  chunk = 0;
  #total = 0;
  /** The last receiver that kept up, and when another one did. */
  #latest: LinkId = -1;
  #latestAt: Millis = Number.NEGATIVE_INFINITY;
  #other: LinkId = -1;
  #otherAt: Millis = Number.NEGATIVE_INFINITY;

  /** A chunk was taken; `msgs` and `bytes` count since the link was opened. */
  sent(msgs: number, bytes: number, isPaused: boolean): void {
    const total = bytes + msgs * FRAME_BYTES;
    this.chunk = (isPaused ? this.chunk : 0) + total - this.#total;
    this.#total = total;
  }

  heardBy(receiver: LinkId, now: Millis): void {
    if (receiver !== this.#latest) {
      this.#other = this.#latest;
      this.#otherAt = this.#latestAt;
      this.#latest = receiver;
    }
    this.#latestAt = now;
  }

  /** Another than this receiver that got something from it a moment ago, be it by other messages; -1 = none did. */
  hearerBeside(receiver: LinkId, now: Millis): LinkId {
    const isLatest = receiver === this.#latest;
    const at = isLatest ? this.#otherAt : this.#latestAt;
    if (now - at >= HEARD_TIME) return -1;
    return isLatest ? this.#other : this.#latest;
  }
}
