/**
 * What plain data takes in memory. It weighs what is kept, not what was sent: a member that is added to a user or a snapshot
 * counts without anybody thinking of it.
 */

/** On V8 with 64-bit pointers: the place that holds a value, and the head of a text, a list or an object. */
const SLOT = 8;
const HEAD = 24;
/** One such character makes all of a text take two bytes. */
const WIDE = /[\u0100-\uffff]/;

/** For values of our own types, whose depth no peer chooses. A text that stands in two places counts twice. */
export function heapBytes(value: unknown): number {
  if (typeof value === "string")
    return value === "" ? SLOT : SLOT + HEAD + value.length * (WIDE.test(value) ? 2 : 1);
  if (typeof value !== "object" || value === null) return SLOT;
  let bytes = SLOT + HEAD;
  for (const part of Object.values(value)) bytes += heapBytes(part);
  return bytes;
}
