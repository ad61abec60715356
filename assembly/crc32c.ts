/**
 * CRC-32C. WebAssembly has no CRC or carry-less multiply instruction, so long input is first
 * shortened with XOR alone. The CRC polynomial divides x^209 + x^144 + x^54 + x^39 + x^14 + 1, and
 * therefore also that polynomial in x^128. Removing a 16-byte vector and adding it to the vectors
 * 65, 155, 170, 195 and 209 places later thus leaves the CRC unchanged. Only the last 209 vectors
 * then need tables.
 */
import { CRC_TABLES } from "./layout";

const SPAN: usize = 209 * 16;

for (let byte: u32 = 0; byte < 256; byte++) {
  let crc = byte;
  // Table k holds the CRC of a byte that is followed by k zero bytes.
  for (let k: u32 = 0; k < 8; k++) {
    for (let bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
    store<u32>(CRC_TABLES + k * 1024 + byte * 4, crc);
  }
}

/** The CRC of `[start, end)`, which it overwrites. `seed` is the CRC of the bytes before. */
export function crc32c(start: usize, end: usize, seed: u32): u32 {
  if (end - start < 2 * SPAN) return ~withTables(start, end, ~seed);
  // A CRC's state is equivalent to adding it to the next four bytes.
  store<u32>(start, load<u32>(start) ^ ~seed);
  const kept = start + ((end - start) & ~15) - SPAN;
  foldEdge(start, start, kept);
  for (let from = start; from < kept - SPAN; from += 16) {
    let sum = v128.xor(v128.load(from), v128.load(from, 14 * 16));
    sum = v128.xor(sum, v128.xor(v128.load(from, 39 * 16), v128.load(from, 54 * 16)));
    sum = v128.xor(sum, v128.xor(v128.load(from, 144 * 16), v128.load(from, 209 * 16)));
    v128.store(from, sum, 209 * 16);
  }
  foldEdge(kept, start, kept);
  return ~withTables(kept, end, 0);
}

/** Folds into the first or the last 209 vectors, which lack some of their five sources. */
function foldEdge(first: usize, start: usize, kept: usize): void {
  for (let at = first; at < first + SPAN; at += 16) {
    let sum = v128.xor(v128.load(at), removed(at - 65 * 16, start, kept));
    sum = v128.xor(sum, removed(at - 155 * 16, start, kept));
    sum = v128.xor(sum, removed(at - 170 * 16, start, kept));
    sum = v128.xor(sum, removed(at - 195 * 16, start, kept));
    v128.store(at, v128.xor(sum, removed(at - 209 * 16, start, kept)));
  }
}

function removed(at: usize, start: usize, kept: usize): v128 {
  return at - start < kept - start ? v128.load(at) : i32x4.splat(0);
}

function withTables(start: usize, end: usize, state: u32): u32 {
  let at = start;
  let crc = state;
  for (; at + 8 <= end; at += 8) {
    const low = load<u32>(at) ^ crc;
    const high = load<u32>(at, 4);
    crc = entry(3, high) ^ entry(2, high >> 8) ^ entry(1, high >> 16) ^ entry(0, high >> 24);
    crc ^= entry(7, low) ^ entry(6, low >> 8) ^ (entry(5, low >> 16) ^ entry(4, low >> 24));
  }
  for (; at < end; at++) crc = entry(0, crc ^ load<u8>(at)) ^ (crc >> 8);
  return crc;
}

function entry(table: u32, byte: u32): u32 {
  return load<u32>(table * 1024 + ((byte & 255) << 2), CRC_TABLES);
}
