/**
 * Estimates the heap size of plain data. It walks the retained objects, so a field that is added
 * later is counted automatically.
 */

/** The sizes of a pointer and of a string, array or object header in 64-bit V8. */
const SLOT = 8;
const HEAD = 24;
const WIDE = /[\u0100-\uffff]/;

/**
 * Only for our own types, whose depth a peer cannot choose. A shared string counts once per use.
 *
 * Strings count two bytes per character, because V8 keeps any string derived from a two-byte string
 * in that form. With `isAsRead` (fresh from JSON or a socket), Latin-1 strings count one.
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
