/**
 * The lexer's position in the configuration text, and the characters of the current token.
 *
 * Lines and columns are counted as in nats-server, so that error messages match. Reading or even
 * peeking at a newline moves the line start. A token's column is measured from the line start that
 * was current when the previous token ended.
 */
import {
  END,
  textOfBytes,
  hasBrokenBytes,
  isPlainBlank,
  isUnicodeBlank,
  utf8Length,
} from "./characters.ts";

export type TokenKind =
  | "error"
  | "end"
  | "key"
  | "string"
  | "boolean"
  | "integer"
  | "float"
  | "numberWithComma"
  | "timestamp"
  | "variable"
  | "include"
  | "arrayStart"
  | "arrayEnd"
  | "mapStart"
  | "mapEnd";

export interface Token {
  readonly kind: TokenKind;
  readonly text: string;
  readonly line: number;
  readonly column: number;
  /** The offset after its text, and before a closing quote. An error has none. */
  readonly end?: number;
  /** The string with its leading and trailing Unicode spaces. Absent if there are none. */
  readonly padded?: string;
}

/** Unicode spaces, and then a comment or anything else that ends an unquoted value. */
const TRAILING_BLANKS = /[\p{Zs}\uFEFF]{1,256}(?:[ \t\r\n;,}\]#]|\/\/|$)/uy;

/** An unquoted value as nats-server reads it: only ASCII characters end it. */
const BARE_WORD = /[^ \t\r\n;,}\]]*/y;

export class Cursor {
  /** Tokens not yet taken. */
  readonly tokens: Token[] = [];
  /** Whether the current value may be a fraction with a unit, such as `1.5GB`. */
  readonly allowsFraction: () => boolean;
  readonly #text: string;
  readonly #ascii: boolean;
  /** Finished pieces of a string with escapes: text, or single bytes. */
  #parts: (string | number)[] = [];
  #at = 0;
  #start = 0;
  /** Where the Unicode spaces before the current value begin. */
  #padding: number | null = null;
  #width = 0;
  #line = 1;
  #lineStart = 0;
  #tokenLineStart = 0;

  constructor(text: string, allowsFraction: () => boolean) {
    this.allowsFraction = allowsFraction;
    this.#text = text;
    // oxlint-disable-next-line no-control-regex
    this.#ascii = !/[^\u0000-\u007f]/.test(text);
  }

  next(): number {
    if (this.#at >= this.#text.length) {
      this.#width = 0;
      return END;
    }
    const c = this.#text.codePointAt(this.#at) ?? END;
    if (c === 0x0a) {
      this.#line += 1;
      this.#lineStart = this.#at;
    }
    this.#width = c > 0xffff ? 2 : 1;
    this.#at += this.#width;
    return c;
  }

  /** Unreads the last character. */
  backup(): void {
    this.#at -= this.#width;
    if (this.#text.codePointAt(this.#at) === 0x0a) this.#line -= 1;
  }

  peek(): number {
    const c = this.next();
    this.backup();
    return c;
  }

  /** The character before the one just read. */
  before(): number {
    return this.#text.codePointAt(this.#at - 2) ?? END;
  }

  /**
   * Whether `c`, which was just read, is a space that ends an unquoted value. A Unicode space in
   * the middle of a word belongs to it, as in nats-server.
   */
  endsAtBlank(c: number): boolean {
    if (!isUnicodeBlank(c)) return isPlainBlank(c);
    TRAILING_BLANKS.lastIndex = this.#at - this.#width;
    return TRAILING_BLANKS.test(this.#text);
  }

  /** Reads on to the end of a sticky pattern, if it matches at the start of the current token. */
  take(pattern: RegExp): boolean {
    pattern.lastIndex = this.#start;
    if (!pattern.test(this.#text)) return false;
    this.#at = pattern.lastIndex;
    return true;
  }

  /** The end of the current line up to a little past the current position. */
  context(): string {
    const before = this.#text.slice(Math.max(0, this.#at - 200), this.#at);
    const after = /^[^\s,;}\]]*/.exec(this.#text.slice(this.#at, this.#at + 20))?.[0] ?? "";
    return before.slice(before.lastIndexOf("\n") + 1) + after;
  }

  consumed(): boolean {
    return this.#at > this.#start;
  }

  /** What was read since the last token. */
  pending(): string {
    return this.#text.slice(this.#start, this.#at);
  }

  /** How many characters were read since the last token. */
  length(): number {
    return this.#at - this.#start;
  }

  /** Drops the first pending character. */
  dropFirst(): void {
    this.#start += 1;
  }

  ignore(): void {
    this.#start = this.#at;
    this.#tokenLineStart = this.#lineStart;
  }

  /** Saves the pending text, except for the final backslash, as a part of the string. */
  keepPart(): void {
    this.#parts.push(this.#text.slice(this.#start, this.#at - 1));
    this.#start = this.#at;
  }

  /** Adds what an escape stands for: text, or a byte. */
  addPart(part: string | number): void {
    this.#parts.push(part);
    this.#start = this.#at;
  }

  hasParts(): boolean {
    return this.#parts.length > 0;
  }

  emit(kind: TokenKind): void {
    const text = joinParts([...this.#parts, this.pending()]);
    this.#parts = [];
    // Reject other encodings: a permission would otherwise apply to the wrong subjects.
    if (hasBrokenBytes(text)) return this.fail("Text is not UTF-8, save the file in that encoding");
    const column = this.#bytes(this.#tokenLineStart, this.#at) - this.#size(text);
    const token = { kind, text, line: this.#line, column, end: this.#at };
    const padded = kind === "string" ? this.#padded(text) : null;
    this.tokens.push(padded === null ? token : { ...token, padded });
    this.#padding = null;
    this.ignore();
  }

  /** Records that the Unicode space just read precedes a value. */
  markPadding(): void {
    this.#padding ??= this.#at - this.#width;
  }

  /** The current string as nats-server reads it, if that includes Unicode spaces beside it. */
  #padded(text: string): string | null {
    const from = this.#padding ?? this.#at;
    if (this.#ascii || !isUnicodeBlank(this.#text.codePointAt(from) ?? END)) return null;
    BARE_WORD.lastIndex = from;
    const word = BARE_WORD.exec(this.#text)?.[0] ?? "";
    if (this.#padding === null) return text + word;
    // If a plain space divides the word, nats-server reports a syntax error.
    return from + word.length >= this.#at ? word : null;
  }

  fail(text: string): void {
    const column = this.#bytes(this.#lineStart, this.#at);
    this.tokens.push({ kind: "error", text, line: this.#line, column });
  }

  #bytes(from: number, to: number): number {
    if (this.#ascii || to < from) return to - from;
    return utf8Length(this.#text.slice(from, to));
  }

  #size(text: string): number {
    return this.#ascii ? text.length : utf8Length(text);
  }
}

/** Joins text and runs of bytes; bytes are UTF-8. */
function joinParts(parts: readonly (string | number)[]): string {
  let text = "";
  let bytes: number[] = [];
  for (const part of parts) {
    if (typeof part === "number") {
      bytes.push(part);
    } else if (part !== "") {
      text += textOfBytes(Uint8Array.from(bytes)) + part;
      bytes = [];
    }
  }
  return text + textOfBytes(Uint8Array.from(bytes));
}
