/**
 * The frame of a message: one reused view of the incoming bytes, and offsets into them.
 * Valid only until the next message is parsed; whoever keeps something copies it.
 *
 *     PUB subject reply 5\r\nhello\r\n
 *         |       |     |    |       |
 *         subject reply size payload frameEnd
 *                 ^rest: `[reply ]size CRLF payload CRLF`, as it goes out again
 */
import { hashStep, type HashKey } from "../subject/hash.ts";
import { type BufferPool, Slab } from "../bytes/pool.ts";
import type { Sized } from "../subject/match-cache.ts";

export class Frame {
  bytes: Uint8Array;
  view: DataView;
  /** The frame's bytes stay as they are after the call, so that a slice may be kept; as long as `slab` is held. */
  owned = false;
  /** What the frame stands in, held by this message, where it is a buffer that will be used again. */
  slab: Slab | null = null;
  subjectStart = 0;
  subjectEnd = 0;
  /** Hash of the subject with the engine's key. */
  hash = 0;
  /** 0, 0 without a reply. */
  replyStart = 0;
  replyEnd = 0;
  /** Where the contiguous rest starts, or -1 where single spaces and CRLF are not what stands there. */
  restStart = 0;
  /** The token with the header's length; 0, 0 without headers. */
  headerStart = 0;
  headerEnd = 0;
  /** The token with the total length. */
  sizeStart = 0;
  sizeEnd = 0;
  headerLength = 0;
  size = 0;
  payloadStart = 0;
  frameEnd = 0;
  /** Queue groups named by a leaf; null on messages of clients, where all groups are served. */
  queues: readonly string[] | null = null;
  /**
   * What the subject leads to, once it was looked up, and the state of the cache in which that was so: a repeated
   * control line needs no second look.
   */
  match: Sized | null = null;
  matchedIn: object | null = null;

  constructor() {
    this.bytes = new Uint8Array(0);
    this.view = new DataView(this.bytes.buffer);
  }

  /** The frame stands in these bytes from now on. */
  use(bytes: Uint8Array): void {
    this.release();
    this.bytes = bytes;
    const { view } = this;
    // Sockets read into one buffer: its view is made once, for whatever length.
    if (view.buffer !== bytes.buffer || view.byteOffset !== bytes.byteOffset)
      this.view = new DataView(bytes.buffer, bytes.byteOffset);
  }

  /** The frame stands in this slab, which its caller holds for it. */
  useSlab(slab: Slab): void {
    this.release();
    this.bytes = slab.bytes;
    this.view = slab.view;
    this.slab = slab;
  }

  /** The frame is not needed any more. */
  release(): void {
    this.slab?.drop();
    this.slab = null;
  }

  /** Moves the frame to a buffer of its own, so that receivers may keep parts of it. */
  own(pool: BufferPool): void {
    const from = this.subjectStart;
    const slab = pool.fit(this.frameEnd - from);
    slab.bytes.set(this.bytes.subarray(from, this.frameEnd));
    this.useSlab(slab);
    this.shift(-from);
    this.owned = true;
  }

  /** The same control line again, `by` bytes further on. */
  shift(by: number): void {
    this.subjectStart += by;
    this.subjectEnd += by;
    if (this.replyEnd !== 0) {
      this.replyStart += by;
      this.replyEnd += by;
    }
    if (this.headerEnd !== 0) {
      this.headerStart += by;
      this.headerEnd += by;
    }
    if (this.restStart >= 0) this.restStart += by;
    this.sizeStart += by;
    this.sizeEnd += by;
    this.payloadStart += by;
    this.frameEnd += by;
  }
}

/** HOT PATH. Whether two ranges of `length` bytes are equal, compared by words. */
export function sameBytes(view: DataView, a: number, b: number, length: number): boolean {
  let i = 0;
  for (const stop = length - 3; i < stop; i += 4) {
    if (view.getInt32(a + i, true) !== view.getInt32(b + i, true)) return false;
  }
  for (; i < length; i++) if (view.getUint8(a + i) !== view.getUint8(b + i)) return false;
  return true;
}

const SCAN_INCOMPLETE = -1;
const SCAN_IRREGULAR = -2;

/**
 * HOT PATH. Scans `subject [reply] size CRLF` from `at` in one pass, hashing the subject, and returns the
 * index after LF. SCAN_IRREGULAR sends the caller to the thorough tokenizer: tabs, runs of blanks, bare LF, bad
 * numbers, control characters.
 */
export function scanMessageLine(
  m: Frame,
  bytes: Uint8Array,
  at: number,
  end: number,
  key: HashKey,
): number {
  let i = at;
  let hash = key[0] as number;
  let c = 0;
  while (i < end && (c = bytes[i] as number) > 32) {
    hash = hashStep(key, hash, c);
    i++;
  }
  if (i >= end) return SCAN_INCOMPLETE;
  if (c !== 32 || i === at) return SCAN_IRREGULAR;
  m.subjectStart = at;
  m.subjectEnd = i;
  m.hash = hash;
  m.matchedIn = null;
  const rest = ++i;
  let n = 0;
  while (i < end && (c = bytes[i] as number) >= 48 && c <= 57) {
    n = n * 10 + c - 48;
    i++;
  }
  if (i >= end) return SCAN_INCOMPLETE;
  let sizeStart = rest;
  if (c === 13) {
    m.replyStart = m.replyEnd = 0;
  } else {
    while (i < end && (c = bytes[i] as number) > 32) i++;
    if (i >= end) return SCAN_INCOMPLETE;
    if (c !== 32 || i === rest) return SCAN_IRREGULAR;
    m.replyStart = rest;
    m.replyEnd = i;
    sizeStart = ++i;
    n = 0;
    while (i < end && (c = bytes[i] as number) >= 48 && c <= 57) {
      n = n * 10 + c - 48;
      i++;
    }
    if (i >= end) return SCAN_INCOMPLETE;
    if (c !== 13) return SCAN_IRREGULAR;
  }
  if (i === sizeStart || i - sizeStart > 9) return SCAN_IRREGULAR;
  if (i + 1 >= end) return SCAN_INCOMPLETE;
  if (bytes[i + 1] !== 10) return SCAN_IRREGULAR;
  m.restStart = rest;
  m.sizeStart = sizeStart;
  m.sizeEnd = i;
  m.headerStart = m.headerEnd = m.headerLength = 0;
  m.size = n;
  m.payloadStart = i + 2;
  return i + 2;
}

/** Token offsets of a control line's arguments: `starts[k]`, `ends[k]`. As many as the line has. */
export class Tokens {
  readonly starts: number[] = [];
  readonly ends: number[] = [];
  count = 0;

  /** Splits at runs of blanks. */
  split(bytes: Uint8Array, start: number, end: number): number {
    let count = 0;
    let i = start;
    while (i < end) {
      while (i < end && isBlank(bytes[i] as number)) i++;
      if (i >= end) break;
      const from = i;
      while (i < end && !isBlank(bytes[i] as number)) i++;
      this.starts[count] = from;
      this.ends[count] = i;
      count++;
    }
    return (this.count = count);
  }
}

/**
 * SP, TAB and CR, in the lines of all kinds of links: what one server took for a part of a subject, and the next one for a
 * blank, would be a way past every rule.
 */
function isBlank(c: number): boolean {
  return c <= 32 && (c === 32 || c === 9 || c === 13);
}

/** Single blanks between tokens and CRLF at the end: the rest of the frame can go out as it stands. */
export function isCanonical(bytes: Uint8Array, tokens: Tokens, end: number): boolean {
  for (let k = 1; k < tokens.count; k++) {
    const start = tokens.starts[k] as number;
    if (start !== (tokens.ends[k - 1] as number) + 1 || bytes[start - 1] !== 32) return false;
  }
  return tokens.ends[tokens.count - 1] === end && bytes[end] === 13 && bytes[end + 1] === 10;
}
