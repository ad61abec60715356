/**
 * The frame of a message (offsets into the incoming bytes) and the scanners of its control line.
 * The frame object is reused for the next message, so callers must copy what they keep.
 *
 *     PUB subject reply 5\r\nhello\r\n
 *         |       |     |    |       |
 *         subject reply size payload frameEnd
 *                 ^rest: `[reply ]size CRLF payload CRLF`, which is forwarded unchanged
 */
import { parseSize } from "../bytes/ascii.ts";
import { hashStep, type HashKey } from "../subject/hash.ts";
import { type BufferPool, Slab } from "../bytes/buffer-pool.ts";
import type { Sized } from "../subject/match-cache.ts";

export class Frame {
  bytes: Uint8Array;
  view: DataView;
  /** Whether receivers may keep slices of the bytes, for as long as they hold `slab`. */
  owned = false;
  /** The pooled buffer that contains the frame, if any. The frame holds a reference to it. */
  slab: Slab | null = null;
  subjectStart = 0;
  subjectEnd = 0;
  /** Hash of the subject with the engine's key. */
  hash = 0;
  /** The range of the reply subject. Both offsets are 0 if there is none. */
  replyStart = 0;
  replyEnd = 0;
  /** The start of the part that is forwarded unchanged, or -1 if its spacing is irregular. */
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
  /**
   * Whether an identical control line may skip `Protocol.line`. A protocol clears it if the line
   * sets state that lasts for one message only.
   */
  isRepeatable = false;
  /** Queue groups named by a leaf; null on messages of clients, where all groups are served. */
  queues: readonly string[] | null = null;
  /**
   * The cached routing result for the subject. `matchedIn` is the cache state in which it is valid,
   * so a repeated control line needs no second lookup.
   */
  match: Sized | null = null;
  matchedIn: object | null = null;

  constructor() {
    this.bytes = new Uint8Array(0);
    this.view = new DataView(this.bytes.buffer);
  }

  /** Points the frame at these bytes. */
  use(bytes: Uint8Array): void {
    this.release();
    this.bytes = bytes;
    const { view } = this;
    // Sockets reuse one read buffer, so its view is created once and covers any length.
    if (view.buffer !== bytes.buffer || view.byteOffset !== bytes.byteOffset)
      this.view = new DataView(bytes.buffer, bytes.byteOffset);
  }

  /** Points the frame at a slab, and takes over one reference from the caller. */
  useSlab(slab: Slab): void {
    this.release();
    this.bytes = slab.bytes;
    this.view = slab.view;
    this.slab = slab;
  }

  /** Drops the frame's reference to its slab. */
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

  /** Moves all offsets by `by` bytes, as for an identical control line later in the buffer. */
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

/**
 * HOT PATH. Whether two control lines of at least 4 bytes are equal. It starts at their ends,
 * because varied messages share the start of a subject and differ in size.
 */
export function sameBytes(view: DataView, a: number, b: number, length: number): boolean {
  for (let i = length - 4; i > 0; i -= 4) {
    if (view.getInt32(a + i, true) !== view.getInt32(b + i, true)) return false;
  }
  return view.getInt32(a, true) === view.getInt32(b, true);
}

const SCAN_INCOMPLETE = -1;
const SCAN_IRREGULAR = -2;

/**
 * HOT PATH. Scans `subject [reply] size CRLF` from `at` in one pass, hashing the subject, and
 * returns the index after LF. SCAN_IRREGULAR sends the caller to the thorough tokenizer: tabs, runs
 * of blanks, bare LF, bad numbers, control characters.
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
  m.queues = null;
  m.sizeStart = sizeStart;
  m.sizeEnd = i;
  m.headerStart = m.headerEnd = m.headerLength = 0;
  m.size = n;
  m.payloadStart = i + 2;
  return i + 2;
}

/**
 * HOT PATH. Scans `subject [reply] header-size size CRLF` like `scanMessageLine`. Any line that is
 * incomplete or not plainly valid gives a negative result, and goes to the tokenizer.
 */
export function scanHeaderLine(
  m: Frame,
  bytes: Uint8Array,
  at: number,
  end: number,
  key: HashKey,
): number {
  let i = at;
  let hash = key[0] as number;
  let c = 0;
  for (; i < end && (c = bytes[i] as number) > 32; i++) hash = hashStep(key, hash, c);
  if (i === at) return SCAN_IRREGULAR;
  const subjectEnd = i;
  let headerStart = 0;
  let sizeStart = 0;
  let tokens = 0;
  while (i < end && c === 32 && tokens++ < 3) {
    headerStart = sizeStart;
    sizeStart = ++i;
    while (i < end && (c = bytes[i] as number) > 32) i++;
    if (i === sizeStart) return SCAN_IRREGULAR;
  }
  if (tokens < 2 || c !== 13 || i + 1 >= end || bytes[i + 1] !== 10) return SCAN_IRREGULAR;
  m.headerLength = parseSize(bytes, headerStart, sizeStart - 1);
  m.size = parseSize(bytes, sizeStart, i);
  if (m.headerLength <= 0 || m.size < m.headerLength) return SCAN_IRREGULAR;
  m.subjectStart = at;
  m.subjectEnd = subjectEnd;
  m.hash = hash;
  m.matchedIn = m.queues = null;
  m.restStart = subjectEnd + 1;
  m.replyStart = tokens === 3 ? subjectEnd + 1 : 0;
  m.replyEnd = tokens === 3 ? headerStart - 1 : 0;
  m.headerStart = headerStart;
  m.headerEnd = sizeStart - 1;
  m.sizeStart = sizeStart;
  m.sizeEnd = i;
  return (m.payloadStart = i + 2);
}

/** The start and end offsets of a control line's arguments. */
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
 * SP, TAB and CR separate arguments on every kind of link. If one server read a byte as part of a
 * subject and the next as a separator, a message could bypass permissions.
 */
function isBlank(c: number): boolean {
  return c <= 32 && (c === 32 || c === 9 || c === 13);
}

/** Whether the line has single spaces and ends in CRLF, so that it can be forwarded unchanged. */
export function isCanonical(bytes: Uint8Array, tokens: Tokens, end: number): boolean {
  for (let k = 1; k < tokens.count; k++) {
    const start = tokens.starts[k] as number;
    if (start !== (tokens.ends[k - 1] as number) + 1 || bytes[start - 1] !== 32) return false;
  }
  return tokens.ends[tokens.count - 1] === end && bytes[end] === 13 && bytes[end + 1] === 10;
}
