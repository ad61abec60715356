/**
 * HOT PATH. Lays out a message that the server has made or changed as if the parser had read it.
 * The builder writes the separators and lengths, and the caller copies the parts in between:
 *
 *     begin, subject, endSubject, reply, endLine, header and body, end
 *
 * The frame is reused, so release it before the next `begin`.
 */
import { type BufferPool, Slab } from "../bytes/buffer-pool.ts";
import { putBytes, putLineEnd, putNumber, putText } from "../bytes/put.ts";
import { hashBytes, type HashKey } from "../subject/hash.ts";
import type { Frame } from "./message.ts";

/** Payloads of at least this size are referenced by receivers instead of copied. */
export const MIN_SLICE_SIZE = 32 * 1024;
const FIRST_SIZE = 4096;
/** Blanks, line ends and the digits of two lengths. */
const LINE_ROOM = 32;
const BLANK = 32;

export interface FrameParts {
  /** The subject and the reply have one byte per character. "" means no reply. */
  readonly subject: string;
  readonly reply: string;
  /** A header block with its final empty line, or null. */
  readonly header: Uint8Array | null;
  readonly payload: Uint8Array;
}

export class FrameBuilder<F extends Frame> {
  readonly frame: F;
  readonly #pool: BufferPool;
  #scratch = new Slab(new Uint8Array(0));

  constructor(pool: BufferPool, frame: F) {
    this.#pool = pool;
    this.frame = frame;
  }

  /**
   * Returns the buffer, in which the subject starts at 0. `names` is at least the length of subject
   * and reply together. `size` includes the header.
   */
  begin(names: number, headerLength: number, size: number): Slab {
    const m = this.frame;
    const room = names + size + LINE_ROOM;
    // Receivers keep slices of a large payload, so it gets a buffer of its own.
    m.owned = size >= MIN_SLICE_SIZE;
    if (!m.owned && room > this.#scratch.bytes.length)
      this.#scratch = new Slab(new Uint8Array(Math.max(FIRST_SIZE, 2 * room)));
    const slab = m.owned ? (m.slab = this.#pool.fit(room)) : this.#scratch;
    m.bytes = slab.bytes;
    m.view = slab.view;
    m.headerLength = headerLength;
    m.size = size;
    m.matchedIn = null;
    return slab;
  }

  /** Returns where the reply starts. */
  endSubject(at: number, hash: number): number {
    const m = this.frame;
    m.subjectStart = 0;
    m.subjectEnd = at;
    m.hash = hash;
    m.bytes[at] = BLANK;
    return (m.restStart = at + 1);
  }

  /** `at` is the end of the reply, which may be empty. Returns where the payload starts. */
  endLine(at: number): number {
    const m = this.frame;
    const { bytes } = m;
    m.replyStart = m.replyEnd = m.headerStart = m.headerEnd = 0;
    if (at > m.restStart) {
      m.replyStart = m.restStart;
      m.replyEnd = at;
      bytes[at++] = BLANK;
    }
    if (m.headerLength > 0) {
      m.headerStart = at;
      m.headerEnd = at = putNumber(bytes, at, m.headerLength);
      bytes[at++] = BLANK;
    }
    m.sizeStart = at;
    m.sizeEnd = at = putNumber(bytes, at, m.size);
    return (m.payloadStart = putLineEnd(bytes, at));
  }

  end(at: number): F {
    const m = this.frame;
    m.frameEnd = putLineEnd(m.bytes, at);
    return m;
  }

  /** All steps in one call. */
  build({ subject, reply, header, payload }: FrameParts, key: HashKey): F {
    const headerLength = header?.length ?? 0;
    const names = subject.length + reply.length;
    const { bytes } = this.begin(names, headerLength, headerLength + payload.length);
    let at = putText(bytes, 0, subject);
    at = this.endSubject(at, hashBytes(key, bytes, 0, at));
    at = this.endLine(putText(bytes, at, reply));
    if (header !== null) at = putBytes(bytes, at, header);
    return this.end(putBytes(bytes, at, payload));
  }
}
