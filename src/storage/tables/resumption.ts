/**
 * Recovery from a checkpoint. A segment whose file still has its saved size is adopted unread. The
 * others are scanned, including those that compaction has rewritten. The owner's saved state is then
 * corrected by the difference between the saved index and the recovered one.
 */
import { LogIndex } from "../log-index.ts";
import { type LogState, MAX_LISTED_LOSSES } from "../log-state.ts";
import { OWNER_COLUMN, type Segment } from "../segment.ts";
import { type Checkpoint, copyOf, readCheckpoint, type SavedSegment } from "./checkpoint.ts";
import { TableFile } from "./table-file.ts";
import type { TableOwner } from "./table-owner.ts";
import type { TableSet } from "./table-set.ts";

interface Entry extends SavedSegment {
  readonly file: TableFile;
  readonly isUnchanged: boolean;
  /** The last sequence of the segment before. */
  readonly after: number;
  adoptedAs: Segment | null;
}

/** Null if there is no checkpoint that fits the files, or if scanning them all is cheaper. */
export function findResumption(
  state: LogState,
  tables: TableSet,
  names: readonly string[],
): Resumption | null {
  const { disk } = state;
  const checkpoint = readCheckpoint(state);
  const open = checkpoint?.segments.at(-1)?.segment;
  if (checkpoint === null || open === undefined) return null;
  if ((names.at(-1) ?? "") <= open.name && disk.size(open.path) < open.size) return null;
  const entries: Entry[] = [];
  let savedWork = 0;
  for (const saved of checkpoint.segments) {
    const { segment } = saved;
    const file = TableFile.saved(state, tables.cache, segment, saved);
    const isUnchanged = segment !== open && disk.size(segment.path) === segment.size;
    if (Math.max(0, disk.size(file.path)) !== file.size) return null;
    if (segment !== open) savedWork += isUnchanged ? segment.size : -file.size;
    const after = entries.at(-1)?.segment.last ?? 0;
    entries.push({ ...saved, file, isUnchanged, after, adoptedAs: null });
  }
  // The table of a changed segment could not be rebuilt.
  const isUsable = ({ isUnchanged, file }: Entry): boolean => isUnchanged || file.readAll(null);
  if (savedWork <= 0 || !entries.every(isUsable)) return null;
  return new Resumption(state, tables, checkpoint, entries);
}

export class Resumption {
  readonly checkpoint: Checkpoint;
  readonly #state: LogState;
  readonly #tables: TableSet;
  readonly #entries: ReadonlyMap<string, Entry>;
  /** The index as of the checkpoint. */
  readonly #saved: LogIndex;
  #followsScan = false;

  constructor(state: LogState, tables: TableSet, checkpoint: Checkpoint, entries: Entry[]) {
    this.#state = state;
    this.#tables = tables;
    this.#saved = new LogIndex(state);
    this.checkpoint = checkpoint;
    this.#entries = new Map(entries.map((entry) => [entry.segment.name, entry]));
    for (const { segment, file, removedRows } of entries) {
      tables.attach(segment, file, removedRows);
      this.#saved.segments.push(segment);
    }
    for (const [key, value] of checkpoint.notes) state.notes.set(key, value);
  }

  /** The checkpoint's files, each with its number of live rows. */
  get liveRows(): Map<TableFile, number> {
    return new Map([...this.#entries.values()].map(({ file, segment }) => [file, segment.live]));
  }

  /** The next segment, or null if it must be scanned. */
  adopt(name: string): Segment | null {
    const state = this.#state;
    const entry = this.#entries.get(name);
    // Only a scan handles a file that is left over from a merge, or that follows a lost end.
    this.#followsScan =
      entry?.isUnchanged !== true || (this.#followsScan && state.lastSeq !== entry.after);
    if (entry === undefined || this.#followsScan) return null;
    const segment = (entry.adoptedAs = copyOf(state, entry.segment));
    this.#tables.attach(segment, entry.file, entry.removedRows);
    return segment;
  }

  /** Gives a scanned segment the removals and the owner's columns that the checkpoint has. */
  scanned(segment: Segment): void {
    const saved = this.#saved;
    const { table, stride } = segment;
    const end = segment.rowFrom(this.checkpoint.lastSeq + 1);
    segment.isStale ||= this.#entries.get(segment.name)?.segment.isStale === true;
    for (let row = segment.firstLive; row < end; row++) {
      if (!segment.isLive(row)) continue;
      const seq = segment.seqOf(row);
      if (!saved.seek(seq)) this.#state.index.removeRange(seq, seq);
      else {
        for (let column = OWNER_COLUMN; column < stride; column++)
          table[row * stride + column] = saved.table[saved.at + column] as number;
      }
    }
  }

  /** Adds the saved losses and last sequence. False if no segment has that sequence. */
  complete(): boolean {
    const state = this.#state;
    const { lastSeq, lost } = this.checkpoint;
    const isWhole = state.lastSeq >= lastSeq;
    if (!isWhole) state.reportLoss(state.lastSeq + 1, lastSeq, 0, "the end of the log is damaged");
    state.lastSeq = Math.max(state.lastSeq, lastSeq);
    const known = new Set(lost.seqs);
    const { seqs, count, bytes } = state.lost;
    const fresh = seqs.filter((seq) => !known.has(seq));
    const freshCount = count - (seqs.length - fresh.length);
    state.lost.seqs = [...lost.seqs, ...fresh].slice(0, MAX_LISTED_LOSSES);
    state.lost.count = lost.count + freshCount;
    state.lost.bytes = lost.bytes + Math.round((bytes * freshCount) / Math.max(1, count));
    return isWhole;
  }

  /** Tells the owner which records of the checkpoint are gone, in ascending order. */
  subtractRemoved(owner: TableOwner): void {
    const saved = this.#saved;
    for (const { segment, adoptedAs } of this.#entries.values()) {
      const kept = adoptedAs?.live ?? 0;
      for (let row = segment.firstLive; row < segment.count && segment.live > kept; row++) {
        if (!segment.isLive(row)) continue;
        if (adoptedAs?.isLive(row) ?? this.#state.index.has(segment.seqOf(row))) continue;
        const seq = segment.seqOf(row);
        saved.moveTo(segment, row);
        owner.subtract(seq, saved);
        segment.remove(row);
      }
    }
  }
}
