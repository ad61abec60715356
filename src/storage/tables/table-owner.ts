/** What a log with table files needs from its owner. */
import type { LogIndex } from "../log-index.ts";
import type { ScannedFrame } from "../read/segment-scan.ts";

/** Fills the owner's columns at `table[at]`. It gets the live records of one segment in order. */
export type RowFiller = (record: ScannedFrame, table: Int32Array, at: number) => void;

/** What an owner remembers of its state in the checkpoint. */
export interface SavedState {
  /** By block number, the edits that erase these names. An edit keeps the block's size. */
  erasures(names: Iterable<string>): Map<number, (block: Uint8Array) => void>;
}

/** The live records of a checkpoint. */
interface SavedRecords {
  readonly count: number;
  readonly lastSeq: number;
}

export interface TableOwner {
  /** About how many bytes `saveState` produces. */
  readonly stateBytes: number;
  /** The rows that are likely to be used at random. The cache grows by their size. */
  readonly hotRows: number;
  /** Captures the state at once. The blocks are encoded later, and none is empty. */
  saveState(): { blocks: Iterable<Uint8Array>; saved: SavedState };
  /** Called before recovery if there is a checkpoint. It throws unless the state fits the checkpoint's records. */
  restoreState(
    blocks: readonly Uint8Array[],
    records: SavedRecords,
    isVersion2: boolean,
  ): SavedState;
  /** Recovery: a record of the restored state is gone. The cursor of `saved` is at its row. */
  subtract(seq: number, saved: LogIndex): void;
  /** Recovery: the record at the log's cursor is not in the restored state. */
  add(seq: number): void;
  /** For a table that is being rebuilt. */
  rowFiller(): RowFiller;
  /** These records were lost together with their rows, whose columns are now 0. */
  loseUnknown(seqs: readonly number[]): void;
  /** The used part of the limit at which the owner removes its oldest records, or 0 without such a limit. */
  limitShare(): number;
  /** Whether `lacksRoom` has ever made the owner remove records. */
  hasEvictedEarly(): boolean;
  /**
   * The disk is nearly full, and memory can take no more of the index. Removing this many of the oldest
   * records would free what the log's own growth has taken, so it is 0 if other files are the cause.
   * The table files take `overhead` bytes for each byte of the segments.
   */
  lacksRoom(records: number, overhead: number): void;
}
