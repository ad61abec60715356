/**
 * Tells whether logs that evict at a limit have filled the disk themselves. Their room is the free space
 * plus their own files. Their growth leaves that sum unchanged, and any other file lowers it. They have
 * therefore caused a shortage only if they would also be short in the largest room that they have had.
 */
import type { KeptLog, LogState } from "../log-state.ts";

/** `docs/internals/formats.md` describes the value. */
const ROOM_NOTE = "disk-room";
const VERSION = 1;
/** Files take more space than their size. Without this, that difference would count as other files. */
const FILE_SYSTEM_OVERHEAD = 1.01;

export interface GrowingLog {
  readonly state: LogState;
  readonly log: KeptLog;
  /** See `TableOwner`. */
  limitShare(): number;
  hasEvictedEarly(): boolean;
  /** The size of its index files on the disk. */
  indexBytes(): number;
}

/** The size of a log's segment files. */
const recordBytes = ({ state, log }: GrowingLog): number =>
  state.index.segments.reduce((sum, { size }) => sum + size, -log.pendingBytes);

export const indexOverhead = (log: GrowingLog): number => log.indexBytes() / recordBytes(log);

const bytesAtLimit = (log: GrowingLog): number =>
  log.state.index.segments.reduce((sum, { liveBytes }) => sum + liveBytes, 0) / log.limitShare();

function savedRoom({ log }: GrowingLog): number {
  const [version, room = 0] = log.getNote(ROOM_NOTE)?.split(" ").map(Number) ?? [];
  return version === VERSION ? room : 0;
}

export class OwnGrowth {
  /** Each log's `recordBytes` when there was last enough room, or 0 if that was before the start. */
  readonly #sizes = new Map<GrowingLog, number>();

  forget(log: GrowingLog): void {
    this.#sizes.delete(log);
  }

  /** Updates the largest room. Returns the bytes that this log must free to leave `reserve` in it. */
  measure(own: GrowingLog, free: number, reserve: number): number {
    const sizes = this.#sizes;
    if (!sizes.has(own)) sizes.set(own, 0);
    if (free === Infinity || own.limitShare() === 0) return 0;
    const logs = [...sizes.keys()].filter((log) => log.limitShare() > 0);
    const bytes = logs.reduce((sum, log) => sum + recordBytes(log) + log.indexBytes(), 0);
    const used = Math.ceil(FILE_SYSTEM_OVERHEAD * bytes);
    // A disk that is short already says nothing about the room without other programs' files.
    const measured = Math.max(free < reserve ? 0 : free + used, ...logs.map(savedRoom));
    // 0.8.0 saved no room. A log that has rotated early under it keeps its size, and goes on rotating.
    const room = measured || (own.hasEvictedEarly() ? used + reserve : 0);
    if (room > savedRoom(own) + own.state.segmentBytes / 8)
      own.log.setNote(ROOM_NOTE, `${VERSION} ${room}`);
    const largest = room || (own.state.disk.totalBytes?.() ?? Infinity);
    const lacking = used + reserve - largest;
    if (lacking > 0) return this.#evictor(logs, largest) === own ? lacking : 0;
    for (const log of logs) sizes.set(log, recordBytes(log));
    return 0;
  }

  /**
   * The log that has grown most. If all records would fit at their limits, only the indexes are in the way,
   * so the choice is among the logs that exceed their limit with their index.
   */
  #evictor(logs: readonly GrowingLog[], room: number): GrowingLog | undefined {
    const growth = (log: GrowingLog): number => recordBytes(log) - (this.#sizes.get(log) ?? 0);
    const recordsFit = logs.reduce((sum, log) => sum + bytesAtLimit(log), 0) <= room;
    return logs
      .filter((log) => !recordsFit || log.limitShare() * (1 + indexOverhead(log)) > 1)
      .sort((a, b) => growth(b) - growth(a))[0];
  }
}
