/**
 * The parsed configuration tree: values with their source positions. A map's values have the
 * position of their key.
 *
 * A program's options become the same kind of tree, with option paths instead of positions. Errors
 * use Go's type names, as nats-server does.
 */
import { redactedUrl } from "../../core/index.ts";

export type ConfigValue =
  /** `padded` is the text with the Unicode spaces beside it, as nats-server reads it. */
  | { readonly kind: "string"; readonly text: string; readonly padded?: string }
  /** `written` is the text of a number with a suffix, such as `2m`. */
  | { readonly kind: "integer"; readonly value: bigint; readonly written?: string }
  | { readonly kind: "float"; readonly value: number; readonly written?: string }
  | { readonly kind: "boolean"; readonly value: boolean }
  | { readonly kind: "timestamp"; readonly text: string }
  | { readonly kind: "array"; readonly items: readonly ConfigNode[] }
  | { readonly kind: "map"; readonly entries: ReadonlyMap<string, ConfigNode> }
  /** A JavaScript value such as `null`, `NaN` or a function. `what` describes it in errors. */
  | { readonly kind: "foreign"; readonly what: string; readonly value: unknown };

export interface ConfigNode {
  readonly value: ConfigValue;
  readonly file: string;
  readonly line: number;
  readonly column: number;
  /** The option path of a value given by a program (`leafnodes.remotes[0].urls`); null in files. */
  readonly path: string | null;
  /** Set when a variable refers to this value. Its key is then not reported as unknown. */
  usedVariable: boolean;
  /** The earlier values of the same key, which this one replaced. */
  replaces?: ConfigNode[];
  /** The members of a program's block that were `undefined`. */
  readonly unset?: readonly string[];
}

const TYPE_NAMES: Readonly<Record<ConfigValue["kind"], string>> = {
  string: "string",
  integer: "int64",
  float: "float64",
  boolean: "bool",
  timestamp: "time.Time",
  array: "[]interface {}",
  map: "map[string]interface {}",
  foreign: "interface {}",
};

/** The Go type name of a value, for error messages. */
export const typeName = (node: ConfigNode): string => TYPE_NAMES[node.value.kind];

/** Formats a value for an error message. Lists and maps are elided, as they may hold passwords. */
export function display(node: ConfigNode): string {
  const { value } = node;
  if (value.kind === "array") return `[${value.items.map(() => "…").join(" ")}]`;
  if (value.kind === "map")
    return `map[${[...value.entries.keys()].map((k) => `${k}:…`).join(" ")}]`;
  if (value.kind === "foreign") return value.what;
  if (!("text" in value)) return String(value.value);
  return /:\/\/|@/.test(value.text) ? redactedUrl(value.text) : value.text;
}

const PLAIN_TYPE_NAMES: Readonly<Record<string, string>> = {
  string: "text",
  bool: "true or false",
  int64: "a whole number",
  float64: "a number with a fraction",
  "time.Time": "a date",
  [TYPE_NAMES.array]: "a list",
  [TYPE_NAMES.map]: "a block in braces",
};

/** Describes one of Go's types in plain words. */
export const plainTypeName = (goName: string): string => PLAIN_TYPE_NAMES[goName] ?? goName;

/** Formats a value for an error of Frond's own, with a number as it stands in the file. */
export function asWritten(node: ConfigNode): string {
  const { value } = node;
  if (value.kind === "array" || value.kind === "map") return plainTypeName(typeName(node));
  return "written" in value ? value.written : display(node);
}

/** Whether the value of a key may be or contain a secret, which no message may show. */
export const isSecretKey = (key: string): boolean =>
  /pass|token|key$|^(?:prev_)?ek$|seed|secret|url|routes|remotes|users|^auth|header|sentinel|resolver$/i.test(
    key,
  );

/** Formats a malformed user entry. It may be `name:password`, so only the name is shown. */
export const displayUser = (node: ConfigNode): string =>
  "text" in node.value ? display(node).replace(/([:=,;/|\s]).+/s, "$1…") : display(node);

const ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "\u0007": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
};

/** In double quotes, as Go's `%q` quotes names and values in error texts. */
export function quote(text: string): string {
  const quoted = Array.from(text, (character) => {
    const escape = ESCAPES[character];
    if (escape !== undefined) return escape;
    if (character === " " || !/[\p{C}\p{Z}]/u.test(character)) return character;
    const hex = (character.codePointAt(0) ?? 0).toString(16);
    if (hex.length <= 2 && character < "\u0080") return `\\x${hex.padStart(2, "0")}`;
    return hex.length <= 4 ? `\\u${hex.padStart(4, "0")}` : `\\U${hex.padStart(8, "0")}`;
  });
  return `"${quoted.join("")}"`;
}

/** A depth that no option reaches. It stops the recursion for cyclic objects. */
const MAX_DEPTH = 16;

/** Converts a JavaScript value to a tree. Members that are `undefined` are omitted. */
export function nodeFromPlain(input: unknown, path: string, depth = 0): ConfigNode {
  const value = plainValue(input, path, depth);
  const node = { value, file: "", line: 0, column: 0, path, usedVariable: false };
  if (value.kind !== "map") return node;
  const unset = Object.keys(input as object).filter((key) => !value.entries.has(key));
  return unset.length === 0 ? node : { ...node, unset };
}

function plainValue(input: unknown, path: string, depth: number): ConfigValue {
  if (typeof input === "string") return { kind: "string", text: input };
  if (typeof input === "boolean") return { kind: "boolean", value: input };
  if (typeof input === "bigint") return { kind: "integer", value: input };
  if (typeof input === "number") {
    if (Number.isSafeInteger(input)) return { kind: "integer", value: BigInt(input) };
    if (Number.isFinite(input)) return { kind: "float", value: input };
  }
  if (typeof input !== "object" || input === null || depth > MAX_DEPTH) return foreign(input);
  if (Array.isArray(input)) {
    const items = Array.from(input, (item, i) => nodeFromPlain(item, `${path}[${i}]`, depth + 1));
    return { kind: "array", items };
  }
  if (!isPlain(input)) return serverUrl(input, path) ?? foreign(input);
  const entries = new Map<string, ConfigNode>();
  for (const [key, item] of Object.entries(input)) {
    if (item === undefined) continue;
    entries.set(key, nodeFromPlain(item, path === "" ? key : `${path}.${key}`, depth + 1));
  }
  return { kind: "map", entries };
}

/** Converts a server object to the URL of the listener that the option at `path` connects to. */
function serverUrl(input: object, path: string): ConfigValue | null {
  const [block, member] = /\broutes(?:\[\d+\])?$/.test(path)
    ? ["cluster", "routeUrl"]
    : /\bgateways\[/.test(path)
      ? ["gateway", "gatewayUrl"]
      : ["leafnodes", "leafUrl"];
  const url: unknown = Reflect.get(input, member);
  if (typeof url !== "string") return null;
  if (url !== "") return { kind: "string", text: url };
  const what = `a server without a listener for it: start it with ${block}: { port: -1 }`;
  return { kind: "foreign", what, value: input };
}

/** Whether the value is a plain object, from any realm (test runners use several). */
function isPlain(input: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(input);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function foreign(value: unknown): ConfigValue {
  const type = typeof value;
  const what =
    type === "function" || type === "symbol"
      ? `a ${type}`
      : type === "object" && value !== null
        ? `an instance of ${(value as object).constructor?.name ?? "a class"}`
        : String(value);
  return { kind: "foreign", what, value };
}
