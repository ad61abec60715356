/**
 * Finds and repairs the segments whose writes a failed sync has dropped.
 *
 * Linux keeps such pages readable and marks them as clean, so the next sync succeeds without storing
 * them. Overwriting them is not enough either, because ext4 may keep their blocks marked as unwritten.
 * Only a new file is certain to reach the device.
 */
import { StorageError } from "../disk.ts";
import * as frame from "../frame.ts";
import type { LogState } from "../log-state.ts";
import { SectorReader } from "../read/sectors.ts";
import { type Damage, Scanner, type ScanVisitor } from "../read/segment-scan.ts";
import { type Segment, segmentName } from "../segment.ts";
import { pause, type Steps } from "../steps.ts";

export const COPY_FILE = "copy.tmp";
const CHUNK_BYTES = 256 * 1024;

/** The segments before this one are synced. It is synced too if its file has this size. */
export type SyncedEnd = readonly [id: number, salt: number, size: number];

/**
 * Whether an earlier run has left dropped writes in a segment. A failing disk may take no note of
 * its failure, so the device is asked about all that is not known to be synced.
 */
export function droppedWritesFinder(
  { disk }: LogState,
  names: readonly string[],
  [id, salt, size]: SyncedEnd,
): (segment: Segment) => boolean {
  const end = names.find((name) => name === segmentName(id, salt)) ?? "";
  return (segment) => {
    const isSynced = segment.name < end || (segment.name === end && segment.size === size);
    return !isSynced && segment.size > 0 && disk.hasDroppedWrites?.(segment.path) === true;
  };
}

/**
 * Replaces a segment's file by a synced copy. No write to it may be in flight, and the caller syncs
 * the folder. Returns null if the copy is intact. Otherwise the system may have evicted dropped
 * pages, and the result lists the live records that are gone.
 */
export function* replaceByCopy(state: LogState, segment: Segment): Steps<number[] | null> {
  const { disk, index } = state;
  const path = state.pathOf(COPY_FILE);
  const copy = Object.assign(state.newSegment(segment.name), { path, size: segment.written });
  try {
    yield (done) => disk.remove(path, done);
    yield* copyFile(state, segment, path);
    const missing = yield* findMissing(state, segment, copy);
    yield (done) => disk.sync(path, done);
    if (index.segments.includes(segment)) disk.rename(path, segment.path);
    else yield (done) => disk.remove(path, done);
    return missing;
  } catch (error) {
    yield (done) => disk.remove(path, () => done(null));
    // Compaction has deleted the file meanwhile.
    if (error instanceof StorageError && !index.segments.includes(segment)) return null;
    throw error;
  }
}

function* copyFile({ disk }: LogState, segment: Segment, to: string): Steps {
  const reader = new SectorReader(disk, false);
  const chunk = new Uint8Array(CHUNK_BYTES);
  for (let at = 0, count = CHUNK_BYTES; count === CHUNK_BYTES; at += count) {
    count = yield* reader.read(segment, at, chunk);
    yield (done) => disk.write(to, at, chunk.subarray(0, count), done);
  }
}

function* findMissing(state: LogState, segment: Segment, copy: Segment): Steps<number[] | null> {
  const found = new Set<number>();
  const damage: Damage[] = [];
  const visitor: ScanVisitor = {
    damage: (one) => void damage.push(one),
    frame({ kind, seq }) {
      if (kind === frame.RECORD || kind === frame.MEMBER) found.add(seq);
    },
  };
  yield* new Scanner(state.disk, state.codec, false).scan(copy, visitor, function* () {
    yield pause;
  });
  // An old filler that has returned reaches beyond `written`, so it counts as damage too.
  if (damage.length === 0) return null;
  const live = Array.from({ length: segment.count }, (_, row) => row).filter((row) =>
    segment.isLive(row),
  );
  return live.map((row) => segment.seqOf(row)).filter((seq) => !found.has(seq));
}
