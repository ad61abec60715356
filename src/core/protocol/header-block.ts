/** Header blocks as latin1 strings: reading them as leniently as nats-server does, and setting one header. */
import type { Latin1 } from "../bytes/ascii.ts";

const [LF, CR] = [10, 13];

export const VERSION_LINE = "NATS/1.0\r\n";

/**
 * Names and values in their order, empty ones left out; null if this is no header block. A name is all there is
 * up to the next colon, and what follows a line without its end is not read. Nor is what follows the first one beyond `most`.
 */
export function headerEntries(
  block: Latin1,
  most: number,
): readonly (readonly [Latin1, Latin1])[] | null {
  if (!block.startsWith(VERSION_LINE)) return null;
  const entries: (readonly [Latin1, Latin1])[] = [];
  for (let at = VERSION_LINE.length; at < block.length && entries.length <= most;) {
    const colon = block.indexOf(":", at);
    if (colon < 0) break;
    let start = colon + 1;
    while (isBlank(block.charCodeAt(start))) start++;
    const lineEnd = block.indexOf("\r\n", start);
    if (lineEnd < 0) break;
    let end = lineEnd;
    while (end > start && isBlank(block.charCodeAt(end - 1))) end--;
    if (colon > at && end > start) entries.push([cut(block, at, colon), cut(block, start, end)]);
    at = lineEnd + 2;
  }
  return entries;
}

/**
 * Finds each line of a header, with its value. Libraries differ in whether case matters and in what ends a line (some take
 * a lone CR or LF), and some cut blanks off names: what any of them would take for the header is one.
 */
export function linesOf(name: string): RegExp {
  return new RegExp(`(?<=^|[\\r\\n])[ \\t]*${name}[ \\t]*:([^\\r\\n]*)(?:\\r\\n|\\r|\\n|$)`, "gi");
}

/** The block with `added`, whole lines, in place of what `lines` finds; "" for a message that has no block. */
export function replaceLines(block: Latin1, lines: RegExp, added: string): Uint8Array {
  const kept = block.replace(lines, "");
  const bytes = new Uint8Array(kept.length + VERSION_LINE.length + added.length + 2);
  let length = copyLines(kept, bytes);
  const rest = `${length === 0 ? VERSION_LINE : "\r\n"}${added}\r\n`;
  for (let at = 0; at < rest.length; at++) bytes[length++] = rest.charCodeAt(at);
  return bytes.subarray(0, length);
}

/** Leaves out the last line end and empty lines, as any library sees them: they would hide what is added. Returns the length. */
function copyLines(text: string, bytes: Uint8Array): number {
  let length = 0;
  let ends = 0;
  for (let at = 0; at < text.length; at++) {
    const byte = text.charCodeAt(at);
    if (byte === CR || byte === LF) {
      ends++;
      continue;
    }
    if (ends > 1) bytes[length++] = CR;
    if (ends > 0) bytes[length++] = ends > 1 ? LF : text.charCodeAt(at - 1);
    bytes[length++] = byte;
    ends = 0;
  }
  return length;
}

export function withHeader(block: Latin1, name: string, value: string): Uint8Array {
  return replaceLines(block, linesOf(name), `${name}: ${value}\r\n`);
}

function cut(block: Latin1, start: number, end: number): Latin1 {
  return block.slice(start, end) as Latin1;
}

function isBlank(code: number): boolean {
  return code === 32 || code === 9;
}
