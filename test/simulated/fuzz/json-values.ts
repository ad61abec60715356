/** Generates JSON from the server's own schemas, so that a new field is fuzzed without a change here. */
import type { JsonStruct, JsonType } from "../../../src/core/bytes/json-struct.ts";
import { RawJson, type Json, type JsonObject } from "../../../src/core/bytes/json.ts";
import type { Random } from "../../../src/testing/simulator/random.ts";

type Schema = JsonType<unknown> & Partial<Pick<JsonStruct, "members">>;

/**
 * Plausible values by member name, which get a document past its validation. The hint of a list or
 * map describes its items, and the hint `NAME.key` the keys of a map.
 */
export type Hints = Readonly<Record<string, readonly Json[] | (() => Json)>>;

const SUBJECTS = ["a", "b", "a.b", "a.*", "a.>", "*", ">", "*.*", "a.*.>", "_INBOX.>", "$SYS.>"];
const ODD_TEXTS = [
  ["", " ", ".", "a.", ".a", "a..b", ">.a", "a b", "a b c", "a\tb", "a\r\nPING", "\0", "a\0b"],
  ["__proto__", "constructor", "toString", "../a", "a/b", "\\", '"', "%", "%s", "(", "[", "$&"],
  ["\u00A0a", "\uFEFF", "\uD800", "é", "İ", "😀", "0", "-1", "1e999", "NaN", "null"],
  ["$0", "$1", "a.$9", "{{", "{{}}", "{{wildcard(9)}}", "{{partition(0,1)}}", "{{split(1,)}}"],
  ["0000-00-00T00:00:00Z", "0001-01-01T00:00:00Z", "9999-12-31T23:59:59.999999999Z"],
  ["a".repeat(256), "a".repeat(5000), `${"a.".repeat(300)}a`, `${"*.".repeat(40)}>`],
].flat();
const SMALL_NUMBERS = [-1, 0, 1, 2, 3, 10, 100, 1000, 1e6, 1e9];
const EDGE_NUMBERS = [1n, 8n, 16n, 31n, 32n, 43n, 53n, 62n, 63n].flatMap((bits) => {
  const power = 2n ** bits;
  return [power - 1n, power, -power];
});
const MISFITS = [
  ["null", "true", "0", "-0", "0.5", "1e999", "18446744073709551615", '""', '"a"'],
  ["[]", "[null]", "[[]]", "[{}]", "{}", '{"toString":1}', '{"__proto__":null}', '{"length":1e9}'],
  ["[".repeat(900) + "]".repeat(900), "[".repeat(9000) + "]".repeat(9000)],
].flatMap((texts) => texts.map((text) => new RawJson(text)));

/** Encode its results with `writeJson`, because they contain 64-bit integers and raw text. */
export class JsonValues {
  readonly #random: Random;
  readonly #hints: ReadonlyMap<string, Hints[string]>;

  constructor(random: Random, hints: Hints = {}) {
    this.#random = random;
    this.#hints = new Map(Object.entries(hints));
  }

  /** A value that usually has the schema's type. `name` selects the hint. */
  of(schema: Schema, name = ""): Json {
    const random = this.#random;
    if (random.chance(0.04)) return random.chance(0.5) ? null : random.pick(MISFITS);
    const { item, members } = schema;
    if (item !== undefined) {
      const items = Array.from({ length: random.below(4) }, () => this.of(item, name));
      if (isList(schema)) return items;
      return Object.fromEntries(items.map((value) => [this.#key(name), value]));
    }
    if (members === undefined) return this.#scalar(kindOf(schema), name);
    return this.mutate(this.#hint(name) ?? {}, schema, random.below(4));
  }

  /**
   * A copy of a valid document in which a few members, at any depth, are set or removed. Without a
   * schema, the document's own members and types are used.
   */
  mutate(valid: Json, schema?: Schema, changes = this.#random.between(1, 3)): Json {
    let value = valid;
    for (let i = 0; i < changes; i++) value = this.#change(value, schema, "", true);
    return value;
  }

  /** A subject, or a text that parsers tend to mishandle. */
  text(): string {
    return this.#random.pick(this.#random.chance(0.5) ? SUBJECTS : ODD_TEXTS);
  }

  #change(value: Json | undefined, schema: Schema | undefined, name: string, isRoot = false): Json {
    const random = this.#random;
    if (isRoot || random.chance(0.85)) {
      if (isObject(value)) return this.#changeMember(value, schema, name);
      if (Array.isArray(value) && value.length > 0) {
        const items: readonly Json[] = value;
        const at = random.below(items.length);
        const changed = this.#change(items[at], schema?.item, name);
        return random.chance(0.2) ? [...items, changed] : items.with(at, changed);
      }
    }
    if (schema !== undefined) return this.of(schema, name);
    return random.chance(0.3) ? random.pick(MISFITS) : this.#scalar(typeof value, name);
  }

  #changeMember(value: JsonObject, schema: Schema | undefined, name: string): Json {
    const random = this.#random;
    // Members that are present are listed twice, because they lead to the nested ones.
    const names = [...Object.keys(value), ...Object.keys(schema?.members ?? {})];
    const member = names.length === 0 ? this.#key(name) : random.pick(names);
    if (random.chance(0.05)) return { ...value, [member]: undefined };
    const type = schema?.item ?? own(schema?.members ?? {}, member);
    const hint = schema?.item === undefined ? member : name;
    return { ...value, [member]: this.#change(own(value, member), type, hint) };
  }

  #scalar(kind: string, name: string): Json {
    const random = this.#random;
    const hint = this.#hint(name);
    if (hint !== undefined) return hint;
    if (kind === "boolean") return random.chance(0.7);
    if (kind === "string" || (kind !== "number" && random.chance(0.5))) return this.text();
    return random.chance(0.6) ? random.pick(SMALL_NUMBERS) : random.pick(EDGE_NUMBERS);
  }

  #key(name: string): string {
    const hint = this.#hint(`${name}.key`);
    return typeof hint === "string" ? hint : this.text();
  }

  #hint(name: string): Json | undefined {
    const hint = this.#hints.get(name);
    if (hint === undefined || this.#random.chance(0.2)) return undefined;
    return typeof hint === "function" ? hint() : this.#random.pick(hint);
  }
}

/** The zero value of an optional type is `undefined`, so its Go name decides. */
function kindOf(schema: Schema): string {
  if (/^u?int|Duration/.test(schema.name)) return "number";
  if (schema.name === "bool") return "boolean";
  return schema.name === "string" ? "string" : typeof schema.zero();
}

function isList(schema: Schema): boolean {
  return !schema.name.startsWith("map");
}

function isObject(value: Json | undefined): value is JsonObject {
  if (typeof value !== "object" || value === null) return false;
  return Object.getPrototypeOf(value) === Object.prototype;
}

function own<T>(object: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(object, name) ? object[name] : undefined;
}
