/**
 * A cursor over JSON text that yields values in source order, including repeated members. The text
 * must already have passed `JSON.parse`; the cursor does not check syntax.
 */

/** A type mismatch or excessive nesting. `readStruct` turns it into an error text. */
export class JsonFault extends Error {}

/** Decoding is recursive, so nesting is limited. Real claims and options are far shallower. */
const MAX_DEPTH = 1000;
export const TOO_DEEP = "JSON is nested too deeply";

/** Longer strings are copied, because a V8 slice would keep the whole JSON text in memory. */
const MAX_SLICE = 12;

const QUOTE = 34;
const COMMA = 44;
const BACKSLASH = 92;
const OBJECT = 123;
const OBJECT_END = 125;
const LIST = 91;
const LIST_END = 93;

export type JsonKind = "null" | "bool" | "number" | "string" | "array" | "object";

export class JsonCursor {
  /** Whether structs keep undeclared members. */
  readonly rest: boolean;
  /** Called for each undeclared member of a struct. A strict reader throws a `JsonFault`. */
  unknownMember: ((name: string) => void) | null = null;
  readonly #text: string;
  readonly #levels: number;
  /** The member path of the current value, and its innermost struct, for error messages. */
  readonly #path: string[] = [];
  #struct = "";
  #at = 0;
  #depth = 0;

  constructor(text: string, rest: boolean, levels = MAX_DEPTH) {
    this.#text = text;
    this.#levels = levels;
    this.rest = rest;
  }

  /** The JSON type of the next value. */
  kind(): JsonKind {
    switch (this.#next()) {
      case QUOTE:
        return "string";
      case OBJECT:
        return "object";
      case LIST:
        return "array";
      case 110:
        return "null";
      case 102:
      case 116:
        return "bool";
      default:
        return "number";
    }
  }

  /** Consumes the next value if it is null, and returns whether it was. */
  passNull(): boolean {
    if (this.#next() !== 110) return false;
    this.#at += 4;
    return true;
  }

  /** Goes into the object or list that comes next. */
  open(): void {
    this.#next();
    this.#at++;
    if (++this.#depth > this.#levels) throw new JsonFault(TOO_DEEP);
  }

  /** Whether the open object or list has another item. If not, consumes its closing bracket. */
  more(): boolean {
    if (this.#next() === COMMA) this.#at++;
    const code = this.#next();
    if (code !== OBJECT_END && code !== LIST_END) return true;
    this.#close();
    return false;
  }

  /** The name of the member whose value comes next. A caller that does not keep it may raise `maxSlice`. */
  name(maxSlice = MAX_SLICE): string {
    const name = this.string(maxSlice);
    this.#next();
    this.#at++;
    return name;
  }

  string(maxSlice = MAX_SLICE): string {
    this.#next();
    const start = this.#at;
    this.#passString();
    const inner = this.#text.slice(start + 1, this.#at - 1);
    if (inner.length <= maxSlice && !inner.includes("\\")) return inner;
    const value = JSON.parse(this.#text.slice(start, this.#at)) as string;
    // Escapes can encode lone surrogates, which Go replaces with U+FFFD.
    return value.length < inner.length ? value.replaceAll(/\p{Surrogate}/gu, "\uFFFD") : value;
  }

  /** The text of a number or a bool. */
  literal(): string {
    this.#next();
    const start = this.#at;
    while (isLiteral(this.#text.charCodeAt(this.#at))) this.#at++;
    return this.#text.slice(start, this.#at);
  }

  /** The text of the value that comes next, whatever it is. */
  any(): string {
    this.#next();
    const start = this.#at;
    const outside = this.#depth;
    do {
      const code = this.#next();
      if (code === QUOTE) this.#passString();
      else if (code === OBJECT || code === LIST) this.open();
      else if (code === OBJECT_END || code === LIST_END) this.#close();
      else if (isLiteral(code)) this.literal();
      else this.#at++;
    } while (this.#depth > outside);
    return this.#text.slice(start, this.#at);
  }

  /** Records the member being decoded, so that errors name it until `leave` is called. */
  enter(struct: string, member: string): void {
    this.#struct = struct;
    this.#path.push(member);
  }

  leave(): void {
    this.#path.pop();
  }

  /** Builds Go's error for a value that does not have the expected type. */
  fault(type: string, what: string = this.kind()): JsonFault {
    const struct = this.#struct.slice(this.#struct.indexOf(".") + 1);
    const member = `Go struct field ${struct}.${this.#path.join(".")}`;
    const where = this.#path.length === 0 ? "Go value" : member;
    return new JsonFault(`json: cannot unmarshal ${what} into ${where} of type ${type}`);
  }

  #close(): void {
    this.#at++;
    this.#depth--;
  }

  /** Skips white space and returns the next character code. */
  #next(): number {
    let code = this.#text.charCodeAt(this.#at);
    while (code <= 32) code = this.#text.charCodeAt(++this.#at);
    return code;
  }

  #passString(): void {
    let end = this.#text.indexOf('"', this.#at + 1);
    while (this.#isEscaped(end)) end = this.#text.indexOf('"', end + 1);
    this.#at = end + 1;
  }

  #isEscaped(at: number): boolean {
    let first = at;
    while (this.#text.charCodeAt(first - 1) === BACKSLASH) first--;
    return (at - first) % 2 === 1;
  }
}

/** Whether the character can occur in a number, a boolean or null. */
function isLiteral(code: number): boolean {
  const isDigit = code >= 48 && code <= 57;
  const isLetter = (code | 32) >= 97 && (code | 32) <= 122;
  return isDigit || isLetter || code === 43 || code === 45 || code === 46;
}
