/**
 * The JSON types of JetStream's requests and configs, on the core's codec. Decoded values are plain
 * objects with their wire names and with every member present.
 */
import { json, JsonCursor, JsonFault, parseJson } from "../../core/index.ts";
import { apiError } from "./errors.ts";
import { normalizeTime } from "./time.ts";

export type Codec<T> = json.JsonType<T>;
export type Decoded<C> = json.ValueOf<C>;
export type Decode = <T>(source: string, codec: Codec<T>) => T;
type UnknownMember = JsonCursor["unknownMember"];

export const bool = json.bool;
export const int32 = json.int32;
export const int64 = json.int64;
export const omit = json.omit;
export const optional = json.optional;
export const record = json.record;
export const uint64 = json.uint64;
export const text = json.string;
export const mapOf = json.sortedMapOf;
export const listOf = <T>(item: Codec<T>): Codec<readonly T[]> => json.listOf(item, "slice");
/** Nanoseconds. */
export const duration = json.integer("time.Duration", -(2n ** 63n), 2n ** 63n - 1n);

/** RFC 3339 text in its normal form; see `parseTime`. Mostly used as `optional(time)`. */
export const time = json.scalar("time.Time", "0001-01-01T00:00:00Z", (cursor): string => {
  if (cursor.kind() !== "string")
    throw new JsonFault("Time.UnmarshalJSON: input is not a JSON string");
  const given = cursor.string();
  const normal = normalizeTime(given);
  if (normal !== null) return normal;
  throw new JsonFault(`parsing time ${JSON.stringify(given.slice(0, 64))} as RFC 3339`);
});

/** One of `values`; the first is the zero value. `normalize` maps other accepted spellings. */
export function oneOf<const V extends string>(
  values: readonly [V, ...V[]],
  normalize: (given: string) => string = (given) => given,
): Codec<V> {
  return json.scalar("string", values[0], (cursor) => {
    const source = cursor.any();
    const given = source.startsWith('"') ? normalize(source.slice(1, -1)) : null;
    const value = values.find((candidate) => candidate === given);
    if (value !== undefined) return value;
    throw new JsonFault(`can not unmarshal ${JSON.stringify(source.slice(0, 64))}`);
  });
}

/** The strict way to treat an unknown member. */
export function refuseUnknown(name: string): never {
  throw new JsonFault(`json: unknown field ${JSON.stringify(name.slice(0, 256))}`);
}

/** Decodes one JSON value and throws error 10025 if it does not fit. Lenient by default. */
export function decode<T>(source: string, codec: Codec<T>, unknown: UnknownMember = null): T {
  return decodeValues([source], codec, unknown);
}

/** As `decode`, for API requests: of several values in a row, later ones override earlier ones. */
export function decodeSequence<T>(source: string, codec: Codec<T>, unknown: UnknownMember): T {
  return decodeValues(splitValues(source), codec, unknown);
}

function decodeValues<T>(sources: Iterable<string>, codec: Codec<T>, unknown: UnknownMember): T {
  let value: T | undefined;
  try {
    for (const source of sources) {
      if (!parseJson(source).ok) {
        throw new JsonFault(source.trim() === "" ? "unexpected end of JSON input" : "syntax error");
      }
      const cursor = new JsonCursor(source, false);
      cursor.unknownMember = unknown;
      value = codec.read(cursor, value);
    }
  } catch (cause) {
    throw cause instanceof JsonFault ? apiError("invalidJSON", cause.message) : cause;
  }
  return value ?? codec.zero();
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
