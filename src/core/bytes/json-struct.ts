/**
 * Decodes untrusted JSON, and encodes it again, by the rules of Go's encoding/json, as nats-server does:
 * - Member names match in any letter case.
 * - A repeated member is decoded over the earlier value.
 * - null leaves numbers, strings and booleans unchanged.
 * - A value of the wrong type is an error.
 *
 * A restriction that one server reads and the other ignores would fail open. Callers therefore
 * declare a struct, and get each member under its declared name.
 */
import { INVALID_JSON, type Json, type JsonObject, parseJson } from "./json.ts";
import { JsonFault, JsonCursor } from "./json-cursor.ts";

/** The codec of one Go type. */
export interface JsonType<T> {
  /** The Go type name, for error messages. */
  readonly name: string;
  /** The type of the items of a list or map. */
  readonly item?: JsonType<unknown>;
  /** The value for null in a list or map. It is created anew each time, as `read` may mutate it. */
  zero(): T;
  /** Decodes the next value over `before`, which it may mutate. `undefined` means unset. */
  read(json: JsonCursor, before: T | undefined): T | undefined;
  /** Without this method, a value is its own JSON. */
  write?(value: T): Json;
  /** Whether a record leaves the value out when it is written. */
  isOmitted?(value: T): boolean;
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

/** Decodes `text`, or returns nats-server's error text. `levels` lowers the nesting limit. */
export function readStruct<T>(text: string, type: JsonType<T>, levels?: number): ReadStruct<T> {
  return parseJson(text).ok
    ? readParsed(text, type, false, levels)
    : { ok: false, error: INVALID_JSON };
}

/** Like `readStruct`, for text known to be valid JSON. `rest` keeps undeclared members. */
export function readParsed<T>(
  text: string,
  type: JsonType<T>,
  rest = false,
  levels?: number,
): ReadStruct<T> {
  try {
    return {
      ok: true,
      value: type.read(new JsonCursor(text, rest, levels), undefined) ?? type.zero(),
    };
  } catch (cause) {
    if (cause instanceof JsonFault) return { ok: false, error: cause.message };
    throw cause;
  }
}

export function toJson<T>(type: JsonType<T>, value: T): Json {
  return type.write === undefined ? (value as Json) : type.write(value);
}

/** Defines a scalar type, for which null keeps the earlier value. */
export function scalar<T>(name: string, zero: T, take: (json: JsonCursor) => T): JsonType<T> {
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

/** Beyond 2^53 a value is rounded, but it is written within its range. */
export function integer(name: string, min: bigint, max: bigint): JsonType<number> {
  const [lowest, highest] = [Number(min), Number(max)];
  const syntax = min < 0n ? /^-?\d+$/ : /^\d+$/;
  const type = scalar(name, 0, (json) => {
    if (json.kind() !== "number") throw json.fault(name);
    const text = json.literal();
    // A 64-bit integer has at most 20 characters.
    const value = text.length <= 20 && syntax.test(text) ? Number(text) + 0 : Number.NaN;
    if (value > lowest && value < highest) return value;
    // A value that equals a limit may have been rounded to it.
    if (!Number.isNaN(value) && BigInt(text) >= min && BigInt(text) <= max) return value;
    throw json.fault(name, `number ${text.slice(0, 32)}`);
  });
  return { ...type, write: (value) => (value >= highest ? max : value <= lowest ? min : value) };
}

export const int = integer("int", -(2n ** 63n), 2n ** 63n - 1n);
export const int64 = integer("int64", -(2n ** 63n), 2n ** 63n - 1n);
export const int32 = integer("int32", -(2n ** 31n), 2n ** 31n - 1n);
export const uint = integer("uint", 0n, 2n ** 64n - 1n);
export const uint64 = integer("uint64", 0n, 2n ** 64n - 1n);
export const uint8 = integer("uint8", 0n, 255n);

/** Any JSON value, decoded by `JSON.parse`. */
export const any: JsonType<unknown> = {
  name: "interface {}",
  zero: () => null,
  read: (json) => JSON.parse(json.any()) as unknown,
};

/** The backing arrays of shortened lists. A Go slice exposes old items again when it regrows. */
const backingArrays = new WeakMap<readonly unknown[], unknown[]>();

/** A Go slice. null unsets it, and a repeated list is decoded over the earlier items. */
export function listOf<T>(item: JsonType<T>, name = `[]${item.name}`): JsonType<readonly T[]> {
  return {
    name,
    item,
    zero: () => [],
    read(json, before = []) {
      if (json.passNull()) return undefined;
      if (json.kind() !== "array") throw json.fault(name);
      const slots = (backingArrays.get(before) ?? before) as T[];
      let count = 0;
      for (json.open(); json.more(); count++) {
        slots[count] = item.read(json, slots[count]) ?? item.zero();
      }
      if (count === slots.length) return slots;
      const items = slots.slice(0, count);
      if (count > 0) backingArrays.set(items, slots);
      return items;
    },
    write: (items) => items.map((value) => toJson(item, value)),
  };
}

/**
 * A Go map with case-sensitive keys. null unsets it, and a repeated map adds to the earlier one.
 */
export function mapOf<T>(item: JsonType<T>): JsonType<Readonly<Record<string, T>>> {
  const name = `map[string]${item.name}`;
  return {
    name,
    item,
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

/** Like `mapOf`, as a `Map`, which keeps numeric keys in the sorted order that Go writes. */
export function sortedMapOf<T>(item: JsonType<T>): JsonType<ReadonlyMap<string, T>> {
  return {
    name: "map",
    item,
    zero: () => new Map(),
    read(json, before = new Map()) {
      if (json.passNull()) return undefined;
      if (json.kind() !== "object") throw json.fault("map");
      for (json.open(); json.more();)
        (before as Map<string, T>).set(json.name(), item.read(json, undefined) ?? item.zero());
      return before;
    },
    write(map) {
      const sorted = [...map].sort(([a], [b]) => (a < b ? -1 : 1));
      return new Map(sorted.map(([key, value]) => [key, toJson(item, value)]));
    },
  };
}

/** A Go pointer to `type`: null unsets the value. */
export function nullable<T>(type: JsonType<T>): JsonType<T> {
  return {
    ...type,
    read: (json, before) => (json.passNull() ? undefined : type.read(json, before)),
  };
}

/**
 * A Go struct. Members get their declared names, and a repeated struct is merged into the first.
 */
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
        const key = json.name(Infinity);
        const entry = exact.get(key) ?? folded.get(fold(key));
        if (entry === undefined) {
          json.unknownMember?.(key);
          const rest = json.any();
          if (json.rest) set(values, key, JSON.parse(rest));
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

type RecordOf<M extends Members> = { -readonly [Name in keyof M]: ValueOf<M[Name]> };

export interface JsonRecord<M extends Members> extends JsonType<RecordOf<M>> {
  readonly members: M;
  write(value: RecordOf<M>): JsonObject;
}

/** A struct whose missing members have their zero values. It is written in the order of `members`. */
export function record<const M extends Members>(name: string, members: M): JsonRecord<M> {
  // Unoptimised code takes an object apart several times faster than a pair.
  const table = Object.entries(members).map(([member, type]) => ({ member, type }));
  const sparse = struct(name, members);
  const filled = (values: Record<string, unknown>): RecordOf<M> => {
    for (const { member, type } of table) values[member] ??= type.zero();
    return values as RecordOf<M>;
  };
  // Copies of one template share a hidden class, so reading a config's members stays fast.
  // The template holds only primitive zero values, because `read` mutates objects.
  const template = Object.fromEntries(
    table.map(({ member, type }) => {
      const zero = type.zero();
      return [member, typeof zero === "object" ? undefined : zero];
    }),
  );
  return {
    name,
    members,
    zero: () => filled({ ...template }),
    read: (json, before) =>
      filled(sparse.read(json, (before ?? { ...template }) as StructOf<M>) ?? {}),
    write(value) {
      const written: Record<string, Json> = {};
      for (const { member, type } of table) {
        const item = (value as Record<string, unknown>)[member];
        if (type.isOmitted?.(item) !== true) written[member] = toJson(type, item);
      }
      return written;
    },
  };
}

/** A Go pointer in a record: `undefined` when absent or null, and then not written. */
export function optional<T>(type: JsonType<T>): JsonType<T | undefined> {
  return {
    ...nullable(type),
    zero: () => undefined,
    write: (value) => (value === undefined ? null : toJson(type, value)),
    isOmitted: (value) => value === undefined,
  };
}

/** Go's `omitempty`: the zero value, an empty list and an empty map are left out. */
export function omit<T>(type: JsonType<T>): JsonType<T> {
  const zero = type.zero();
  return {
    ...type,
    isOmitted: (value) =>
      value === zero ||
      (Array.isArray(value) && value.length === 0) ||
      (value instanceof Map && value.size === 0),
  };
}

/** Case-folds a member name as Go does. U+212A folds to `k` and U+017F to `s`. */
export function fold(name: string): string {
  return ALREADY_FOLDED.test(name) ? name : name.replaceAll("\u017F", "s").toLowerCase();
}

/** Matches ASCII names without capitals, which need no folding. */
const ALREADY_FOLDED = /^[\0-@[-\x7f]*$/;

/** Sets an own property, even if its name is `__proto__`. */
function set(values: object, name: string, value: unknown): void {
  const own = { value, enumerable: true, configurable: true, writable: true };
  if (name === "__proto__") Object.defineProperty(values, name, own);
  else (values as Record<string, unknown>)[name] = value;
}
