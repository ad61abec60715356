/**
 * HOT PATH. The format of a segment file: a signature, then frames. `docs/internals/formats.md` has the layout.
 *
 * Both checks of a frame are seeded with the segment's random salt. A payload that contains frames
 * is therefore never mistaken for records when a scan searches for the next frame after damage.
 */
import { latin1Bytes } from "../core/index.ts";
import { viewOf } from "./bytes.ts";
import { hashWords, xxh32 } from "./checksum.ts";

export const FORMAT_VERSION = 1;
export const SIGNATURE_BYTES = 16;
export const HEADER_BYTES = 20;
export const MAX_RECORD_BYTES = 128 * 1024 * 1024;

/** A record. In all other kinds of frame, the sequence is the log's last one at that point. */
export const RECORD = 1;
/** A record that counts only if its group's COMMIT follows. */
export const MEMBER = 2;
export const COMMIT = 3;
export const REMOVE = 4;
export const LAST = 5;
export const NOTE = 6;
/** Frames that are compressed or encrypted together. */
export const PACK = 7;
/** A record that was overwritten with zeros. */
export const ERASED = 8;

/**
 * A filler is unused space: a COMMIT frame that completes no group. Its
 * body is a zero, this version, and more zeros. It is longer than the body of any other COMMIT.
 */
export const FILLER_VERSION = 1;
export const MIN_FILLER_BYTES = HEADER_BYTES + 12;

export const isFiller = (kind: number, length: number): boolean =>
  kind === COMMIT && HEADER_BYTES + length >= MIN_FILLER_BYTES;

const MAGIC = latin1Bytes("FRONDLOG");
const WORD = 2 ** 32;

export function signature(): Uint8Array {
  const bytes = new Uint8Array(SIGNATURE_BYTES);
  bytes.set(MAGIC);
  viewOf(bytes).setInt32(8, FORMAT_VERSION, true);
  viewOf(bytes).setInt32(12, ~FORMAT_VERSION, true);
  return bytes;
}

/** The version in a signature, or 0 if the signature is damaged. */
export function versionOf(bytes: Uint8Array): number {
  if (bytes.length < SIGNATURE_BYTES || MAGIC.some((byte, i) => bytes[i] !== byte)) return 0;
  const version = viewOf(bytes).getInt32(8, true);
  return viewOf(bytes).getInt32(12, true) === ~version ? version : 0;
}

export const lengthAt = (view: DataView, at: number): number => view.getInt32(at + 4, true);

export const kindAt = (view: DataView, at: number): number => view.getUint8(at + 16);

export function seqAt(view: DataView, at: number): number {
  const low = view.getInt32(at + 8, true);
  const high = view.getInt32(at + 12, true);
  // The first case keeps ordinary sequences small integers for the JavaScript engine.
  return high === 0 && low >= 0 ? low : (high >>> 0) * WORD + (low >>> 0);
}

/** Writes a header without its checks. */
export function writeHeader(
  view: DataView,
  at: number,
  kind: number,
  seq: number,
  length: number,
): void {
  view.setInt32(at, 0, true);
  view.setInt32(at + 4, length, true);
  view.setInt32(at + 8, seq | 0, true);
  view.setInt32(at + 12, seq < WORD ? 0 : Math.floor(seq / WORD), true);
  view.setInt32(at + 16, kind, true);
}

function headerCheck(view: DataView, at: number, salt: number): number {
  const low = view.getInt32(at + 8, true);
  const high = view.getInt32(at + 12, true);
  return hashWords(lengthAt(view, at), low, high, kindAt(view, at), salt);
}

/** Adds both checks to a frame whose body is complete. */
export function sealFrame(view: DataView, at: number, salt: number): void {
  view.setInt32(at + 16, kindAt(view, at) | (headerCheck(view, at, salt) << 8), true);
  view.setInt32(at, xxh32(view, at + 4, at + HEADER_BYTES + lengthAt(view, at), salt), true);
}

/** Whether the header's fields are in range. Frames inside a pack have no other check. */
export function isPlausible(view: DataView, at: number): boolean {
  const kind = kindAt(view, at);
  const length = lengthAt(view, at);
  if (kind < RECORD || kind > ERASED || length < 0 || length > 2 * MAX_RECORD_BYTES) return false;
  return view.getInt32(at + 12, true) >>> 21 === 0;
}

export function isHeaderValid(view: DataView, at: number, salt: number): boolean {
  return (
    isPlausible(view, at) && view.getInt32(at + 16, true) >>> 8 === headerCheck(view, at, salt)
  );
}

/** The whole frame must be within the view. */
export function isChecksumValid(view: DataView, at: number, salt: number): boolean {
  const end = at + HEADER_BYTES + lengthAt(view, at);
  return view.getInt32(at, true) === xxh32(view, at + 4, end, salt);
}
