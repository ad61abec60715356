/**
 * Predicts whether a read would wait for the device. Node cannot ask whether data is in the page
 * cache, and a cached read costs far less than a round trip through the thread pool. Reads therefore
 * stay on the thread for as long as they are as fast as memory.
 */
import type { Millis } from "../../core/index.ts";

/** A read from the page cache takes less than this, plus the time to copy it. */
const CACHED_READ: Millis = 0.25;
const COPIED_BYTES_PER_MILLI = 256 * 1024;
/** A wait for the device sends reads to the pool for this many times its duration. */
const POOL_FACTOR = 20;
/** The thread may wait this long in a row before that applies. */
const TOLERATED_WAIT: Millis = 5;
const MAX_POOL_TIME: Millis = 10_000;
/** After this time without a read, the cache may be cold and the device asleep. */
const IDLE_TIME: Millis = 10_000;

export class ReadLatency {
  #poolUntil = -Infinity;
  #lastRead: Millis;

  constructor(now: Millis) {
    this.#lastRead = now;
  }

  mayBlock(now: Millis): boolean {
    return now < this.#poolUntil || now > this.#lastRead + IDLE_TIME;
  }

  record(now: Millis, waited: Millis, bytes: number): void {
    this.#lastRead = now;
    if (waited <= CACHED_READ + bytes / COPIED_BYTES_PER_MILLI) return;
    const from = Math.max(this.#poolUntil, now - POOL_FACTOR * TOLERATED_WAIT);
    this.#poolUntil = Math.min(from + POOL_FACTOR * waited, now + MAX_POOL_TIME);
  }
}
