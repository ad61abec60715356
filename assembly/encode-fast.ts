/** `s2_fast`: one candidate that shares 6 bytes, and growing steps through data without matches. */
import {
  matchBefore,
  matchLength,
  putCopy,
  putLiteral,
  SHORT_MATCH_BYTES,
  shortMatchLength,
  slotOf,
  TAIL_BYTES,
} from "./elements";
import { HASH_TABLES } from "./layout";

const BITS: u32 = 14;

export function encodeFast(start: usize, end: usize, output: usize): usize {
  memory.fill(HASH_TABLES, 0, 4 << BITS);
  // A short match then ends inside the block.
  const stop = end - TAIL_BYTES - SHORT_MATCH_BYTES;
  let out = output;
  let literals = start;
  let lastOffset: usize = 0;
  let at = start + 1;
  while (at < stop) {
    // One load serves three positions, and their lookups overlap in the CPU.
    const word = load<u64>(at);
    let source = exchange(at, word, start);
    const second = exchange(at + 1, word >> 8, start);
    const third = exchange(at + 2, word >> 16, start);
    if (load<u32>(source) !== u32(word)) {
      if (load<u32>(second) === u32(word >> 8)) {
        source = second;
        at += 1;
      } else if (load<u32>(third) === u32(word >> 16)) {
        source = third;
        at += 2;
      } else {
        at += 4 + ((at - literals) >> 6);
        continue;
      }
    }
    const before = matchBefore(at, source, min(at - literals, source - start));
    let length = shortMatchLength(at, source);
    if (length === SHORT_MATCH_BYTES) length = matchLength(at, source, end);
    out = putLiteral(out, literals, at - before - literals);
    out = putCopy(out, at - source, before + length, lastOffset);
    lastOffset = at - source;
    literals = at += length;
  }
  return putLiteral(out, literals, end - literals);
}

/** Enters a position in the table, and returns the one that it replaces. */
function exchange(at: usize, word: u64, start: usize): usize {
  const slot = slotOf(word, 6, BITS);
  const earlier = load<u32>(slot, HASH_TABLES);
  store<u32>(slot, at - start, HASH_TABLES);
  return start + earlier;
}
