/**
 * `s2_best`: takes the candidate that saves the most bytes, and gives it up if a match at the next
 * position saves more. The candidates are the previous offset and a chain of earlier positions
 * with the same hash of 4 bytes.
 */
import {
  copyBytes,
  matchBefore,
  matchLength,
  putCopy,
  putLiteral,
  slotOf,
  tableBits,
  TAIL_BYTES,
} from "./elements";
import { HASH_TABLES } from "./layout";

const WINDOW: usize = 1 << 17;
const HEADS = HASH_TABLES;
/** For each position in the window, the previous one with the same hash. */
const CHAINS = HEADS + (4 << 16);
/** A match that saves this much is taken without looking further. */
const GOOD_SAVING: i32 = 128;

let start: usize = 0;
let end: usize = 0;
let headBits: u32 = 0;
/** The next position to insert. */
let inserted: usize = 0;
/** The source of the match that `search` rated. */
let found: usize = 0;

/** `depth` is the most candidates that are taken from a chain. */
export function encodeBest(input: usize, inputEnd: usize, output: usize, depth: u32): usize {
  start = inserted = input;
  end = inputEnd;
  headBits = tableBits(end - start, 16);
  memory.fill(HEADS, 0, 4 << headBits);
  const stop = end - TAIL_BYTES;
  let out = output;
  let literals = start;
  let lastOffset: usize = 0;
  let at = start + 1;
  while (at < stop) {
    let saving = search(at, literals, lastOffset, depth);
    if (saving <= 0) {
      at += 1 + ((at - literals) >> 8);
      continue;
    }
    let source = found;
    while (saving < GOOD_SAVING && at + 1 < stop) {
      const next = search(at + 1, literals, lastOffset, depth);
      if (next <= saving) break;
      saving = next;
      source = found;
      at++;
    }
    const before = matchBefore(at, source, min(at - literals, source - start));
    const length = matchLength(at, source, end);
    out = putLiteral(out, literals, at - before - literals);
    out = putCopy(out, at - source, before + length, lastOffset);
    lastOffset = at - source;
    literals = at += length;
  }
  return putLiteral(out, literals, end - literals);
}

/** Returns how many bytes the best match at `at` saves, and sets `found`. */
function search(at: usize, literals: usize, lastOffset: usize, depth: u32): i32 {
  insertUpTo(at);
  let bestSource = at - lastOffset;
  let best = lastOffset === 0 ? 0 : savingOf(at, bestSource, literals, lastOffset);
  let source = start + load<u32>(slotOf(load<u64>(at), 4, headBits), HEADS);
  for (let left = depth; left > 0; left--) {
    const saving = savingOf(at, source, literals, lastOffset);
    bestSource = select<usize>(source, bestSource, saving > best);
    best = max(best, saving);
    // Beyond the window, a later position has reused the chain's entry.
    if (source === start || best >= GOOD_SAVING || at - source >= WINDOW) break;
    source = start + load<u32>(chainEntry(source), CHAINS);
  }
  found = bestSource;
  return best;
}

function savingOf(at: usize, source: usize, literals: usize, lastOffset: usize): i32 {
  if (load<u32>(source) !== load<u32>(at)) return 0;
  const before = matchBefore(at, source, min(at - literals, source - start));
  const length = before + matchLength(at, source, end);
  // A match that follows the previous one directly also saves a literal's tag.
  return i32(length - copyBytes(at - source, length, lastOffset)) - i32(at - before !== literals);
}

function insertUpTo(limit: usize): void {
  // The middle of a very long match is left out.
  for (let at = inserted; at < limit; at += limit - at > 256 ? 16 : 1) {
    const head = slotOf(load<u64>(at), 4, headBits);
    store<u32>(chainEntry(at), load<u32>(head, HEADS), CHAINS);
    store<u32>(head, at - start, HEADS);
  }
  inserted = limit;
}

function chainEntry(at: usize): usize {
  return ((at - start) & (WINDOW - 1)) << 2;
}
