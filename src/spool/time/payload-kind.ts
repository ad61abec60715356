/**
 * HOT PATH. Tells JSON, text and binary payloads apart without creating a string. It accepts the JSON
 * that `JSON.parse` does, in valid UTF-8. A `skip` function returns the position after what it has
 * read, or `INVALID`.
 */
import { latin1 } from "../../core/index.ts";
import { isTimeString } from "./rfc-3339.ts";

/**
 * `timed` is a JSON object whose member `key` is a time of RFC 3339, and `occupied` one with another
 * value there. `value` is JSON that is no object.
 */
export type PayloadKind = "object" | "timed" | "occupied" | "value" | "text" | "binary";

const INVALID = -1;
const TAB = 9;
const LF = 10;
const CR = 13;
const BLANK = 32;
const QUOTE = 34;
const PLUS = 43;
const COMMA = 44;
const MINUS = 45;
const DOT = 46;
const ZERO = 48;
const COLON = 58;
const OPEN_ARRAY = 91;
const BACKSLASH = 92;
const LOWER_E = 101;
const LOWER_F = 102;
const LOWER_T = 116;
const LOWER_U = 117;
const OPEN_OBJECT = 123;
const CLOSE_OBJECT = 125;
/** Each closing bracket follows its opening one at this distance in ASCII. */
const TO_CLOSING = 2;
const LOWER_CASE_BIT = 32;
/** An escape is this much longer than its letter. */
const ESCAPE_GROWTH = 5;

const tableOf = (pattern: RegExp): Uint8Array =>
  Uint8Array.from({ length: 256 }, (_, byte) => Number(pattern.test(String.fromCharCode(byte))));
const IS_PLAIN = tableOf(/[ !#-[\]-\x7f]/);
const IS_ESCAPE = tableOf(/["\\/bfnrt]/);
const IS_HEX = tableOf(/[\da-f]/i);
/** The closing brackets that a scan expects. A deeper payload gets a stack of its own. */
const STACK = new Uint8Array(64);

export const isSpace = (byte: number): boolean =>
  byte <= BLANK && (byte === BLANK || byte === LF || byte === CR || byte === TAB);

export function skipSpace(bytes: Uint8Array, from: number, end: number): number {
  let at = from;
  while (at < end && isSpace(bytes[at] as number)) at++;
  return at;
}

/** CRLF must follow at `end`, as in every record. It ends each token, which saves the bounds checks. */
export function kindOf(bytes: Uint8Array, start: number, end: number, key: string): PayloadKind {
  return jsonKindOf(bytes, start, end, key) ?? (isText(bytes, start, end) ? "text" : "binary");
}

function jsonKindOf(
  bytes: Uint8Array,
  start: number,
  end: number,
  key: string,
): PayloadKind | null {
  let at = skipSpace(bytes, start, end);
  let kind: PayloadKind = bytes[at] === OPEN_OBJECT ? "object" : "value";
  let stack = STACK;
  let depth = 0;
  let closing = 0;
  for (;;) {
    if (closing === CLOSE_OBJECT) {
      const name = at;
      if (bytes[at] !== QUOTE || (at = skipString(bytes, at)) === INVALID) return null;
      const isKey = depth === 1 && isName(bytes, name, at, key);
      if (bytes[at] !== COLON && bytes[(at = skipSpace(bytes, at, end))] !== COLON) return null;
      if ((bytes[++at] as number) <= BLANK) at = skipSpace(bytes, at, end);
      if (isKey) kind = isTimeString(bytes, at) ? "timed" : "occupied";
    }
    const first = bytes[at] as number;
    if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
      if (depth === stack.length) (stack = new Uint8Array(end - start)).set(STACK);
      stack[depth++] = closing;
      closing = first + TO_CLOSING;
      at = skipSpace(bytes, at + 1, end);
      if (bytes[at] !== closing) continue;
    } else if ((at = skipScalar(bytes, at, first)) === INVALID) return null;
    for (; ; at++) {
      if ((bytes[at] as number) <= BLANK) at = skipSpace(bytes, at, end);
      if (depth === 0) return at === end ? kind : null;
      if (bytes[at] !== closing) break;
      closing = stack[--depth] as number;
    }
    if (bytes[at] !== COMMA) return null;
    if ((bytes[++at] as number) <= BLANK) at = skipSpace(bytes, at, end);
  }
}

const unescaped = (name: string): string =>
  name.replace(/\\u(\w{4})/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));

/** `key` is ASCII, and has no character that needs an escape. */
function isName(bytes: Uint8Array, start: number, end: number, key: string): boolean {
  const extra = end - start - key.length - 2;
  if (extra === 0) return skipWord(bytes, start + 1, key) !== INVALID;
  if (extra < 0 || extra > key.length * ESCAPE_GROWTH || extra % ESCAPE_GROWTH !== 0) return false;
  for (let at = start + 1; at <= start + key.length; at++)
    if (bytes[at] === BACKSLASH) return unescaped(latin1(bytes, start + 1, end - 1)) === key;
  return false;
}

function skipScalar(bytes: Uint8Array, at: number, first: number): number {
  if (first === QUOTE) return skipString(bytes, at);
  if (first < COLON) return skipNumber(bytes, first === MINUS ? at + 1 : at);
  return skipWord(bytes, at, first === LOWER_T ? "true" : first === LOWER_F ? "false" : "null");
}

function skipWord(bytes: Uint8Array, at: number, word: string): number {
  for (let i = 0; i < word.length; i++) if (bytes[at + i] !== word.charCodeAt(i)) return INVALID;
  return at + word.length;
}

function skipNumber(bytes: Uint8Array, from: number): number {
  let at = bytes[from] === ZERO ? from + 1 : skipDigits(bytes, from);
  if (at !== INVALID && bytes[at] === DOT) at = skipDigits(bytes, at + 1);
  if (at === INVALID || ((bytes[at] as number) | LOWER_CASE_BIT) !== LOWER_E) return at;
  return skipDigits(bytes, bytes[at + 1] === PLUS || bytes[at + 1] === MINUS ? at + 2 : at + 1);
}

function skipDigits(bytes: Uint8Array, from: number): number {
  let at = from;
  while (((bytes[at] as number) ^ ZERO) < 10) at++;
  return at === from ? INVALID : at;
}

function skipString(bytes: Uint8Array, quote: number): number {
  for (let at = quote + 1; at !== INVALID;) {
    let byte = bytes[at] as number;
    while (IS_PLAIN[byte] === 1) byte = bytes[++at] as number;
    if (byte === QUOTE) return at + 1;
    at = byte === BACKSLASH ? skipEscape(bytes, at + 1) : skipMultibyte(bytes, at);
  }
  return INVALID;
}

function skipEscape(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== LOWER_U) return IS_ESCAPE[bytes[at] as number] === 1 ? at + 1 : INVALID;
  for (let i = 1; i <= 4; i++) if (IS_HEX[bytes[at + i] as number] !== 1) return INVALID;
  return at + 5;
}

/** The range of the second byte rules out overlong forms, surrogates and values above U+10FFFF. */
function skipMultibyte(bytes: Uint8Array, at: number): number {
  const lead = bytes[at] as number;
  if (lead < 0xc2 || lead > 0xf4) return INVALID;
  const second = bytes[at + 1] as number;
  if (second < (lead === 0xe0 ? 0xa0 : lead === 0xf0 ? 0x90 : 0x80)) return INVALID;
  if (second > (lead === 0xed ? 0x9f : lead === 0xf4 ? 0x8f : 0xbf)) return INVALID;
  const length = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  for (let i = 2; i < length; i++) if ((bytes[at + i] as number) >> 6 !== 2) return INVALID;
  return at + length;
}

/** A small binary number or Protobuf message is often valid UTF-8, but has control characters. */
function isText(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end;) {
    const byte = bytes[at] as number;
    if ((byte >= BLANK && byte < 0x80) || isSpace(byte)) at++;
    else if ((at = skipMultibyte(bytes, at)) === INVALID) return false;
  }
  return end > start;
}
