/**
 * Divides a disk that is nearly full between records and index files. Records come first: the index
 * files of all logs move into memory, up to a limit, and return to the disk when it has room again.
 */
import type { LogState } from "../log-state.ts";
import { type GrowingLog, OwnGrowth } from "./own-growth.ts";

/** Free space, in segments. Below `LOW`, index files make room. They are written only above `AMPLE`. */
const [LOW, AMPLE] = [3, 4];
/** Tables that exceed the memory limit are written while this much stays free. */
const LAST = 1;

/** The index files of one log. */
export interface IndexFiles {
  /** The size of the tables that only memory has. */
  readonly unwrittenBytes: number;
  /** The files that the checkpoint names. */
  readonly pinned: { readonly size: number };
  /** Gives up the checkpoint, and moves about `wanted` bytes into memory, at most `limit`. Returns that size. */
  giveUp(wanted: number, limit: number): number;
}

export class IndexSpace {
  readonly logs = new Set<IndexFiles>();
  readonly growth = new OwnGrowth();
  readonly #memoryLimit: number;

  constructor(memoryLimit: number) {
    this.#memoryLimit = memoryLimit;
  }

  hasRoom({ disk, segmentBytes }: LogState, bytes: number, reserve = AMPLE): boolean {
    return disk.freeBytes() > bytes + reserve * segmentBytes;
  }

  /** Whether a table of this size should leave memory. */
  mayWrite(state: LogState, bytes: number): boolean {
    return this.hasRoom(state, bytes) || (this.hasRoom(state, bytes, LAST) && this.#memoryLeft < 0);
  }

  /** Returns the bytes that the disk still lacks, or 0 while index files can still make room. */
  makeRoom({ disk, segmentBytes }: LogState): number {
    let lacking = this.logs.size === 0 ? 0 : LOW * segmentBytes - disk.freeBytes();
    if (lacking <= 0) return 0;
    let memory = this.#memoryLeft;
    // A log without a checkpoint is scanned at the next start, so the smallest ones go first.
    const logs = [...this.logs].sort((a, b) => a.pinned.size - b.pinned.size);
    for (const log of logs) {
      const freed = log.giveUp(lacking, memory);
      memory -= freed;
      if ((lacking -= freed) <= 0) return 0;
    }
    return logs.some(({ pinned }) => pinned.size > 0) ? 0 : lacking;
  }

  /** The bytes that the disk lacks because of this log's own growth. */
  ownShortage(log: GrowingLog): number {
    const { disk, segmentBytes } = log.state;
    // Tables that exceed the memory limit are about to be written.
    const free = disk.freeBytes() + Math.min(0, this.#memoryLeft);
    return this.growth.measure(log, free, LOW * segmentBytes);
  }

  get #memoryLeft(): number {
    return [...this.logs].reduce((left, log) => left - log.unwrittenBytes, this.#memoryLimit);
  }
}
