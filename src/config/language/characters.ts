/**
 * Character classes for the configuration lexer. Code 0, including a NUL in the text, marks the end
 * of input. As in nats-server, digits and spaces include those of Unicode.
 */

import { decodeUtf8, latin1 } from "../../core/index.ts";

export const END = 0;

export const isPlainBlank = (c: number): boolean => c === 0x20 || c === 0x09;

/**
 * A space outside ASCII, such as the no-break space in text copied from a web page, or the byte
 * order mark of a file that was appended to another.
 */
export const isUnicodeBlank = (c: number): boolean =>
  c > 0x7f && /^[\p{Zs}\uFEFF]$/u.test(String.fromCodePoint(c));

export const isBlank = (c: number): boolean => isPlainBlank(c) || isUnicodeBlank(c);

export const isNewline = (c: number): boolean => c === 0x0a || c === 0x0d;

export const isKeySeparator = (c: number): boolean => c === 0x3d || c === 0x3a;

export function isSpace(c: number): boolean {
  if (c === 0x20 || (c >= 0x09 && c <= 0x0d)) return true;
  return c > 0x7f && /^[\p{Z}\u0085\uFEFF]$/u.test(String.fromCodePoint(c));
}

export function isDigit(c: number): boolean {
  if (c >= 0x30 && c <= 0x39) return true;
  return c > 0x7f && /^\p{Nd}$/u.test(String.fromCodePoint(c));
}

/** The letters that scale an integer: k m g t p e. */
export const isScale = (c: number): boolean => c !== END && "kKmMgGtTpPeE".includes(glyph(c));

export const glyph = (c: number): string => String.fromCodePoint(c);

/** Formats a character for an error message. */
export const shown = (c: number): string => (c === 0x0a ? "\\n" : glyph(c));

/** How many bytes the text takes in UTF-8. */
export function utf8Length(text: string): number {
  let bytes = 0;
  for (const character of text) {
    const code = character.codePointAt(0) ?? 0;
    bytes += code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
  }
  return bytes;
}

/** Replaces a byte that is not valid UTF-8. It is a lone surrogate, which valid text never has. */
const BROKEN = "\uDC00";

/** Decodes UTF-8, marking invalid bytes so that `hasBrokenBytes` can detect them. */
export function textOfBytes(bytes: Uint8Array): string {
  return decodeUtf8(latin1(bytes, 0, bytes.length), BROKEN);
}

/** The flag `u` keeps it from matching the second half of a character such as U+1F400. */
export const hasBrokenBytes = (text: string): boolean => /\uDC00/u.test(text);
