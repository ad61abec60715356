/**
 * What plain data takes in memory. It weighs what is kept, not what was sent: a member that is added to a user or a snapshot
 * counts without anybody thinking of it.
 */

/** On V8 with 64-bit pointers: the place that holds a value, and the head of a text, a list or an object. */
const SLOT = 8;
const HEAD = 24;
const WIDE = /[\u0100-\uffff]/;

/**
 * For values of our own types, whose depth no peer chooses. A text that stands in two places counts twice.
 *
 * One wide character makes all of a text take two bytes, and so do all texts made of it, with or without that character. Only
 * what `isAsRead`, from JSON or a socket, is known to take one where it can.
 */
export function heapBytes(value: unknown, isAsRead = false): number {
  if (value === "") return SLOT;
  if (typeof value === "string")
    return SLOT + HEAD + value.length * (isAsRead && !WIDE.test(value) ? 1 : 2);
  if (typeof value !== "object" || value === null) return SLOT;
  let bytes = SLOT + HEAD;
  for (const part of Object.values(value)) bytes += heapBytes(part, isAsRead);
  return bytes;
}
