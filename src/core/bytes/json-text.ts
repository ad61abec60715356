/**
 * Walks through the text of a JSON value that `JSON.parse` has taken: what stands there in order, repeated members
 * included. The text's form was checked and is not asked about again.
 */

/** What does not fit; `readStruct` makes it a text. */
export class JsonFault extends Error {}

/** Deeper ones are refused: no claims or options are, and who reads them needs a stack. */
const MAX_DEPTH = 1000;
export const TOO_DEEP = "JSON is nested too deeply";

/** Of a longer string a copy is taken: a slice would keep the whole text in memory. */
const MAX_SLICE = 12;

const QUOTE = 34;
const COMMA = 44;
const BACKSLASH = 92;
const OBJECT = 123;
const OBJECT_END = 125;
const LIST = 91;
const LIST_END = 93;

export type JsonKind = "null" | "bool" | "number" | "string" | "array" | "object";

export class JsonText {
  /** Whether structs keep members that they do not have. */
  readonly rest: boolean;
  readonly #text: string;
  readonly #levels: number;
  /** The members that lead to the value at hand, and the struct that has the last. */
  readonly #path: string[] = [];
  #struct = "";
  #at = 0;
  #depth = 0;

  constructor(text: string, rest: boolean, levels = MAX_DEPTH) {
    this.#text = text;
    this.#levels = levels;
    this.rest = rest;
  }

  /** Of the value that comes next. */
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

  /** Whether null came next; if so, it is passed. */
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

  /** Whether the open object or list goes on; if not, it is left. */
  more(): boolean {
    if (this.#next() === COMMA) this.#at++;
    const code = this.#next();
    if (code !== OBJECT_END && code !== LIST_END) return true;
    this.#close();
    return false;
  }

  /** The name of the member whose value comes next. */
  name(): string {
    const name = this.string();
    this.#next();
    this.#at++;
    return name;
  }

  string(): string {
    this.#next();
    const start = this.#at;
    this.#passString();
    const inner = this.#text.slice(start + 1, this.#at - 1);
    if (inner.length <= MAX_SLICE && !inner.includes("\\")) return inner;
    const value = JSON.parse(this.#text.slice(start, this.#at)) as string;
    // Escapes, which are longer than what they stand for, may stand for halves of characters.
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

  /** The value of this member comes next: faults name it until `leave`. */
  enter(struct: string, member: string): void {
    this.#struct = struct;
    this.#path.push(member);
  }

  leave(): void {
    this.#path.pop();
  }

  /** Something is not of this type, in Go's words. */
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

  /** Passes white space; the character after it. */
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

/** Whether numbers, bools and null have such a character: letters, digits, signs, points. */
function isLiteral(code: number): boolean {
  const isDigit = code >= 48 && code <= 57;
  const isLetter = (code | 32) >= 97 && (code | 32) <= 122;
  return isDigit || isLetter || code === 43 || code === 45 || code === 46;
}
