/** Parses and encodes plain JSON. Parse errors are discarded, because they can quote passwords. */

export type Parsed = { readonly ok: true; readonly value: unknown } | { readonly ok: false };

export function parseJson(text: string): Parsed {
  try {
    return { ok: true, value: JSON.parse(text) };
  } catch {
    return { ok: false };
  }
}

/** The log text for input that is not valid JSON. */
export const INVALID_JSON = "invalid JSON";

/** Any character but the printable ASCII ones that need no escape. */
const SPECIAL = /[^ !#-%'-;=?-[\]-~]/;

/** JSON as Go's encoder writes it, with `<`, `>`, `&` and the Unicode line separators escaped. */
export function goJson(value: unknown, indent = 0): string {
  if (typeof value === "string" && !SPECIAL.test(value)) return `"${value}"`;
  return JSON.stringify(value, null, indent).replace(
    /[<>&\u2028\u2029]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Members that are `undefined` are left out. A map is written in the order of its entries. */
export type Json =
  | string
  | number
  | bigint
  | boolean
  | null
  | RawJson
  | readonly Json[]
  | ReadonlyMap<string, Json>
  | JsonObject;

export interface JsonObject {
  readonly [member: string]: Json | undefined;
}

/** Text that is JSON already. */
export class RawJson {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Like `goJson`, for values with maps, 64-bit integers or raw text. */
export function writeJson(value: Json): string {
  if (typeof value === "string") return goJson(value);
  if (typeof value !== "object" || value === null) return String(value);
  if (value instanceof RawJson) return value.text;
  if (Array.isArray(value)) return `[${value.map(writeJson).join(",")}]`;
  let text = "";
  if (value instanceof Map) {
    for (const [name, member] of value as ReadonlyMap<string, Json>)
      text = withMember(text, name, member);
  } else
    for (const name of Object.keys(value))
      text = withMember(text, name, (value as JsonObject)[name]);
  return `{${text}}`;
}

/** Unlike `join`, `+` does not copy a long member at each level. */
function withMember(text: string, name: string, member: Json | undefined): string {
  if (member === undefined) return text;
  return `${text === "" ? "" : `${text},`}${goJson(name)}:${writeJson(member)}`;
}

/** For a member that is left out when it is zero, empty or false. */
export function omitEmpty<T extends string | number | boolean>(value: T): T | undefined {
  return value === 0 || value === "" || value === false ? undefined : value;
}
