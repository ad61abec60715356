/**
 * Reads and edits header blocks as Latin-1 text. A name is matched in one of two ways:
 * - Exactly, as nats-server reads the headers that it acts on. The first of two equal names counts.
 * - Leniently (`setLenient`, `withoutRequestInfo`), to remove a header that a sender must not set.
 */
import { type Latin1, latin1 } from "../bytes/ascii.ts";

const [TAB, LF, CR, BLANK] = [9, 10, 13, 32];

export const VERSION_LINE = "NATS/1.0\r\n";
/** The sender's identity, which only a service import may set. */
export const REQUEST_INFO = "Nats-Request-Info";
export const REQUEST_INFO_LINES = lenientLines(REQUEST_INFO);
const LOWER_REQUEST_INFO = REQUEST_INFO.toLowerCase();

/** The value of the header with exactly this name. */
export function getHeader(block: string, name: string): Latin1 | undefined {
  const line = block.indexOf(`\r\n${name}:`);
  if (line < 0) return undefined;
  let start = line + name.length + 3;
  while (block[start] === " ") start++;
  const end = block.indexOf("\r\n", start);
  return block.slice(start, end < 0 ? undefined : end) as Latin1;
}

/** Adds a header at the end. An empty block gets its version line. */
export function appendHeader(block: string, name: string, value: string): Latin1 {
  return `${block.length > 2 ? block.slice(0, -2) : VERSION_LINE}${name}: ${value}\r\n\r\n` as Latin1;
}

/** Changes the value of a header in its place, or appends the header. */
export function setHeader(block: string, name: string, value: string): Latin1 {
  const line = block.indexOf(`\r\n${name}:`);
  const end = line < 0 ? -1 : block.indexOf("\r\n", line + 2);
  if (end < 0) return appendHeader(block, name, value);
  return `${block.slice(0, line)}\r\n${name}: ${value}${block.slice(end)}` as Latin1;
}

export function removeHeader(block: string, name: string): Latin1 {
  return removeHeadersWithPrefix(block, `${name}:`);
}

/** The result is empty if the last header was removed. */
export function removeHeadersWithPrefix(block: string, prefix: string): Latin1 {
  if (!block.includes(`\r\n${prefix}`)) return block as Latin1;
  const lines = block.split("\r\n").filter((line, i) => i === 0 || !line.startsWith(prefix));
  const kept = lines.join("\r\n");
  return (kept === `${VERSION_LINE}\r\n` ? "" : kept) as Latin1;
}

/** The block of a status message, such as `statusHeader("404 No Messages")`. */
export function statusHeader(status: string): Latin1 {
  return `NATS/1.0 ${status}\r\n\r\n` as Latin1;
}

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
function lenientLines(name: string): RegExp {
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

export function setLenient(block: Latin1, name: string, value: string): Uint8Array {
  return replaceLines(block, lenientLines(name), `${name}: ${value}\r\n`);
}

function cut(block: Latin1, start: number, end: number): Latin1 {
  return block.slice(start, end) as Latin1;
}

function isBlank(code: number): boolean {
  return code === BLANK || code === TAB;
}

/** HOT PATH. Whether a line starts with `Nats-Request-Info` in any spelling. Makes no string. */
export function hasRequestInfo(bytes: Uint8Array, from: number, end: number): boolean {
  const last = end - REQUEST_INFO.length;
  for (let at = from; at < last; at++) {
    if (bytes[at] !== LF && bytes[at] !== CR) continue;
    let start = at + 1;
    while (start < last && (bytes[start] === BLANK || bytes[start] === TAB)) start++;
    let i = 0;
    while (
      i < LOWER_REQUEST_INFO.length &&
      lowerCase(bytes[start + i]) === LOWER_REQUEST_INFO.charCodeAt(i)
    )
      i++;
    if (i === LOWER_REQUEST_INFO.length) return true;
  }
  return false;
}

const lowerCase = (c: number = 0): number => (c >= 65 && c <= 90 ? c + 32 : c);

/** Removes `Nats-Request-Info` in any spelling. The result is empty if nothing else remains. */
export function withoutRequestInfo(block: Latin1): Latin1 {
  const bytes = replaceLines(block, REQUEST_INFO_LINES, "");
  const kept = latin1(bytes, 0, bytes.length);
  return kept === `${VERSION_LINE}\r\n` ? "" : kept;
}
