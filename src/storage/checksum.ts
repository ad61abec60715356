/**
 * HOT PATH. XXH32, the checksum of log frames. It needs only 32-bit multiplication, which makes it
 * several times faster in JavaScript than a table-driven CRC.
 */

const PRIME1 = 0x9e3779b1 | 0;
const PRIME2 = 0x85ebca77 | 0;
const PRIME3 = 0xc2b2ae3d | 0;
const PRIME4 = 0x27d4eb2f;
const PRIME5 = 0x165667b1;

const rotate = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

const round = (lane: number, word: number): number =>
  Math.imul(rotate((lane + Math.imul(word, PRIME2)) | 0, 13), PRIME1);

/**
 * The hash of `view[start, end)` as a signed integer. Each sum is truncated at once: otherwise the
 * first seed that overflows makes V8 discard the optimized code.
 */
export function xxh32(view: DataView, start: number, end: number, seed: number): number {
  let at = start;
  let hash = (seed + PRIME5) | 0;
  if (end - start >= 16) {
    let a = (((seed + PRIME1) | 0) + PRIME2) | 0;
    let b = (seed + PRIME2) | 0;
    let c = seed | 0;
    let d = (seed - PRIME1) | 0;
    for (const stop = end - 16; at <= stop; at += 16) {
      a = round(a, view.getInt32(at, true));
      b = round(b, view.getInt32(at + 4, true));
      c = round(c, view.getInt32(at + 8, true));
      d = round(d, view.getInt32(at + 12, true));
    }
    hash = (((rotate(a, 1) + rotate(b, 7)) | 0) + ((rotate(c, 12) + rotate(d, 18)) | 0)) | 0;
  }
  hash = (hash + (end - start)) | 0;
  for (; at + 4 <= end; at += 4) {
    hash = Math.imul(rotate((hash + Math.imul(view.getInt32(at, true), PRIME3)) | 0, 17), PRIME4);
  }
  for (; at < end; at++) {
    hash = Math.imul(rotate((hash + Math.imul(view.getUint8(at), PRIME5)) | 0, 11), PRIME1);
  }
  hash = Math.imul(hash ^ (hash >>> 15), PRIME2);
  hash = Math.imul(hash ^ (hash >>> 13), PRIME3);
  return hash ^ (hash >>> 16);
}

/** A 24-bit hash of four words, for frame headers. */
export function hashWords(a: number, b: number, c: number, d: number, seed: number): number {
  return round(round(round(round(seed ^ PRIME5, a), b), c), d) >>> 8;
}
