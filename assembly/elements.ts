/** What the encoders share: hashing, measuring a match, and writing S2's elements. */

/** No match starts in the last bytes of a block, so hashing never reads past its end. */
export const TAIL_BYTES: usize = 8;
/** Few matches are longer, so the CPU predicts that one comparison is enough. */
export const SHORT_MATCH_BYTES: usize = 32;
const GOLDEN_RATIO: u64 = (u64(0x9e3779b9) << 32) | 0x7f4a7c15;

/** The size of a hash table for a block, in bits. A short block has less to clear. */
export function tableBits(length: usize, most: u32): u32 {
  return min<u32>(most, max<u32>(8, 33 - clz<u32>(u32(length))));
}

/** The offset of the table slot for the low `bytes` bytes of `word`. A slot has four bytes. */
export function slotOf(word: u64, bytes: u32, bits: u32): usize {
  return usize((word * (GOLDEN_RATIO << (64 - 8 * bytes))) >> (64 - bits)) << 2;
}

/** The number of equal bytes at `at` and at the earlier `source`, up to `end`. */
export function matchLength(at: usize, source: usize, end: usize): usize {
  let length: usize = 0;
  let equal: usize;
  do {
    equal = shortMatchLength(at + length, source + length);
    length += equal;
  } while (equal === SHORT_MATCH_BYTES && at + length < end);
  return min(length, end - at);
}

/** The same up to `SHORT_MATCH_BYTES`, whatever the end of the block is. */
export function shortMatchLength(at: usize, source: usize): usize {
  const low = i8x16.bitmask(i8x16.eq(v128.load(at), v128.load(source)));
  const high = i8x16.bitmask(i8x16.eq(v128.load(at, 16), v128.load(source, 16)));
  return ctz<u32>(~(low | (high << 16)));
}

/** The number of equal bytes before `at` and before `source`, up to `most` and to 8. */
export function matchBefore(at: usize, source: usize, most: usize): usize {
  return min(usize(clz(load<u64>(at - 8) ^ load<u64>(source - 8))) >> 3, most);
}

/** Writes a literal, unless it is empty. Like the other writers, it returns the end of the output. */
export function putLiteral(out: usize, from: usize, length: usize): usize {
  if (length > 32) return putLongLiteral(out, from, length);
  store<u8>(out, (length - 1) << 2);
  v128.store(out, v128.load(from), 1);
  v128.store(out, v128.load(from, 16), 17);
  return out + length + usize(length !== 0);
}

function putLongLiteral(out: usize, from: usize, length: usize): usize {
  const n = u32(length - 1);
  const width: u32 = n < 60 ? 0 : n < 1 << 8 ? 1 : n < 1 << 16 ? 2 : 3;
  store<u32>(out, width === 0 ? n << 2 : ((59 + width) << 2) | (n << 8));
  memory.copy(out + 1 + width, from, length);
  return out + 1 + width + length;
}

/** Writes a copy of at least 4 bytes in its shortest form. `lastOffset` is 0 before the first. */
export function putCopy(out: usize, offset: usize, length: usize, lastOffset: usize): usize {
  if (offset === lastOffset) return putRepeat(out, offset, length);
  if (length > 64) return putLongCopy(out, offset, length);
  const isNear = isNearCopy(offset, length);
  const isFar = u32(offset > 0xffff);
  const wide = wideCopy(offset, length, 2 + isFar);
  // A block is shorter than 16 MiB, so the fourth byte of a far offset is 0.
  store<u64>(out, u64(select<u32>(nearCopy(offset, length), wide, isNear)));
  return out + 3 + 2 * isFar - isNear;
}

/** The size of a copy of up to 64 bytes. */
export function copyBytes(offset: usize, length: usize, lastOffset: usize): usize {
  if (offset === lastOffset && length <= 8) return 2;
  return offset > 0xffff && offset !== lastOffset ? 5 : 3 - isNearCopy(offset, length);
}

function isNearCopy(offset: usize, length: usize): u32 {
  return u32(length < 12) & u32(offset < 2048);
}

function nearCopy(offset: usize, length: usize): u32 {
  return u32(1 | ((length - 4) << 2) | ((offset >> 8) << 5) | ((offset & 255) << 8));
}

function wideCopy(offset: usize, length: usize, kind: u32): u32 {
  return u32(kind | ((length - 1) << 2) | (offset << 8));
}

/** Length that does not fit in the first element follows as a repeat. */
function putLongCopy(out: usize, offset: usize, length: usize): usize {
  if (offset < 2048) {
    store<u32>(out, nearCopy(offset, 8));
    return putRepeat(out + 2, offset, length - 8);
  }
  const isFar = offset > 0xffff;
  store<u64>(out, wideCopy(offset, 60, isFar ? 3 : 2));
  return putRepeat(out + (isFar ? 5 : 3), offset, length - 60);
}

/** Writes a copy that reuses the previous offset. */
function putRepeat(out: usize, offset: usize, length: usize): usize {
  if (length <= 8 || isNearCopy(offset, length)) {
    store<u32>(out, nearCopy(length <= 8 ? 0 : offset, length));
    return out + 2;
  }
  const width: u32 = length <= 8 + 255 ? 1 : length <= 260 + 0xffff ? 2 : 3;
  store<u16>(out, 1 | ((4 + width) << 2));
  store<u32>(out, u32(length) - (width === 1 ? 8 : width === 2 ? 260 : 65540), 2);
  return out + 2 + width;
}
