/**
 * Decodes untrusted JSON by the rules of Go's encoding/json, as nats-server does:
 * - Member names match in any letter case.
 * - A repeated member is decoded over the earlier value.
 * - null leaves numbers, strings and booleans unchanged.
 * - A value of the wrong type is an error.
 *
 * A restriction that one server reads and the other ignores would fail open. Callers therefore
 * declare a struct, and get each member under its declared name.
 */
import { INVALID_JSON, parseJson } from "./json.ts";
import { JsonFault, JsonCursor } from "./json-cursor.ts";

/** A decoder for one Go type. */
export interface JsonType<T> {
  /** The Go type name, for error messages. */
  readonly name: string;
  /** The value for null in a list or map. It is created anew each time, as `read` may mutate it. */
  zero(): T;
  /** Decodes the next value over `before`, which it may mutate. `undefined` means unset. */
  read(json: JsonCursor, before: T | undefined): T | undefined;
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

/** Defines a scalar type, for which null keeps the earlier value. */
function scalar<T>(name: string, zero: T, take: (json: JsonCursor) => T): JsonType<T> {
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

function integer(name: string, min: bigint, max: bigint): JsonType<number> {
  return scalar(name, 0, (json) => {
    if (json.kind() !== "number") throw json.fault(name);
    const text = json.literal();
    // A 64-bit integer has at most 20 characters.
    const isWhole = text.length <= 20 && (min < 0n ? /^-?\d+$/ : /^\d+$/).test(text);
    if (!isWhole || BigInt(text) < min || BigInt(text) > max) {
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

/** Any JSON value, decoded by `JSON.parse`. */
export const any: JsonType<unknown> = {
  name: "interface {}",
  zero: () => null,
  read: (json) => JSON.parse(json.any()) as unknown,
};

/** The backing arrays of shortened lists. A Go slice exposes old items again when it regrows. */
const backingArrays = new WeakMap<readonly unknown[], unknown[]>();

/** A Go slice. null unsets it, and a repeated list is decoded over the earlier items. */
export function listOf<T>(item: JsonType<T>): JsonType<readonly T[]> {
  const name = `[]${item.name}`;
  return {
    name,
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
  };
}

/**
 * A Go map with case-sensitive keys. null unsets it, and a repeated map adds to the earlier one.
 */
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
        const key = json.name();
        const entry = exact.get(key) ?? folded.get(fold(key));
        if (entry === undefined) {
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
