/**
 * The keyed hash of a subject (HOT PATH). Subjects are untrusted, so each byte is replaced by a
 * secret word, and attackers cannot predict collisions. `match-cache.ts` also limits probing.
 */

const PRIME = 16777619;
const FNV_OFFSET = 0x811c9dc5;

/** A secret word for each value of a byte. */
export type HashKey = Int32Array;

/** `random`: `HASH_KEY_BYTES` unpredictable bytes. */
export function hashKey(random: Uint8Array): HashKey {
  const key = new Int32Array(256);
  const view = new DataView(random.buffer, random.byteOffset, random.byteLength);
  for (let i = 0; i < key.length; i++) key[i] = view.getInt32(4 * i, true);
  return key;
}

export const HASH_KEY_BYTES = 1024;

/** Hashes `bytes[start, end)`. The parser computes the same hash while it scans. */
export function hashBytes(key: HashKey, bytes: Uint8Array, start: number, end: number): number {
  let hash = key[0] as number;
  for (let i = start; i < end; i++) hash = hashStep(key, hash, bytes[i] as number);
  return hash;
}

/** Adds one byte to a hash. */
export function hashStep(key: HashKey, hash: number, byte: number): number {
  return Math.imul(hash ^ (key[byte] as number), PRIME);
}

/** Unkeyed FNV-1a, to match `partition()` on other servers. Do not use it for hash tables. */
export function fnv1a(bytes: Uint8Array): number {
  let hash = FNV_OFFSET;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, PRIME);
  return hash >>> 0;
}
