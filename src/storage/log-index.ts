/** HOT PATH. The segments of a log in order, and a cursor over their live records. */
import { LENGTH, Segment } from "./segment.ts";

interface TableLoader {
  /** Rebuilds the table of an unloaded segment. */
  reload(segment: Segment): void;
}

export class LogIndex {
  readonly segments: Segment[] = [];
  /** The number of live records. */
  count = 0;

  /** The cursor. After a successful search, the record's columns start at `table[at]`. */
  segment: Segment;
  row = 0;
  table: Int32Array;
  at = 0;

  /** The position of the last segment found, which is tried first. */
  #hint = 0;
  readonly #loader: TableLoader;

  constructor(loader: TableLoader) {
    this.#loader = loader;
    this.segment = new Segment("", "", 0);
    this.table = this.segment.table;
  }

  /** The length of the record at the cursor. */
  get length(): number {
    return this.table[this.at + LENGTH] as number;
  }

  moveTo(segment: Segment, row: number): void {
    const { paged } = segment;
    this.table = paged === null ? segment.table : paged.cellsOf(row);
    this.at = (paged === null ? row : row & paged.rowMask) * segment.stride;
    this.segment = segment;
    this.row = row;
  }

  /** Whether a record exists. It loads nothing if the segment's sequences are consecutive. */
  has(seq: number): boolean {
    const segment = this.segments[this.#position(seq)];
    if (segment === undefined || segment.live === 0) return false;
    const row = segment.rowFrom(seq);
    return row < segment.count && segment.seqOf(row) === seq && segment.isLive(row);
  }

  /** Sets an owner's cell, and may move the cursor. A fault of the disk can bring back an earlier value or 0. */
  setHint(seq: number, column: number, value: number): void {
    const paged = this.segments[this.#position(seq)]?.paged;
    if (paged) paged.patch(seq, column, value);
    else if (this.seek(seq)) this.table[this.at + column] = value;
  }

  /** Moves the cursor to a record. False if it does not exist. */
  seek(seq: number): boolean {
    const segment = this.segments[this.#position(seq)];
    if (segment === undefined || segment.live === 0) return false;
    if (!segment.isLoaded) this.#loader.reload(segment);
    const row = segment.rowFrom(seq);
    if (row === segment.count || segment.seqOf(row) !== seq) return false;
    if (!segment.isLive(row)) return false;
    this.moveTo(segment, row);
    return true;
  }

  /** Moves the cursor to a record that may be removed. Its length is then unknown. False if no file has it. */
  seekInFile(seq: number): boolean {
    const segment = this.segments[this.#position(seq)];
    if (segment === undefined) return false;
    if (!segment.isLoaded) this.#loader.reload(segment);
    const row = segment.rowFrom(seq);
    if (row === segment.count || segment.seqOf(row) !== seq) return false;
    this.moveTo(segment, row);
    return true;
  }

  /** Brings back a removed record whose segment has not been compacted. */
  restore(seq: number, length: number): void {
    if (!this.seekInFile(seq)) return;
    this.segment.restore(this.row, length);
    this.count++;
  }

  /** Moves the cursor to the first record at or after `from`. Returns its sequence, or 0. */
  next(from: number): number {
    for (let i = this.#position(from); i < this.segments.length; i++) {
      const segment = this.segments[i] as Segment;
      if (segment.live === 0) continue;
      if (!segment.isLoaded) this.#loader.reload(segment);
      let row = Math.max(segment.firstLive, segment.rowFrom(from));
      while (row < segment.count && !segment.isLive(row)) row++;
      if (row === segment.count) continue;
      this.moveTo(segment, row);
      return segment.seqOf(row);
    }
    return 0;
  }

  /** Moves the cursor to the last record at or before `from`. Returns its sequence, or 0. */
  previous(from: number): number {
    for (let i = Math.min(this.#position(from), this.segments.length - 1); i >= 0; i--) {
      const segment = this.segments[i] as Segment;
      if (segment.live === 0) continue;
      if (!segment.isLoaded) this.#loader.reload(segment);
      let row = segment.rowFrom(from + 1) - 1;
      while (row >= segment.firstLive && !segment.isLive(row)) row--;
      if (row < segment.firstLive) continue;
      this.moveTo(segment, row);
      return segment.seqOf(row);
    }
    return 0;
  }

  /** The number of records at or after `from`. */
  countFrom(from: number): number {
    let total = 0;
    for (let i = this.#position(from); i < this.segments.length; i++) {
      const segment = this.segments[i] as Segment;
      const start = segment.rowFrom(from);
      if (start <= segment.firstLive) total += segment.live;
      else if (segment.live === segment.count - segment.firstLive) total += segment.count - start;
      else for (let r = start; r < segment.count; r++) if (segment.isLive(r)) total++;
    }
    return total;
  }

  /** Removes the record at the cursor. */
  removeCurrent(): void {
    this.segment.remove(this.row);
    this.count--;
  }

  /** Removes the records in `[from, to]`, and reports each segment that it changes. */
  removeRange(from: number, to: number, changed?: (segment: Segment) => void): void {
    for (let i = this.#position(from); i < this.segments.length; i++) {
      const segment = this.segments[i] as Segment;
      if (segment.live === 0) continue;
      if (segment.base > to) break;
      const start = Math.max(segment.firstLive, segment.rowFrom(from));
      const end = segment.rowFrom(to + 1);
      const isWhole = start === segment.firstLive && end === segment.count;
      if (!isWhole && !segment.isLoaded) this.#loader.reload(segment);
      const before = segment.live;
      if (isWhole && (start === 0 || segment.table.length === 0)) segment.removeAll();
      else for (let r = start; r < end; r++) if (segment.isLive(r)) segment.remove(r);
      this.count -= before - segment.live;
      if (segment.live < before) changed?.(segment);
    }
  }

  /** Visits the removed records in `[from, to]` that are still in a file. */
  eachRemoved(from: number, to: number, visit: (seq: number) => void): void {
    for (let i = this.#position(from); i < this.segments.length; i++) {
      const segment = this.segments[i] as Segment;
      if (segment.live === segment.count) continue;
      if (segment.base > to) break;
      for (let row = segment.rowFrom(from), end = segment.rowFrom(to + 1); row < end; row++) {
        if (!segment.isLive(row)) visit(segment.seqOf(row));
      }
    }
  }

  /** The position of the first segment that ends at or after `seq`. */
  #position(seq: number): number {
    const segments = this.segments;
    const hint = this.#hint;
    if (hint < segments.length && seq <= (segments[hint] as Segment).last) {
      if (hint === 0 || seq > (segments[hint - 1] as Segment).last) return hint;
    }
    let low = 0;
    let high = segments.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((segments[middle] as Segment).last < seq) low = middle + 1;
      else high = middle;
    }
    if (low < segments.length) this.#hint = low;
    return low;
  }
}
