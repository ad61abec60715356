/**
 * JSON from outside is read as nats-server reads it, which is as Go's encoding/json fills a struct: the names of
 * members match in any letter case; a member that comes again is read over what was there; null leaves numbers,
 * texts and bools as they are; and a value of another type is an error. A rule that one server reads and the other
 * ignores would fail open, so whoever reads such JSON declares its struct, and gets each member by its one name.
 */
import { INVALID_JSON, parseJson } from "./json.ts";
import { JsonFault, JsonText } from "./json-text.ts";

/** How a value is read. */
export interface JsonType<T> {
  /** What Go calls it. */
  readonly name: string;
  /** What stands for null in a list or a map; a new one each time, as it may be read over. */
  zero(): T;
  /** Reads the next value over the one that was there, which it may change; `undefined`: none. */
  read(json: JsonText, before: T | undefined): T | undefined;
}

export type ValueOf<Type> = Type extends JsonType<infer T> ? T : never;

type Members = Readonly<Record<string, JsonType<unknown>>>;

/** A struct with the types of its members. */
export interface JsonStruct<M extends Members = Members> extends JsonType<StructOf<M>> {
  readonly members: M;
}

export type StructOf<M extends Members> = {
  readonly [Name in keyof M]?: ValueOf<M[Name]> | undefined;
};

export type ReadStruct<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: string };

/** What is in a text, or what is wrong with it in the words of nats-server. `levels`: fewer than the usual may nest. */
export function readStruct<T>(text: string, type: JsonType<T>, levels?: number): ReadStruct<T> {
  return parseJson(text).ok
    ? readParsed(text, type, false, levels)
    : { ok: false, error: INVALID_JSON };
}

/** The same of a text that was read before. `rest`: members that the struct does not have stay as they came. */
export function readParsed<T>(
  text: string,
  type: JsonType<T>,
  rest = false,
  levels?: number,
): ReadStruct<T> {
  try {
    return {
      ok: true,
      value: type.read(new JsonText(text, rest, levels), undefined) ?? type.zero(),
    };
  } catch (cause) {
    if (cause instanceof JsonFault) return { ok: false, error: cause.message };
    throw cause;
  }
}

/** A type whose null changes nothing. */
function scalar<T>(name: string, zero: T, take: (json: JsonText) => T): JsonType<T> {
  return {
    name,
    zero: () => zero,
    read: (json, before) => (json.passNull() ? before : take(json)),
  };
}

export const string = scalar("string", "", (json) => {
  if (json.kind() !== "string") throw json.fault("string");
  return json.string();
});

export const bool = scalar("bool", false, (json) => {
  if (json.kind() !== "bool") throw json.fault("bool");
  return json.literal() === "true";
});

function integer(name: string, least: bigint, most: bigint): JsonType<number> {
  return scalar(name, 0, (json) => {
    if (json.kind() !== "number") throw json.fault(name);
    const text = json.literal();
    // No number of 64 bits is longer.
    const isWhole = text.length <= 20 && (least < 0n ? /^-?\d+$/ : /^\d+$/).test(text);
    if (!isWhole || BigInt(text) < least || BigInt(text) > most) {
      throw json.fault(name, `number ${text.slice(0, 32)}`);
    }
    return Number(text);
  });
}

export const int = integer("int", -(2n ** 63n), 2n ** 63n - 1n);
export const int64 = integer("int64", -(2n ** 63n), 2n ** 63n - 1n);
export const int32 = integer("int32", -(2n ** 31n), 2n ** 31n - 1n);
export const uint = integer("uint", 0n, 2n ** 64n - 1n);
export const uint64 = integer("uint64", 0n, 2n ** 64n - 1n);
export const uint8 = integer("uint8", 0n, 255n);

/** Any value, as `JSON.parse` has it. */
export const any: JsonType<unknown> = {
  name: "interface {}",
  zero: () => null,
  read: (json) => JSON.parse(json.any()) as unknown,
};

/** What lists held behind their end: Go's slices keep it, and show it when they grow again. */
const behind = new WeakMap<readonly unknown[], unknown[]>();

/** A list; null makes it none. One that comes again is read over the items of the one before. */
export function listOf<T>(item: JsonType<T>): JsonType<readonly T[]> {
  const name = `[]${item.name}`;
  return {
    name,
    zero: () => [],
    read(json, before = []) {
      if (json.passNull()) return undefined;
      if (json.kind() !== "array") throw json.fault(name);
      const slots = (behind.get(before) ?? before) as T[];
      let count = 0;
      for (json.open(); json.more(); count++) {
        slots[count] = item.read(json, slots[count]) ?? item.zero();
      }
      if (count === slots.length) return slots;
      const items = slots.slice(0, count);
      if (count > 0) behind.set(items, slots);
      return items;
    },
  };
}

/** A map, whose keys keep their case; null makes it none. One that comes again adds to the one before. */
export function mapOf<T>(item: JsonType<T>): JsonType<Readonly<Record<string, T>>> {
  const name = `map[string]${item.name}`;
  return {
    name,
    zero: () => ({}),
    read(json, before = {}) {
      if (json.passNull()) return undefined;
      if (json.kind() !== "object") throw json.fault(name);
      for (json.open(); json.more();) {
        set(before, json.name(), item.read(json, undefined) ?? item.zero());
      }
      return before;
    },
  };
}

/** A struct behind a pointer: null makes it none. */
export function nullable<T>(type: JsonType<T>): JsonType<T> {
  return {
    ...type,
    read: (json, before) => (json.passNull() ? undefined : type.read(json, before)),
  };
}

/** Members by the names that they have here; a struct that comes again is read over the one before. */
export function struct<const M extends Members>(name: string, members: M): JsonStruct<M> {
  const all = Object.entries(members).map(([member, type]) => ({ member, type }));
  const exact = new Map(all.map((entry) => [entry.member, entry]));
  const folded = new Map(all.map((entry) => [fold(entry.member), entry]));
  return {
    name,
    members,
    zero: () => ({}),
    read(json, before = {}) {
      if (json.passNull()) return before;
      if (json.kind() !== "object") throw json.fault(name);
      const values = before as Record<string, unknown>;
      for (json.open(); json.more();) {
        const said = json.name();
        const entry = exact.get(said) ?? folded.get(fold(said));
        if (entry === undefined) {
          const rest = json.any();
          if (json.rest) set(values, said, JSON.parse(rest));
          continue;
        }
        const { member, type } = entry;
        json.enter(name, member);
        values[member] = type.read(json, values[member]);
        json.leave();
      }
      return before;
    },
  };
}

/** Names that Go takes for the same become the same. Beside capitals, only U+212A (K) and U+017F (s) stand for letters. */
export function fold(name: string): string {
  return SMALL.test(name) ? name : name.replaceAll("\u017F", "s").toLowerCase();
}

/** Mostly nothing is to be done. */
const SMALL = /^[\0-@[-\x7f]*$/;

/** Also where the name is `__proto__`. */
function set(values: object, name: string, value: unknown): void {
  const own = { value, enumerable: true, configurable: true, writable: true };
  if (name === "__proto__") Object.defineProperty(values, name, own);
  else (values as Record<string, unknown>)[name] = value;
}
