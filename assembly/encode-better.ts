/** `s2_better`: a candidate that shares 7 bytes if there is one, and otherwise one that shares 4. */
import {
  matchBefore,
  matchLength,
  putCopy,
  putLiteral,
  slotOf,
  tableBits,
  TAIL_BYTES,
} from "./elements";
import { HASH_TABLES } from "./layout";

const MAX_SHORT_BITS: u32 = 13;
const MAX_LONG_BITS: u32 = 15;
const SHORT_TABLE = HASH_TABLES;
const LONG_TABLE = SHORT_TABLE + (4 << MAX_SHORT_BITS);

export function encodeBetter(start: usize, end: usize, output: usize): usize {
  const bits = tableBits(end - start, MAX_LONG_BITS);
  const mask: usize = (4 << bits) - 1;
  memory.fill(SHORT_TABLE, 0, 4 << min(bits, MAX_SHORT_BITS));
  memory.fill(LONG_TABLE, 0, 4 << bits);
  const stop = end - TAIL_BYTES - 1;
  let out = output;
  let literals = start;
  let lastOffset: usize = 0;
  let at = start + 1;
  while (at < stop) {
    const word = load<u64>(at);
    let source = start + load<u32>(slotOf(word, 7, MAX_LONG_BITS) & mask, LONG_TABLE);
    const short = start + load<u32>(slotOf(word, 4, MAX_SHORT_BITS) & mask, SHORT_TABLE);
    insert(at, start, mask);
    if (load<u32>(source) !== u32(word)) {
      // A far copy takes five bytes, so a short match would save nothing.
      if (load<u32>(short) !== u32(word) || at - short > 0xffff) {
        at += 1 + ((at - literals) >> 7);
        continue;
      }
      const next = start + load<u32>(slotOf(word >> 8, 7, MAX_LONG_BITS) & mask, LONG_TABLE);
      const isNextLong = load<u32>(next) === u32(word >> 8);
      source = select<usize>(next, short, isNextLong);
      at += usize(isNextLong);
    }
    const before = matchBefore(at, source, min(at - literals, source - start));
    const length = matchLength(at, source, end);
    out = putLiteral(out, literals, at - before - literals);
    out = putCopy(out, at - source, before + length, lastOffset);
    lastOffset = at - source;
    literals = at + length;
    if (literals >= stop) break;
    insert(at + 1, start, mask);
    insert(literals - 2, start, mask);
    insert(literals - 1, start, mask);
    at = literals;
  }
  return putLiteral(out, literals, end - literals);
}

function insert(at: usize, start: usize, mask: usize): void {
  const word = load<u64>(at);
  store<u32>(slotOf(word, 7, MAX_LONG_BITS) & mask, at - start, LONG_TABLE);
  store<u32>(slotOf(word, 4, MAX_SHORT_BITS) & mask, at - start, SHORT_TABLE);
}
