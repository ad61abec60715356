/** A log's options, and the state that its recovery, appends and compaction share. */
import { finish, type Millis, type S2Workspace } from "../core/index.ts";
import type { Disk, StorageHost } from "./disk.ts";
import { HEADER_BYTES, MEMBER, RECORD } from "./frame.ts";
import { LogIndex } from "./log-index.ts";
import type { Cipher, Codec } from "./pack.ts";
import { Scanner, type ScannedFrame } from "./segment-scan.ts";
import { LENGTH, OFFSET, OWNER_COLUMN, REMOVED, Segment } from "./segment.ts";
import { packTable, unpackTable } from "./table-packing.ts";

const DEFAULT_SEGMENT_BYTES = 8 * 1024 * 1024;
const MAX_LISTED_LOSSES = 10_000;

export interface LogOptions {
  readonly disk: Disk;
  readonly host: StorageHost;
  /** The log owns the files in this folder. It leaves subfolders alone. */
  readonly folder: string;
  /** What log lines call this log. */
  readonly label: string;
  readonly syncInterval: Millis | "always";
  readonly cipher?: Cipher | null;
  readonly compression?: S2Workspace | null;
  /** A new segment starts after this many bytes, counted before compression. */
  readonly segmentBytes?: number;
  /** Without an owner, the log keeps an index in memory only for the segments in use. */
  readonly owner?: LogOwner;
  /**
   * No record replaces another, and sequences may be assigned again after a crash. On a full disk,
   * such a log deletes its unused segments even if the newer ones are not written yet.
   */
  readonly isQueue?: boolean;
}

/** A user of a log that keeps numbers of its own in each row of the index. */
export interface LogOwner {
  /** The number of columns from `OWNER_COLUMN` on. */
  readonly columns: number;
  /** Recovery found a record, which a later frame may remove. False rejects it as malformed. */
  recovered(record: ScannedFrame, table: Int32Array, at: number): boolean;
  /** A record turned out to be damaged. The owner must remove it. */
  damaged(seq: number): void;
  /** The current segment is about to be closed, so its records may later be deleted. */
  beforeRoll(): void;
  /** The owner's state for the checkpoint. */
  saveState(): Uint8Array;
  /** Called instead of `recovered` if the log is opened from its checkpoint. */
  restoreState(state: Uint8Array): void;
}

export class LogState {
  readonly options: LogOptions;
  readonly disk: Disk;
  readonly host: StorageHost;
  readonly codec: Codec;
  readonly segmentBytes: number;
  readonly index = new LogIndex((segment) => this.#reload(segment));
  /** An empty value stands for a deleted note. */
  readonly notes = new Map<string, string>();
  readonly lost = { seqs: [] as number[], bytes: 0 };
  lastSeq = 0;

  constructor(options: LogOptions) {
    this.options = options;
    this.disk = options.disk;
    this.host = options.host;
    this.codec = { compression: options.compression ?? null, cipher: options.cipher ?? null };
    this.segmentBytes = options.segmentBytes ?? DEFAULT_SEGMENT_BYTES;
  }

  pathOf(name: string): string {
    return `${this.options.folder}/${name}`;
  }

  newSegment(name: string): Segment {
    const stride = OWNER_COLUMN + (this.options.owner?.columns ?? 0);
    return new Segment(this.options.folder, name, stride);
  }

  /** Records and logs that the sequences `[from, to]` are lost. The range may be empty. */
  reportLoss(from: number, to: number, bytes: number, cause: string): void {
    const { seqs } = this.lost;
    for (let seq = from; seq <= to && seqs.length < MAX_LISTED_LOSSES; seq++) seqs.push(seq);
    const { label } = this.options;
    if (from > to) return this.host.log("warn", `Storage of ${label}: ${cause}`);
    this.lost.bytes += bytes;
    const range = from === to ? `sequence ${from}` : `sequences ${from} to ${to}`;
    this.host.log("error", `Storage of ${label} lost ${range}: ${cause}`);
  }

  /** Frees the tables that a scan can rebuild, except that of `kept` and of the last segment. */
  unloadOthers(kept: Segment | null): void {
    if (this.options.owner !== undefined) return;
    for (const segment of this.index.segments.slice(0, -1)) {
      if (segment !== kept && segment.isIntact && segment.written === segment.size)
        segment.unload();
    }
  }

  /**
   * Gives a new segment a table for about as many rows as the one before. It takes that of an older
   * segment, whose rows are packed until they are needed again.
   */
  prepareTable(segment: Segment): void {
    const rows = (this.index.segments.at(-2)?.count ?? 0) + 1;
    const older = this.index.segments.at(-3);
    if (older?.isIntact === true && older.isLoaded) {
      const { table, count, stride } = older;
      if (this.options.owner !== undefined) older.packedTable = packTable(table, count, stride);
      if (older.packedTable !== null || older.written === older.size) {
        older.unload();
        if (table.length >= rows * stride) return void (segment.table = table);
      }
    }
    segment.resize(rows + (rows >> 4));
  }

  #reload(segment: Segment): void {
    if (segment.packedTable !== null) {
      segment.table = unpackTable(segment.packedTable, segment.count, segment.stride);
      segment.packedTable = null;
      if (segment.live === 0) segment.removeAll();
      return;
    }
    this.unloadOthers(segment);
    const table = new Int32Array(segment.count * segment.stride).fill(REMOVED);
    let liveBytes = 0;
    const frame = ({ kind, seq, offset, start, end }: ScannedFrame): void => {
      const row = seq - segment.base;
      if ((kind !== RECORD && kind !== MEMBER) || row < 0 || row >= segment.count) return;
      table[row * segment.stride + OFFSET] = offset;
      table[row * segment.stride + LENGTH] = end - start;
      liveBytes += HEADER_BYTES + end - start;
    };
    finish(new Scanner(this.disk, this.codec).scan(segment, { frame, damage: () => {} }));
    segment.table = table;
    segment.liveBytes = liveBytes;
    for (let row = 0; row < segment.count; row++) {
      if (segment.lengthOf(row) !== REMOVED) continue;
      segment.live--;
      this.index.count--;
      const seq = segment.seqOf(row);
      this.reportLoss(seq, seq, 0, `${this.disk.describe(segment.path)} is damaged`);
    }
  }
}
