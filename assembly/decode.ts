/**
 * Decodes one block from an untrusted peer. A literal must lie within the input, a copy must start
 * within the bytes decoded so far, and the elements must fill the output exactly. Every output byte
 * therefore comes from this block, whatever else the memory holds.
 *
 * Literals and copies alternate unpredictably, so short ones share a path without branches.
 */
import { TAG_TABLE } from "./layout";

/** An entry of `TAG_TABLE` has the length in its low byte, and above it the offset's high bits. */
const LONG: u32 = 255;
const MAX_SHORT: u32 = 32;

for (let tag: u32 = 0; tag < 256; tag++) {
  let entry = (tag >> 2) + 1;
  if ((tag & 3) === 1) entry = (((tag >> 2) & 7) + 4) | ((tag >> 5) << 16);
  else if ((tag & 3) === 3 || entry > MAX_SHORT) entry = LONG;
  store<u32>(TAG_TABLE + tag * 4, entry);
}

/** Decodes the elements in `[input, inputEnd)` to `[output, outputEnd)`. Returns whether they are valid. */
export function decode(input: usize, inputEnd: usize, output: usize, outputEnd: usize): bool {
  let from = input;
  let to = output;
  let lastOffset: usize = 0;
  while (from < inputEnd) {
    const tag: u32 = load<u8>(from);
    const kind = tag & 3;
    const entry = load<u32>(tag << 2, TAG_TABLE);
    let length: usize = entry & 255;
    let offset: usize = (load<u32>(from, 1) & ((1 << (kind << 3)) - 1)) | ((entry >> 16) << 8);
    // For a literal, these values pass the checks of a copy.
    const distance = select<usize>(offset, MAX_SHORT, kind);
    const decoded = select<usize>(to - output, MAX_SHORT, kind);
    if (length <= MAX_SHORT && distance >= length && distance <= decoded) {
      const source = select<usize>(to - offset, from + 1, kind);
      const second = v128.load(source, 16);
      v128.store(to, v128.load(source));
      v128.store(to, second, 16);
      from += select<usize>(kind + 1, (tag >> 2) + 2, kind);
      lastOffset = select<usize>(offset, lastOffset, kind);
      to += length;
      if (to > outputEnd) return false;
      continue;
    }
    from++;
    length = (tag >> 2) + 1;
    if (kind === 0) {
      if (length > 60) {
        const width = length - 60;
        length = littleEndian(from, width) + 1;
        from += width;
      }
      // The longest length wraps to 0.
      if (from > inputEnd || length - 1 >= min(inputEnd - from, outputEnd - to)) return false;
      copyForward(to, from, length);
      from += length;
      to += length;
      continue;
    }
    if (kind === 3) offset = load<u32>(from);
    from += kind === 3 ? 4 : kind;
    if (kind === 1) length = entry & 255;
    if (kind === 1 && offset === 0) {
      // A repeat reuses the previous offset. A long one has its length in 1, 2 or 3 more bytes.
      offset = lastOffset;
      if (length > 8) {
        const width = length - 8;
        length = littleEndian(from, width) + (width === 1 ? 8 : width === 2 ? 260 : 65540);
        from += width;
      }
    }
    if (offset === 0 || offset > to - output || length > outputEnd - to) return false;
    copyOverlapping(to, offset, length);
    lastOffset = offset;
    to += length;
  }
  // An element that reached past the input's end has read other bytes, and fails here.
  return from === inputEnd && to === outputEnd;
}

function littleEndian(at: usize, width: usize): usize {
  return load<u32>(at) & (u32.MAX_VALUE >> (32 - 8 * u32(width)));
}

/** The source must be at least 16 bytes before `to`, or not overlap. */
function copyForward(to: usize, from: usize, length: usize): void {
  for (let i: usize = 0; i < length; i += 16) v128.store(to + i, v128.load(from + i));
}

/** Copies from `offset` bytes back. A source that overlaps the destination repeats. */
function copyOverlapping(start: usize, offset: usize, length: usize): void {
  const source = start - offset;
  const end = start + length;
  let to = start;
  // Each step doubles the pattern, until it fills a vector.
  while (to - source < 16 && to < end) {
    v128.store(to, v128.load(source));
    to += to - source;
  }
  if (to < end) copyForward(to, source, end - to);
}
