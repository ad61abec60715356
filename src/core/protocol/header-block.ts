/** Reads and edits header blocks (latin1 strings), as leniently as nats-server does. */
import type { Latin1 } from "../bytes/ascii.ts";

const [LF, CR] = [10, 13];

export const VERSION_LINE = "NATS/1.0\r\n";

/**
 * Returns the headers in order, or null if the version line is missing. A name runs to the next
 * colon. Empty names and values and an unterminated last line are skipped. Parsing stops after
 * `limit + 1` entries, so that the caller can detect an excess.
 */
export function headerEntries(
  block: Latin1,
  limit: number,
): readonly (readonly [Latin1, Latin1])[] | null {
  if (!block.startsWith(VERSION_LINE)) return null;
  const entries: (readonly [Latin1, Latin1])[] = [];
  for (let at = VERSION_LINE.length; at < block.length && entries.length <= limit;) {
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
 * A pattern that finds each line of the named header and captures its value. It matches whatever
 * any client library would read as that header: any letter case, blanks around the name, and a lone
 * CR or LF as the line end.
 */
export function linesOf(name: string): RegExp {
  return new RegExp(`(?<=^|[\\r\\n])[ \\t]*${name}[ \\t]*:([^\\r\\n]*)(?:\\r\\n|\\r|\\n|$)`, "gi");
}

/** Removes the matches of `lines` and appends the whole lines in `added`. `block` may be "". */
export function replaceLines(block: Latin1, lines: RegExp, added: string): Uint8Array {
  const kept = block.replace(lines, "");
  const bytes = new Uint8Array(kept.length + VERSION_LINE.length + added.length + 2);
  let length = copyLines(kept, bytes);
  const rest = `${length === 0 ? VERSION_LINE : "\r\n"}${added}\r\n`;
  for (let at = 0; at < rest.length; at++) bytes[length++] = rest.charCodeAt(at);
  return bytes.subarray(0, length);
}

/**
 * Copies header lines without empty lines or the final line end, and returns the length. Clients
 * stop at an empty line, so it would hide the headers that are appended.
 */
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
