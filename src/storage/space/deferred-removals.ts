/** Removals that have left a log's index, but must not reach its files before another log is synced. */
import { ByteReader } from "../bytes.ts";
import type { Completion } from "../disk.ts";
import { eachRange, Removals } from "../removals.ts";

/** Calls back when all that the removals so far depend on is durable. */
export type Prerequisite = (done: Completion) => void;

export class DeferredRemovals {
  readonly #prerequisite: Prerequisite;
  readonly #record: (from: number, to: number) => void;
  readonly #waiting = new Removals();
  /** The bodies whose prerequisite was requested, oldest first. */
  readonly #requested = new Set<Uint8Array>();

  constructor(prerequisite: Prerequisite, record: (from: number, to: number) => void) {
    this.#prerequisite = prerequisite;
    this.#record = record;
  }

  get isEmpty(): boolean {
    return this.#waiting.lowest === Infinity && this.#requested.size === 0;
  }

  add(seq: number): void {
    this.#waiting.add(seq, seq);
  }

  /**
   * Records the removals so far once their prerequisite holds. If that fails, they stay for the next
   * call, unless `isForced`: a full disk gets room only through removals.
   */
  record(isForced: boolean, done: Completion): void {
    if (this.#waiting.lowest < Infinity) this.#requested.add(this.#waiting.take(0));
    const due = [...this.#requested];
    this.#prerequisite((error) => {
      for (const body of error === null || isForced ? due : []) {
        if (!this.#requested.delete(body)) continue;
        const ranges = new ByteReader(body);
        ranges.varint();
        eachRange(ranges, this.#record);
      }
      done(error);
    });
  }
}
