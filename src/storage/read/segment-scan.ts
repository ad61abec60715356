/** Reads a segment file frame by frame, and finds the next intact frame after damage. */
import { viewOf } from "../bytes.ts";
import { StorageError, type Disk } from "../disk.ts";
import * as frame from "../frame.ts";
import { decodePack, ENCRYPTED, type Codec } from "../pack.ts";
import type { Segment } from "../segment.ts";
import type { Steps } from "../steps.ts";
import { SectorReader } from "./sectors.ts";

const { HEADER_BYTES, SIGNATURE_BYTES } = frame;
const CHUNK_BYTES = 256 * 1024;

/** The frame that a scan has reached. Its bytes are valid only during the visitor's call. */
export class ScannedFrame {
  kind = 0;
  seq = 0;
  bytes: Uint8Array = new Uint8Array(0);
  view = viewOf(this.bytes);
  /** The body is `bytes[start, end)`. */
  start = 0;
  end = 0;
  /** The file offset of the frame, or of the pack that holds it. */
  offset = 0;
  isEncrypted = false;
}

export interface Damage {
  readonly offset: number;
  readonly length: number;
  /** From the header of the damaged frame; both are 0 if the header is damaged too. */
  readonly kind: number;
  readonly seq: number;
  /** It starts with the header of a filler, so the write that was to replace that header is missing. */
  readonly isUnwritten?: boolean;
}

export interface ScanVisitor {
  frame(frame: ScannedFrame): void;
  damage(damage: Damage): void;
}

/** Scans files with one reused buffer. */
export class Scanner {
  readonly #disk: Disk;
  readonly #sectors: SectorReader;
  readonly #codec: Codec;
  readonly #frame = new ScannedFrame();
  #bytes: Uint8Array = new Uint8Array(0);
  #view = viewOf(this.#bytes);
  /** The buffer holds the file range `[from, to)`. */
  #from = 0;
  #to = 0;

  constructor(disk: Disk, codec: Codec, isBlocking: boolean) {
    this.#sectors = new SectorReader(disk, isBlocking);
    this.#disk = disk;
    this.#codec = codec;
  }

  /** Throws if the file has a newer format or cannot be read. */
  *scan(segment: Segment, visitor: ScanVisitor, afterChunk?: () => Steps): Steps {
    yield* this.#fill(segment, 0, 0);
    const version = frame.versionOf(this.#bytes.subarray(0, this.#to));
    if (version > frame.FORMAT_VERSION) {
      throw new StorageError(
        "version",
        `${this.#disk.describe(segment.path)} has format version ${version}, ` +
          `but this version of Frond reads only up to ${frame.FORMAT_VERSION}`,
      );
    }
    let offset = SIGNATURE_BYTES;
    while (offset < segment.size) {
      offset = this.#intactFrames(segment, offset, visitor);
      if (offset < segment.size) offset = yield* this.#refillOrSkip(segment, offset, visitor);
      if (afterChunk !== undefined) yield* afterChunk();
    }
  }

  *#fill(segment: Segment, offset: number, atLeast: number): Steps {
    const length = Math.min(Math.max(atLeast, CHUNK_BYTES), segment.size - offset);
    if (length > this.#bytes.length) {
      this.#bytes = new Uint8Array(length);
      this.#view = viewOf(this.#bytes);
    }
    if ((yield* this.#sectors.read(segment, offset, this.#bytes.subarray(0, length))) < length) {
      throw new StorageError("io", `${this.#disk.describe(segment.path)} has been truncated`);
    }
    this.#from = offset;
    this.#to = offset + length;
  }

  /** Visits frames for as long as they are intact and in the buffer. Returns where it stopped. */
  #intactFrames(segment: Segment, first: number, visitor: ScanVisitor): number {
    const view = this.#view;
    const isChecked = !this.#disk.isVolatile;
    let offset = first;
    while (offset + HEADER_BYTES <= this.#to) {
      const at = offset - this.#from;
      const end = offset + HEADER_BYTES + frame.lengthAt(view, at);
      if (!frame.isPlausible(view, at) || end > this.#to) break;
      if (isChecked && !frame.isChecksumValid(view, at, segment.salt)) break;
      this.#frame.offset = offset;
      this.#frame.isEncrypted = false;
      if (frame.kindAt(view, at) !== frame.PACK) this.#visit(this.#bytes, view, at, visitor);
      else if (!this.#visitPack(segment, at, visitor)) break;
      offset = end;
    }
    return offset;
  }

  #visit(bytes: Uint8Array, view: DataView, at: number, visitor: ScanVisitor): void {
    const current = this.#frame;
    current.kind = frame.kindAt(view, at);
    current.seq = frame.seqAt(view, at);
    current.bytes = bytes;
    current.view = view;
    current.start = at + HEADER_BYTES;
    current.end = current.start + frame.lengthAt(view, at);
    visitor.frame(current);
  }

  #visitPack(segment: Segment, at: number, visitor: ScanVisitor): boolean {
    const start = at + HEADER_BYTES;
    const body = this.#bytes.subarray(start, start + frame.lengthAt(this.#view, at));
    const bytes = decodePack(body, this.#codec, segment.name);
    if (bytes === null) return false;
    const view = viewOf(bytes);
    this.#frame.isEncrypted = ((body[0] ?? 0) & ENCRYPTED) !== 0;
    for (let inner = 0; inner < bytes.length;) {
      if (inner + HEADER_BYTES > bytes.length || !frame.isPlausible(view, inner)) return false;
      const end = inner + HEADER_BYTES + frame.lengthAt(view, inner);
      if (end > bytes.length) return false;
      this.#visit(bytes, view, inner, visitor);
      inner = end;
    }
    return true;
  }

  /** Loads the frame at `offset` if it is only incomplete in the buffer; otherwise skips it. */
  *#refillOrSkip(segment: Segment, offset: number, visitor: ScanVisitor): Steps<number> {
    if (offset + HEADER_BYTES > this.#to && this.#to < segment.size) {
      yield* this.#fill(segment, offset, 0);
      return offset;
    }
    if (!this.#isHeaderAt(segment, offset)) {
      const next = yield* this.#findHeader(segment, offset + 1);
      visitor.damage({ offset, length: next - offset, kind: 0, seq: 0 });
      return next;
    }
    const at = offset - this.#from;
    const end = offset + HEADER_BYTES + frame.lengthAt(this.#view, at);
    if (end > this.#to && end <= segment.size) {
      yield* this.#fill(segment, offset, end - offset);
      return offset;
    }
    const kind = frame.kindAt(this.#view, at);
    if (frame.isFiller(kind, frame.lengthAt(this.#view, at))) {
      // Later writes into the same space may have arrived.
      const found = yield* this.#findHeader(segment, offset + 1);
      visitor.damage({ offset, length: found - offset, kind: 0, seq: 0, isUnwritten: true });
      return found;
    }
    const next = Math.min(end, segment.size);
    visitor.damage({ offset, length: next - offset, kind, seq: frame.seqAt(this.#view, at) });
    return next;
  }

  #isHeaderAt(segment: Segment, offset: number): boolean {
    if (offset + HEADER_BYTES > this.#to) return false;
    const at = offset - this.#from;
    return this.#disk.isVolatile || frame.isHeaderValid(this.#view, at, segment.salt);
  }

  /** The offset of the next intact frame, or the size of the file. */
  *#findHeader(segment: Segment, from: number): Steps<number> {
    for (let offset = from; offset + HEADER_BYTES <= segment.size; offset++) {
      if (offset + HEADER_BYTES > this.#to) yield* this.#fill(segment, offset, 0);
      if (!this.#isHeaderAt(segment, offset)) continue;
      // The header check has only 24 bits, so the checksum must confirm a match.
      const length = HEADER_BYTES + frame.lengthAt(this.#view, offset - this.#from);
      if (offset + length > segment.size) continue;
      if (offset + length > this.#to) yield* this.#fill(segment, offset, length);
      if (frame.isChecksumValid(this.#view, offset - this.#from, segment.salt)) return offset;
    }
    return segment.size;
  }
}
