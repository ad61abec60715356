/**
 * The `mark` file: the last sequence that a log has written. If a segment loses its end, even after
 * an fsync, the mark keeps the lost sequences from being assigned again.
 */
import { viewOf } from "./bytes.ts";
import { xxh32 } from "./checksum.ts";
import type { Disk } from "./disk.ts";

export const MARK_FILE = "mark";
const MARK_BYTES = 12;

export function encodeMark(seq: number): Uint8Array {
  const bytes = new Uint8Array(MARK_BYTES);
  const view = viewOf(bytes);
  view.setFloat64(0, seq, true);
  view.setInt32(8, xxh32(view, 0, 8, 0), true);
  return bytes;
}

/** Returns 0 if the file is missing or damaged. */
export function readMark(disk: Disk, path: string): number {
  if (disk.size(path) !== MARK_BYTES) return 0;
  const bytes = new Uint8Array(MARK_BYTES);
  const view = viewOf(bytes);
  disk.read(path, 0, bytes);
  const seq = view.getFloat64(0, true);
  return view.getInt32(8, true) === xxh32(view, 0, 8, 0) && Number.isSafeInteger(seq) ? seq : 0;
}
