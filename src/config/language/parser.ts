/**
 * Parses configuration tokens into a tree, resolving size suffixes, variables and includes.
 *
 * Keys keep their spelling, and a repeated key replaces the earlier one. A variable is looked up
 * among the keys defined so far, innermost map first, and then in the environment, whose text is
 * parsed as a value. The first error is thrown as a `SyntaxFault`.
 */
import { messageOf } from "../../core/index.ts";
import type { Place } from "../config-error.ts";
import type { ConfigHost } from "../config-host.ts";
import type { Token } from "./cursor.ts";
import { asksForDefaultSync, isFallbackSync } from "./default-sync.ts";
import { withNewOptions } from "./since-3.ts";
import { Lexer } from "./lexer.ts";
import { withoutSeparators } from "./separators.ts";
import { type ConfigNode, type ConfigValue, isSecretKey } from "./value.ts";

/** A syntax error, which stops parsing. Its message is nats-server's and includes the position. */
export class SyntaxFault extends Error {
  /** The message without the position. */
  readonly problem: string;
  at: Place | null = null;
  /** Set if the message is Frond's own and has no position. */
  isOwn = false;
  /** Where the lexer stopped, in the innermost include, and the text there. */
  source: { readonly place: Place; readonly text: string } | null = null;

  constructor(message: string, problem = message) {
    super(message);
    this.problem = problem;
  }
}

/** The nesting limit, which protects the recursive code that reads the tree. */
const MAX_DEPTH = 1000;

/** Includes nested deeper than this are taken for a cycle. */
const MAX_INCLUDE_DEPTH = 100;

type Entries = Map<string, ConfigNode>;
type Context = { readonly map: Entries } | { readonly items: ConfigNode[] };

/** Whether the option at a path of keys takes an unquoted fraction with a unit, such as `0.5s`. */
export type FractionRule = (keys: readonly string[]) => boolean;
const NO_FRACTIONS: FractionRule = () => false;

/** The top-level map of a file and of what it includes. */
export function parseFile(
  host: ConfigHost,
  file: string,
  fractions = NO_FRACTIONS,
  depth = 0,
): Entries {
  if (depth > MAX_INCLUDE_DEPTH) throw new SyntaxFault(`includes nested too deeply: ${file}`);
  return parseText(host, host.readFile(file), file, fractions, depth);
}

/** The top-level map of a text; includes are found relative to `file`. */
export function parseText(
  host: ConfigHost,
  text: string,
  file: string,
  fractions = NO_FRACTIONS,
  depth = 0,
): Entries {
  const withoutMark = text.replace(/^\uFEFF/, "");
  return new Parser(host, withoutMark, file, fractions, new Set(), depth).parse();
}

class Parser {
  readonly #host: ConfigHost;
  readonly #lexer: Lexer;
  readonly #file: string;
  /** The rule for paths below the current key. */
  readonly #fractions: FractionRule;
  /** Environment variables being resolved, outermost first. */
  readonly #resolving: Set<string>;
  readonly #depth: number;
  readonly #asksForDefaultSync: boolean;
  readonly #root: Entries = new Map();
  readonly #contexts: Context[] = [{ map: this.#root }];
  readonly #keys: Token[] = [];

  constructor(
    host: ConfigHost,
    text: string,
    file: string,
    fractions: FractionRule,
    resolving: Set<string>,
    depth: number,
  ) {
    this.#host = host;
    this.#fractions = (below) => fractions([...this.#keys.map((key) => key.text), ...below]);
    this.#lexer = new Lexer(withNewOptions(text), () => this.#fractions([]));
    this.#file = file;
    this.#resolving = resolving;
    this.#depth = depth;
    this.#asksForDefaultSync = asksForDefaultSync(text);
  }

  parse(): Entries {
    let previous: Token | null = null;
    for (;;) {
      const token = this.#lexer.next();
      if (token.kind === "end") {
        // A stray `}` at the end lexes as a key, and is ignored.
        if (previous?.kind === "key" && previous.text !== "}") throw this.#invalid(token);
        return this.#root;
      }
      previous = token;
      try {
        this.#take(token);
      } catch (error) {
        const { line, column } = token;
        if (error instanceof SyntaxFault)
          error.at ??= { file: this.#file, line, column, path: null };
        throw error;
      }
    }
  }

  #invalid(token: Token): SyntaxFault {
    return new SyntaxFault(`config is invalid (${this.#file}:${token.line}:${token.column})`);
  }

  #lexerFault({ text, line, column }: Token): SyntaxFault {
    const fault = new SyntaxFault(`Parse error on line ${line}: '${text}'`, text);
    const place = { file: this.#file, line, column, path: null };
    fault.source = { place, text: this.#lexer.context() };
    return fault;
  }

  #commaFault({ text }: Token): SyntaxFault {
    const key = this.#keys.at(-1)?.text ?? "";
    const plain = withoutSeparators(text);
    // The text of an environment variable has no file, and may be a secret too.
    const fault = new SyntaxFault(
      plain === null || isSecretKey(key) || this.#resolving.size > 0
        ? "a comma ends a value; write a number without commas, a text in quotes, and a list in brackets"
        : `${key}: ${text} is not a number, because a comma ends a value; write ${plain}`,
    );
    fault.isOwn = true;
    return fault;
  }

  #take(token: Token): void {
    switch (token.kind) {
      case "error":
        throw this.#lexerFault(token);
      case "numberWithComma":
        throw this.#commaFault(token);
      case "key":
        this.#keys.push(token);
        return;
      case "mapStart":
        this.#open({ map: new Map() }, token);
        return;
      case "arrayStart":
        this.#open({ items: [] }, token);
        return;
      case "mapEnd":
      case "arrayEnd":
        this.#close(token);
        return;
      case "include":
        this.#include(token);
        return;
      case "variable":
        this.#set(token, this.#variable(token));
        return;
      case "string":
      case "integer":
      case "float":
      case "boolean":
      case "timestamp": {
        const value = scalar(token);
        if (value !== null) this.#set(token, value);
        return;
      }
      case "end":
    }
  }

  #open(context: Context, token: Token): void {
    this.#contexts.push(context);
    if (this.#contexts.length > MAX_DEPTH) {
      throw new SyntaxFault(`maps and arrays nested too deeply on line ${token.line}`);
    }
  }

  #close(token: Token): void {
    const context = this.#contexts.pop();
    if (context === undefined || this.#contexts.length === 0) throw this.#invalid(token);
    if ("map" in context) this.#set(token, { kind: "map", entries: context.map });
    else this.#set(token, { kind: "array", items: context.items });
  }

  #set(token: Token, value: ConfigValue): void {
    const context = this.#contexts.at(-1);
    if (context === undefined) throw this.#invalid(token);
    if ("items" in context) {
      context.items.push(this.#node(token, value));
      return;
    }
    const key = this.#keys.pop();
    if (key === undefined) throw this.#invalid(token);
    const mayBeFallback = this.#asksForDefaultSync && token.kind === "string";
    if (mayBeFallback && isFallbackSync(this.#keys.at(-1)?.text ?? "", key.text, value)) return;
    put(context.map, key.text, this.#node(key, value));
  }

  #node(place: Token, value: ConfigValue): ConfigNode {
    const { line, column } = place;
    return { value, file: this.#file, line, column, path: null, usedVariable: false };
  }

  #include(token: Token): void {
    const path = this.#host.join(this.#host.dirname(this.#file), token.text);
    let entries: Entries;
    try {
      entries = parseFile(this.#host, path, this.#fractions, this.#depth + 1);
    } catch (e) {
      if (e instanceof SyntaxFault && e.isOwn) throw e;
      const fault = new SyntaxFault(`error parsing include file '${token.text}', ${messageOf(e)}`);
      if (e instanceof SyntaxFault) fault.source = e.source;
      throw fault;
    }
    const context = this.#contexts.at(-1);
    if (context === undefined || !("map" in context)) throw this.#invalid(token);
    for (const [key, node] of entries) put(context.map, key, node);
  }

  #variable(token: Token): ConfigValue {
    const name = token.text;
    // An unquoted bcrypt hash looks like a variable reference.
    if (name.startsWith("2a$")) return { kind: "string", text: `$${name}` };
    for (let i = this.#contexts.length - 1; i >= 0; i--) {
      const context = this.#contexts[i];
      const found = context !== undefined && "map" in context ? context.map.get(name) : undefined;
      if (found !== undefined) {
        found.usedVariable = true;
        return found.value;
      }
    }
    const where = `variable reference for '${name}' on line ${token.line}`;
    let value: ConfigValue | null;
    try {
      value = this.#environment(name);
    } catch (e) {
      throw new SyntaxFault(`${where} could not be parsed: ${messageOf(e)}`);
    }
    if (value === null) throw new SyntaxFault(`${where} can not be found`);
    return Object.assign(value, { isFromEnvironment: true });
  }

  #environment(name: string): ConfigValue | null {
    if (this.#resolving.has(name)) {
      throw new SyntaxFault(`variable reference cycle for '${name}'`);
    }
    const text = this.#host.env(name);
    if (text === undefined) return null;
    this.#resolving.add(name);
    try {
      const fractions: FractionRule = (keys) => this.#fractions(keys.slice(1));
      const parser = new Parser(
        this.#host,
        `pk=${text}`,
        "",
        fractions,
        this.#resolving,
        this.#depth,
      );
      return parser.parse().get("pk")?.value ?? null;
    } finally {
      this.#resolving.delete(name);
    }
  }
}

/** Sets a key. A repeated key moves to the end of the map's order. */
function put(map: Entries, key: string, node: ConfigNode): void {
  const earlier = map.get(key);
  if (earlier !== undefined) {
    const replaced = earlier.replaces ?? [];
    replaced.push(earlier);
    // A node from an include may have replaced values of its own file.
    for (const one of node.replaces ?? []) replaced.push(one);
    node.replaces = replaced;
    delete earlier.replaces;
  }
  map.delete(key);
  map.set(key, node);
}

/** Converts a scalar token. Returns null for a number with an unknown suffix, which is ignored. */
function scalar(token: Token): ConfigValue | null {
  const { kind, text, padded } = token;
  if (kind === "integer") return integer(text);
  if (kind === "float") return float(text);
  if (kind === "boolean") return { kind, value: /^(true|yes|on)$/i.test(text) };
  if (kind === "timestamp") return timestamp(text);
  return padded === undefined ? { kind: "string", text } : { kind: "string", text, padded };
}

const EXPONENTS = "kmgtpe";

function integer(text: string): ConfigValue | null {
  const digits = /^[\p{Nd}-]*/u.exec(text)?.[0] ?? "";
  if (!/^-?[0-9]+$/.test(digits)) {
    throw new SyntaxFault(`expected integer, but got '${text}'`);
  }
  const number = BigInt(digits);
  if (BigInt.asIntN(64, number) !== number) {
    throw new SyntaxFault(`integer '${text}' is out of the range`);
  }
  const suffix = text.slice(digits.length).toLowerCase();
  if (suffix === "") return { kind: "integer", value: number };
  if (!/^.(b|i|ib)?$/.test(suffix)) return null;
  const base = suffix.length === 1 ? 1000n : 1024n;
  const scale = base ** BigInt(EXPONENTS.indexOf(suffix.charAt(0)) + 1);
  // Overflow wraps around, as in nats-server.
  return { kind: "integer", value: BigInt.asIntN(64, number * scale), written: text };
}

function float(text: string): ConfigValue {
  if (!/^-?[0-9]+\.[0-9]+$/.test(text)) {
    throw new SyntaxFault(`expected float, but got '${text}'`);
  }
  const value = Number(text);
  if (!Number.isFinite(value)) throw new SyntaxFault(`float '${text}' is out of the range`);
  return { kind: "float", value, written: text };
}

function timestamp(text: string): ConfigValue {
  const match = /^(\d{4})-(\d{2})-(\d{2})T(\d{2}):(\d{2}):(\d{2})Z$/.exec(text);
  const [year, month, day, hour, minute, second] = (match ?? []).slice(1).map(Number);
  const valid =
    year !== undefined &&
    inRange(month, 1, 12) &&
    inRange(day, 1, daysIn(year, month ?? 0)) &&
    inRange(hour, 0, 23) &&
    inRange(minute, 0, 59) &&
    inRange(second, 0, 59);
  if (!valid) throw new SyntaxFault(`expected Zulu formatted DateTime, but got '${text}'`);
  return { kind: "timestamp", text };
}

const inRange = (n: number | undefined, low: number, high: number): boolean =>
  n !== undefined && n >= low && n <= high;

function daysIn(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return [4, 6, 9, 11].includes(month) ? 30 : 31;
}
