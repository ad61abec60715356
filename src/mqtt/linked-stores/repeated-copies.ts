/**
 * Recognises a copy of this server's that somebody else has stored again. Each copy has a unique
 * stamp, its time of sending in microseconds, and only the lowest sequence with a stamp is genuine.
 */
import type { Millis } from "../../core/index.ts";

export const STAMPS_PER_MILLI = 1000;
const MAX_REMEMBERED = 4096;

export class RepeatedCopies {
  /** The sequences of the copies that were read last, by stamp. */
  readonly #sequences = new Map<number, number>();
  /** The newest copy that was evicted. */
  #evicted = { stamp: -Infinity, seq: 0 };

  /** Notes a copy. An acknowledged copy was stored within `writeTimeout` of its stamp. */
  isRepeat(stamp: number, seq: number, writeTimeout: Millis): boolean {
    const sequences = this.#sequences;
    const isOld = stamp + writeTimeout * STAMPS_PER_MILLI < this.#evicted.stamp;
    if (isOld) return seq > this.#evicted.seq;
    if (seq > (sequences.get(stamp) ?? seq)) return true;
    sequences.set(stamp, seq);
    if (sequences.size > 2 * MAX_REMEMBERED) this.#evict();
    return false;
  }

  #evict(): void {
    for (const [stamp, seq] of this.#sequences) {
      if (this.#sequences.size === MAX_REMEMBERED) return;
      this.#sequences.delete(stamp);
      if (stamp > this.#evicted.stamp) this.#evicted = { stamp, seq };
    }
  }
}
