/**
 * Records that have left the index but must stay in their files: hidden ones, whose removal is not
 * written yet, and those that a backup has yet to read. Compaction leaves their segments alone.
 */
import { ByteReader, ByteWriter } from "../bytes.ts";
import type { LogIndex } from "../log-index.ts";
import { eachRange, Removals } from "../removals.ts";

/** Its holder may raise `from`. */
export interface KeptRange {
  readonly from: number;
  readonly to: number;
}

export class HiddenRecords implements KeptRange {
  from = Infinity;
  to = 0;
  count = 0;
  readonly #removals = new Removals();
  /** The sequence and the length of each record. Null if the log never reveals them. */
  readonly #rows: ByteWriter | null;

  constructor(canReveal: boolean) {
    this.#rows = canReveal ? new ByteWriter() : null;
  }

  add(seq: number, length: number): void {
    this.from = Math.min(this.from, seq);
    this.to = Math.max(this.to, seq);
    this.count++;
    this.#removals.add(seq, seq);
    this.#rows?.varint(seq).varint(length);
  }

  /** Takes the records up to a sequence out, and returns their removals. The others can no longer be revealed. */
  take(upTo: number): Removals {
    const taken = new Removals();
    const ranges = new ByteReader(this.#removals.take(0));
    ranges.varint();
    this.from = Infinity;
    eachRange(ranges, (from, to) => {
      const rest = Math.min(Math.max(from, upTo + 1), to + 1);
      if (from < rest) taken.add(from, rest - 1);
      this.count -= rest - from;
      if (rest > to) return;
      this.#removals.add(rest, to);
      this.from = Math.min(this.from, rest);
    });
    return taken;
  }

  reveal(index: LogIndex): void {
    for (const rows = new ByteReader((this.#rows as ByteWriter).written()); rows.remaining > 0;)
      index.restore(rows.varint(), rows.varint());
  }
}
