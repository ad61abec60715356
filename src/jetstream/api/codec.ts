/**
 * Table-driven JSON for requests and configs, read as Go reads a struct: member names match in
 * any letter case, null leaves the zero value, and a value of another type is an error.
 *
 * Decoded values are plain objects with their wire names and with every member present. Durations
 * are nanoseconds. Integers are numbers; beyond 2^53 they are rounded, but stay within their type.
 */
import { JsonFault, JsonCursor, parseJson } from "../../core/index.ts";
import { apiError } from "../errors.ts";
import { normalizeTime } from "../time.ts";
import type { Json, JsonObject } from "./json-write.ts";

export interface Codec<T> {
  zero(): T;
  /** Reads the next value, which is not null, over the previous one. */
  read(json: JsonCursor, before: T, unknownMember: UnknownMember): T;
  write(value: T): Json;
  /** Whether a record leaves the value out when it is written. */
  isOmitted?(value: T): boolean;
}

/** Called for each member that a record does not have. It throws in strict mode. */
export type UnknownMember = (name: string) => void;

export type Decoded<C> = C extends Codec<infer T> ? T : never;

type Members = Readonly<Record<string, Codec<unknown>>>;
type RecordOf<M extends Members> = { -readonly [Name in keyof M]: Decoded<M[Name]> };

export interface RecordCodec<M extends Members> extends Codec<RecordOf<M>> {
  readonly members: M;
  write(value: RecordOf<M>): JsonObject;
}

function expect(json: JsonCursor, kind: string, type: string): void {
  if (json.kind() !== kind) throw json.fault(type);
}

function readValue<T>(codec: Codec<T>, json: JsonCursor, before: T, unknown: UnknownMember): T {
  if (!json.passNull()) return codec.read(json, before, unknown);
  // Null clears lists, maps and optional values, and leaves everything else as it is.
  const zero = codec.zero();
  return zero === undefined || Array.isArray(zero) || zero instanceof Map ? zero : before;
}

export const text: Codec<string> = {
  zero: () => "",
  read(json) {
    expect(json, "string", "string");
    return json.string();
  },
  write: (value) => value,
};

export const bool: Codec<boolean> = {
  zero: () => false,
  read(json) {
    expect(json, "bool", "bool");
    return json.literal() === "true";
  },
  write: (value) => value,
};

function integer(type: string, min: bigint, max: bigint): Codec<number> {
  const pattern = min < 0n ? /^-?\d{1,20}$/ : /^\d{1,20}$/;
  return {
    zero: () => 0,
    read(json) {
      expect(json, "number", type);
      const digits = json.literal();
      if (!pattern.test(digits) || BigInt(digits) < min || BigInt(digits) > max) {
        throw json.fault(type, `number ${digits.slice(0, 32)}`);
      }
      return Number(digits) + 0;
    },
    write(value) {
      if (value >= Number(max)) return max;
      return value <= Number(min) ? min : value;
    },
  };
}

export const int32 = integer("int32", -(2n ** 31n), 2n ** 31n - 1n);
export const int64 = integer("int64", -(2n ** 63n), 2n ** 63n - 1n);
export const uint64 = integer("uint64", 0n, 2n ** 64n - 1n);
/** Nanoseconds. */
export const duration = integer("time.Duration", -(2n ** 63n), 2n ** 63n - 1n);

/** RFC 3339 text in its normal form; see `parseTime`. Mostly used as `optional(time)`. */
export const time: Codec<string> = {
  zero: () => "0001-01-01T00:00:00Z",
  read(json) {
    if (json.kind() !== "string") {
      throw new JsonFault("Time.UnmarshalJSON: input is not a JSON string");
    }
    const given = json.string();
    const normal = normalizeTime(given);
    if (normal !== null) return normal;
    throw new JsonFault(`parsing time ${JSON.stringify(given.slice(0, 64))} as RFC 3339`);
  },
  write: (value) => value,
};

/** One of `values`; the first is the zero value. `normalize` maps other accepted spellings. */
export function oneOf<const V extends string>(
  values: readonly [V, ...V[]],
  normalize: (given: string) => string = (given) => given,
): Codec<V> {
  return {
    zero: () => values[0],
    read(json) {
      const source = json.any();
      const given = source.startsWith('"') ? normalize(source.slice(1, -1)) : null;
      const value = values.find((candidate) => candidate === given);
      if (value !== undefined) return value;
      throw new JsonFault(`can not unmarshal ${JSON.stringify(source.slice(0, 64))}`);
    },
    write: (value) => value,
  };
}

export function listOf<T>(item: Codec<T>): Codec<readonly T[]> {
  return {
    zero: () => [],
    read(json, _before, unknown) {
      expect(json, "array", "slice");
      const items: T[] = [];
      for (json.open(); json.more(); ) items.push(readValue(item, json, item.zero(), unknown));
      return items;
    },
    write: (items) => items.map((value) => item.write(value)),
  };
}

/** Written with sorted keys. */
export function mapOf<T>(item: Codec<T>): Codec<ReadonlyMap<string, T>> {
  return {
    zero: () => new Map(),
    read(json, before, unknown) {
      expect(json, "object", "map");
      // The map is from `zero`, so nobody else has it yet.
      const map = before as Map<string, T>;
      for (json.open(); json.more(); ) {
        map.set(json.name(), readValue(item, json, item.zero(), unknown));
      }
      return map;
    },
    write: (map) =>
      new Map(
        [...map].sort(([a], [b]) => (a < b ? -1 : 1)).map(([key, value]) => [key, item.write(value)]),
      ),
  };
}

/** Go's pointer: `undefined` when absent or null, and then left out. */
export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    zero: () => undefined,
    read: (json, before, unknown) => codec.read(json, before ?? codec.zero(), unknown),
    write: (value) => (value === undefined ? null : codec.write(value)),
    isOmitted: (value) => value === undefined,
  };
}

/** Go's `omitempty`: the zero value, an empty list and an empty map are left out. */
export function omit<T>(codec: Codec<T>): Codec<T> {
  const zero = codec.zero();
  return {
    ...codec,
    isOmitted: (value) =>
      value === zero ||
      (Array.isArray(value) && value.length === 0) ||
      (value instanceof Map && value.size === 0),
  };
}

/** An object whose members are written in the order of the table. Names must be lower case. */
export function record<const M extends Members>(name: string, members: M): RecordCodec<M> {
  const table = new Map(Object.entries(members));
  return {
    members,
    zero: () =>
      Object.fromEntries([...table].map(([member, codec]) => [member, codec.zero()])) as RecordOf<M>,
    read(json, before, unknown) {
      expect(json, "object", name);
      const values = before as Record<string, unknown>;
      for (json.open(); json.more(); ) {
        const given = json.name();
        const member = given.toLowerCase();
        const codec = table.get(member);
        if (codec === undefined) {
          unknown(given);
          json.any();
          continue;
        }
        json.enter(name, member);
        values[member] = readValue(codec, json, values[member], unknown);
        json.leave();
      }
      return before;
    },
    write(value) {
      const written: Record<string, Json> = {};
      for (const [member, codec] of table) {
        const item = (value as Record<string, unknown>)[member];
        if (codec.isOmitted?.(item) !== true) written[member] = codec.write(item);
      }
      return written;
    },
  };
}

/** The strict way to treat an unknown member. */
export function refuseUnknown(name: string): never {
  throw new JsonFault(`json: unknown field ${JSON.stringify(name.slice(0, 256))}`);
}

/** Decodes one JSON value and throws error 10025 if it does not fit. Lenient by default. */
export function decode<T>(source: string, codec: Codec<T>, unknown: UnknownMember = () => {}): T {
  return decodeValues([source], codec, unknown);
}

/** As `decode`, for API requests: of several values in a row, later ones override earlier ones. */
export function decodeSequence<T>(source: string, codec: Codec<T>, unknown: UnknownMember): T {
  return decodeValues(splitValues(source), codec, unknown);
}

function decodeValues<T>(sources: Iterable<string>, codec: Codec<T>, unknown: UnknownMember): T {
  let value = codec.zero();
  try {
    for (const source of sources) {
      if (!parseJson(source).ok) {
        throw new JsonFault(source.trim() === "" ? "unexpected end of JSON input" : "syntax error");
      }
      value = readValue(codec, new JsonCursor(source, false), value, unknown);
    }
  } catch (cause) {
    throw cause instanceof JsonFault ? apiError("invalidJSON", cause.message) : cause;
  }
  return value;
}

/** Cuts after each object or list at the top level. */
function* splitValues(source: string): Generator<string> {
  let start = 0;
  let depth = 0;
  let inString = false;
  for (let at = 0; at < source.length; at++) {
    const char = source[at];
    if (inString) {
      if (char === "\\") at++;
      else if (char === '"') inString = false;
    } else if (char === '"') inString = true;
    else if (char === "{" || char === "[") depth++;
    else if ((char === "}" || char === "]") && --depth === 0) {
      yield source.slice(start, at + 1);
      start = at + 1;
    }
  }
  if (depth > 0) throw new JsonFault("unexpected EOF");
  if (source.slice(start).trim() !== "") yield source.slice(start);
}
