/**
 * S2 blocks in plain TypeScript, for runtimes without WebAssembly. It has one level of compression,
 * which checks one candidate for each position, and writes only the elements of Snappy.
 */
import { ByteWriter } from "../byte-writer.ts";
import { crc32c } from "../crc32c.ts";
import { type BlockCodec, TAG_COPY1, TAG_COPY2, TAG_LITERAL } from "./format.ts";

const MAX_TABLE_BITS = 14;
const MAX_OFFSET = 0xffff;
const MIN_MATCH = 4;
const MAX_COPY = 64;

export const portableCodec: BlockCodec & { checksum: number } = {
  checksum: 0,

  encode(_level, frames, maxBytes, headroom, allocate) {
    const plain = new ByteWriter();
    for (const frame of frames) plain.put(frame);
    this.checksum = crc32c(plain.bytes, 0, plain.length, 0);
    const elements = encodeElements(plain);
    if (elements.length > maxBytes) return null;
    const encoded = allocate(headroom + elements.length);
    encoded.set(elements, headroom);
    return encoded;
  },

  decode(elements, plain) {
    if (!decodeElements(elements, plain)) return false;
    this.checksum = crc32c(plain, 0, plain.length, 0);
    return true;
  },
};

function encodeElements({ bytes, view, length }: ByteWriter): Uint8Array {
  const bits = Math.min(MAX_TABLE_BITS, 32 - Math.clz32(length));
  const table = new Int32Array(1 << bits);
  const out = new ByteWriter();
  let literals = 0;
  for (let at = 1; at + MIN_MATCH <= length;) {
    const word = view.getInt32(at, true);
    const slot = Math.imul(word, 0x9e3779b1) >>> (32 - bits);
    const offset = at - (table[slot] as number);
    table[slot] = at;
    if (offset > MAX_OFFSET || view.getInt32(at - offset, true) !== word) {
      // The steps grow in data without matches.
      at += 1 + ((at - literals) >> 5);
      continue;
    }
    let end = at + MIN_MATCH;
    while (end < length && bytes[end] === bytes[end - offset]) end++;
    while (at > literals && at > offset && bytes[at - 1] === bytes[at - 1 - offset]) at--;
    putLiteral(out, bytes, literals, at);
    for (; at < end; at += MAX_COPY) putCopy(out, offset, Math.min(MAX_COPY, end - at));
    literals = at = end;
  }
  putLiteral(out, bytes, literals, length);
  return out.written();
}

function putLiteral(out: ByteWriter, bytes: Uint8Array, start: number, end: number): void {
  if (start === end) return;
  const n = end - start - 1;
  const width = n < 60 ? 0 : (39 - Math.clz32(n)) >> 3;
  out.byte(((width === 0 ? n : 59 + width) << 2) | TAG_LITERAL);
  for (let i = 0; i < width; i++) out.byte((n >> (8 * i)) & 255);
  out.put(bytes, start, end);
}

function putCopy(out: ByteWriter, offset: number, count: number): void {
  if (count >= MIN_MATCH && count < 12 && offset < 2048) {
    out.byte(((offset >> 8) << 5) | ((count - 4) << 2) | TAG_COPY1).byte(offset & 255);
  } else {
    out.byte(((count - 1) << 2) | TAG_COPY2);
    out.byte(offset & 255).byte(offset >> 8);
  }
}

/** Up to this length, a byte loop is faster than `set` with a subarray. */
const MAX_LOOP_COPY = 32;

function decodeElements(src: Uint8Array, dst: Uint8Array): boolean {
  const end = src.length;
  const length = dst.length;
  let s = 0;
  let d = 0;
  let offset = 0;
  while (s < end) {
    const tag = src[s++] as number;
    const kind = tag & 3;
    let count = (tag >> 2) + 1;
    if (kind === TAG_LITERAL) {
      if (count > 60) {
        const extra = count - 60;
        if (s + extra > end) return false;
        count = readLittleEndian(src, s, extra) + 1;
        s += extra;
      }
      if (count > end - s || count > length - d) return false;
      if (count <= MAX_LOOP_COPY) {
        for (const stop = s + count; s < stop;) dst[d++] = src[s++] as number;
      } else {
        dst.set(src.subarray(s, s + count), d);
        s += count;
        d += count;
      }
      continue;
    }
    if (kind === TAG_COPY1) {
      if (s >= end) return false;
      count = ((tag >> 2) & 7) + 4;
      const distance = ((tag & 0xe0) << 3) | (src[s++] as number);
      if (distance !== 0) {
        offset = distance;
      } else if (count > 8) {
        // A repeat with its length in the 1, 2 or 3 bytes that follow.
        const extra = count - 8;
        if (s + extra > end) return false;
        count = readLittleEndian(src, s, extra) + (REPEAT_BASE[extra] as number);
        s += extra;
      }
    } else {
      const width = kind === TAG_COPY2 ? 2 : 4;
      if (s + width > end) return false;
      offset = readLittleEndian(src, s, width);
      s += width;
    }
    if (offset === 0 || offset > d || count > length - d) return false;
    copyWithin(dst, d, offset, count);
    d += count;
  }
  return d === length;
}

/** The base lengths of repeats with 1, 2 and 3 extra bytes. */
const REPEAT_BASE = [0, 8, 260, 65540] as const;

function readLittleEndian(bytes: Uint8Array, at: number, width: number): number {
  let value = bytes[at] as number;
  if (width > 1) value |= (bytes[at + 1] as number) << 8;
  if (width > 2) value |= (bytes[at + 2] as number) << 16;
  return width > 3 ? value + (bytes[at + 3] as number) * 0x1000000 : value;
}

/**
 * Copies from `offset` bytes back, byte by byte in effect: the source may overlap what is written.
 */
function copyWithin(dst: Uint8Array, at: number, offset: number, count: number): void {
  if (count <= MAX_LOOP_COPY) {
    for (let i = at, stop = at + count; i < stop; i++) dst[i] = dst[i - offset] as number;
    return;
  }
  // Each round copies the whole pattern written so far, so the copied length doubles.
  let done = 0;
  while (done < count) {
    const take = Math.min(count - done, offset + done);
    dst.copyWithin(at + done, at - offset, at - offset + take);
    done += take;
  }
}
