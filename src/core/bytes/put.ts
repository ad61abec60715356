/** HOT PATH. Writes into a buffer that has enough room. Each function returns the next free index. */

const [LF, CR] = [10, 13];
/** Up to here a loop over bytes beats `set`. */
const MAX_LOOP_COPY = 48;
/** Up to here copying by words beats `set(subarray())`, which allocates a view. */
const MAX_WORD_COPY = 192;

/** Bytes with a view of the same memory, such as a `Slab` or the incoming frame. */
export interface Source {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

/** Copies `source[start, end)` to `target` at `at`, by words. The ranges must not overlap. */
export function copyBytes(
  target: Source,
  at: number,
  source: Source,
  start: number,
  end: number,
): number {
  if (end - start > MAX_WORD_COPY) {
    target.bytes.set(source.bytes.subarray(start, end), at);
    return at + end - start;
  }
  if (end - start < 8) return putBytes(target.bytes, at, source.bytes, start, end);
  const to = target.view;
  const from = source.view;
  const shift = at - start;
  const last = end - 8;
  for (let i = start; i < last; i += 8) {
    to.setInt32(i + shift, from.getInt32(i, true), true);
    to.setInt32(i + shift + 4, from.getInt32(i + 4, true), true);
  }
  // The last step overlaps the one before. Loops for the remainder would be mispredicted.
  to.setInt32(last + shift, from.getInt32(last, true), true);
  to.setInt32(last + shift + 4, from.getInt32(last + 4, true), true);
  return end + shift;
}

/** Like `copyBytes`, for arrays that have no view. */
export function putBytes(
  to: Uint8Array,
  at: number,
  from: Uint8Array,
  start = 0,
  end = from.length,
): number {
  const length = end - start;
  if (length > MAX_LOOP_COPY) to.set(length === from.length ? from : from.subarray(start, end), at);
  else for (let i = start, j = at; i < end; i++, j++) to[j] = from[i] as number;
  return at + length;
}

/**
 * Writes one byte per character. V8 has many kinds of string, and all reach this function, so a
 * property lookup on `text` inside the loop would be megamorphic.
 */
export function putText(bytes: Uint8Array, at: number, text: string): number {
  const { length } = text;
  for (let i = 0; i < length; i++) bytes[at + i] = String.prototype.charCodeAt.call(text, i);
  return at + length;
}

/** Writes an integer from 0 to 2^31 - 1 in decimal, padded with zeros to `width`. */
export function putNumber(bytes: Uint8Array, at: number, value: number, width = 1): number {
  let digits = 1;
  for (let power = 10; value >= power; power *= 10) digits++;
  const end = at + Math.max(digits, width);
  for (let i = end - 1, rest = value | 0; i >= at; i--) {
    const next = (rest / 10) | 0;
    bytes[i] = 48 + rest - next * 10;
    rest = next;
  }
  return end;
}

export function putLineEnd(bytes: Uint8Array, at: number): number {
  bytes[at] = CR;
  bytes[at + 1] = LF;
  return at + 2;
}
