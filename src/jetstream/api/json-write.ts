/** Writes JSON as nats-server does: compact, with `<`, `>` and `&` escaped. */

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

export function writeJson(value: Json): string {
  if (typeof value === "string") return quoteJson(value);
  if (typeof value !== "object" || value === null) return String(value);
  if (value instanceof RawJson) return value.text;
  if (Array.isArray(value)) return `[${value.map(writeJson).join(",")}]`;
  const entries: Iterable<readonly [string, Json | undefined]> =
    value instanceof Map ? value : Object.entries(value);
  const members: string[] = [];
  for (const [name, member] of entries) {
    if (member !== undefined) members.push(`${quoteJson(name)}:${writeJson(member)}`);
  }
  return `{${members.join(",")}}`;
}

export function quoteJson(text: string): string {
  return JSON.stringify(text).replaceAll(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** For a member that is left out when it is zero, empty or false. */
export function omitEmpty<T extends string | number | boolean>(value: T): T | undefined {
  return value === 0 || value === "" || value === false ? undefined : value;
}
