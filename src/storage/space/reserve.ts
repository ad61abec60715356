/**
 * Makes small syncs cheap. The sync of an append also commits the file's new size through the file
 * system's journal, which writes three more blocks and waits for the device twice. A log with many
 * small syncs therefore fills the end of its file in advance, and then overwrites that space.
 *
 * The unused space is one valid frame, the filler, and each write ends with the header of the next
 * filler. The file thus consists of intact frames between two writes, and a start needs no guess to
 * tell unused space from a torn write or from damage.
 */
import { type ByteWriter, viewOf } from "../bytes.ts";
import { type Disk, onDiskFailure } from "../disk.ts";
import * as frame from "../frame.ts";
import type { Segment } from "../segment.ts";

/** Each write computes the checksum of the filler, so a larger one would cost more than it saves. */
const MAX_RESERVE_BYTES = 64 * 1024;
const BLOCK_BYTES = 4096;
/** What a sync saves in the journal. Each byte of a record costs one more, for the zero before it. */
const SAVED_PER_SYNC = 3 * BLOCK_BYTES;
/** A file grows in advance once that would have saved this much. */
const MIN_SAVING = 32 * SAVED_PER_SYNC;
const MAX_SAVING = 2 * MIN_SAVING;
/** With less free space, no file grows in advance. */
const MIN_FREE_BYTES = 16 * 1024 * 1024;

/** A filler of any size, for all logs. Only its header changes. */
let filler: { readonly bytes: Uint8Array; readonly view: DataView } | undefined;

/** A write of the queue. Records up to `seq` are complete after it. */
interface Write {
  readonly segment: Segment;
  readonly position: number;
  readonly data: ByteWriter;
  readonly seq: number;
}

export class Reserve {
  readonly #disk: Disk;
  readonly #closingSize: (segment: Segment) => number;
  /** The bytes that unused space would have saved lately. */
  #saving = 0;
  /** A write has failed, so the unused space may hold a part of it. */
  #isSoiled = false;

  /** `closingSize` predicts the size at which a segment is closed. It should have no unused space then. */
  constructor(disk: Disk, closingSize: (segment: Segment) => number) {
    this.#disk = disk;
    this.#closingSize = closingSize;
  }

  noteSync(): void {
    this.#saving = Math.min(MAX_SAVING, this.#saving + SAVED_PER_SYNC);
  }

  /** The bytes to write: the frames, and the start of a filler if unused space follows them. */
  bytesOf({ segment, position, data, seq }: Write): Uint8Array {
    const { length } = data;
    const end = position + length;
    this.#saving = Math.max(0, this.#saving - length);
    // An erasure overwrites a frame with one of the same size.
    if (end <= segment.written) return data.written();
    const zeroedTo = this.#isSoiled ? 0 : segment.reservedTo;
    this.#isSoiled = false;
    if (end + frame.MIN_FILLER_BYTES > segment.reservedTo) this.#grow(segment, end);
    const size = segment.reservedTo - end;
    if (size <= 0) return data.written();
    const bytes = data.put(fillerOf(size, seq, segment.salt), 0, frame.MIN_FILLER_BYTES).written();
    data.length = length;
    if (segment.reservedTo <= zeroedTo) return bytes;
    // The queue reuses its buffers, so a busy log would keep one that held the zeros.
    const withZeros = new Uint8Array(length + size);
    withZeros.set(bytes);
    return withZeros;
  }

  /** Cuts a file without a write in flight back to its written frames. True if that ends its unused space. */
  cutBack(segment: Segment): boolean {
    const { path, written, reservedTo } = segment;
    if (reservedTo <= written && this.#disk.writesAtomically === true) return false;
    try {
      if (this.#disk.size(path) > written) this.#disk.truncate(path, written);
    } catch (error) {
      this.#isSoiled = true;
      return onDiskFailure(error, false);
    }
    this.#saving = segment.reservedTo = 0;
    return reservedTo > written;
  }

  /** The file at most doubles, so that many small logs take little space. */
  #grow(segment: Segment, end: number): void {
    const least = end + frame.MIN_FILLER_BYTES;
    if (end < segment.reservedTo) segment.reservedTo = least;
    if (this.#saving < MIN_SAVING || this.#disk.overwritesCheaply !== true) return;
    const wanted = Math.min(2 * end, end + MAX_RESERVE_BYTES);
    // The margin keeps the last filler from outgrowing the last record.
    const limit = this.#closingSize(segment) - frame.MIN_FILLER_BYTES;
    const size = Math.min(wanted - (wanted % BLOCK_BYTES), limit);
    if (size < least) return;
    if (this.#disk.freeBytes() >= MIN_FREE_BYTES) segment.reservedTo = size;
    else this.#saving = 0;
  }
}

/** Whether a frame that recovery has found is a filler that the log can overwrite. */
export function isReusable(kind: number, body: Uint8Array): boolean {
  const fits = frame.HEADER_BYTES + body.length <= MAX_RESERVE_BYTES;
  return frame.isFiller(kind, body.length) && fits && body[1] === frame.FILLER_VERSION;
}

function fillerOf(size: number, seq: number, salt: number): Uint8Array {
  if (filler === undefined) {
    const bytes = new Uint8Array(MAX_RESERVE_BYTES);
    bytes[frame.HEADER_BYTES + 1] = frame.FILLER_VERSION;
    filler = { bytes, view: viewOf(bytes) };
  }
  frame.writeHeader(filler.view, 0, frame.COMMIT, seq, size - frame.HEADER_BYTES);
  frame.sealFrame(filler.view, 0, salt);
  return filler.bytes;
}
