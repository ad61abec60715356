/**
 * Encodes monitoring JSON as nats-server does: members in the given order, optional zero values
 * omitted, and `<`, `>` and `&` escaped. Large values are encoded in chunks.
 */
import { goJson } from "../core/index.ts";

export type Json =
  | string
  | number
  | boolean
  | null
  | readonly Json[]
  | { readonly [name: string]: Json | undefined };

export type JsonObject = { readonly [name: string]: Json | undefined };

/**
 * Go's `omitempty`: returns undefined for a zero or empty value, so that the member is left out.
 */
export function omit<T extends Json>(value: T | undefined): T | undefined {
  if (value === undefined || value === null || value === "" || value === 0 || value === false) {
    return undefined;
  }
  if (typeof value === "object" && Object.keys(value).length === 0) return undefined;
  return value;
}

/** Written as the largest `uint64`. */
export const MAX_UINT64 = 2 ** 64;
/** Matches the largest `uint64` and `int64` as JavaScript rounds them, which overflows in Go. */
const ROUNDED_LIMIT = /(?:18446744073709552|9223372036854776)000(?<=[^\\]": ?\d+)(?!\d)/g;
const exactLimit = (rounded: string): string =>
  rounded.startsWith("1") ? "18446744073709551615" : "9223372036854775807";

/** `indent` spaces per level; 0 is compact. */
export function encodeJson(value: Json, indent: number): string {
  const text = goJson(value, indent);
  return text.replace(ROUNDED_LIMIT, exactLimit);
}

/** The number of list items, at any depth, that are encoded in one chunk. */
const ITEMS_AT_ONCE = 128;

/** Whether a value is too large for one chunk. */
function isLong(value: Json): boolean {
  return itemsOf(value, ITEMS_AT_ONCE) > ITEMS_AT_ONCE;
}

/** Counts the list items in a value, stopping soon after `limit`. */
function itemsOf(value: Json | undefined, limit: number): number {
  // Count every 128 characters of a string as one item.
  if (typeof value === "string") return value.length >> 7;
  if (typeof value !== "object" || value === null) return 0;
  let count = 0;
  if (isList(value)) {
    count = value.length;
    for (let at = 0; at < value.length && count <= limit; at++)
      count += itemsOf(value[at], limit - count);
  } else for (const name in value) if (count <= limit) count += itemsOf(value[name], limit - count);
  return count;
}

/** Yields the output of `encodeJson` in small chunks. `depth` is the value's nesting level. */
export function* jsonPieces(value: Json, indent: number, depth = 0): Generator<string> {
  if (typeof value === "string" || !isLong(value)) {
    yield encodeAt(value, indent, depth);
    return;
  }
  const line = (level: number): string => (indent === 0 ? "" : `\n${" ".repeat(level * indent)}`);
  const [first, last] = [line(depth + 1), line(depth)];
  let separator = "";
  if (isList(value)) {
    yield "[";
    for (let at = 0; at < value.length;) {
      const end = endOfPiece(value, at);
      if (end > at)
        yield separator + encodeAt(value.slice(at, end), indent, depth).slice(1, -1 - last.length);
      else {
        yield separator + first;
        yield* jsonPieces(value[at] as Json, indent, depth + 1);
      }
      separator = ",";
      at = Math.max(end, at + 1);
    }
    yield `${last}]`;
    return;
  }
  yield "{";
  for (const [name, member] of Object.entries(value as JsonObject)) {
    if (member === undefined) continue;
    yield `${separator}${first}${encodeJson(name, 0)}:${indent === 0 ? "" : " "}`;
    yield* jsonPieces(member, indent, depth + 1);
    separator = ",";
  }
  yield `${last}}`;
}

/** The end of the chunk that starts at `from`. Equals `from` if that item alone is too large. */
function endOfPiece(list: readonly Json[], from: number): number {
  let at = from;
  for (let left = ITEMS_AT_ONCE; at < list.length; at++) {
    left -= 1 + itemsOf(list[at], left);
    if (left < 0) break;
  }
  return at;
}

function isList(value: Json): value is readonly Json[] {
  return Array.isArray(value);
}

/** Encodes a value with the indentation that it has at nesting level `depth`. */
function encodeAt(value: Json, indent: number, depth: number): string {
  let nested = value;
  let [before, after] = [0, 0];
  for (let level = 0; level < depth; level++) {
    nested = [nested];
    before += indent === 0 ? 1 : 2 + (level + 1) * indent;
    after += indent === 0 ? 1 : 2 + level * indent;
  }
  const text = encodeJson(nested, indent);
  return text.slice(before, text.length - after);
}

/** A map as an object with sorted keys. */
export function sortedObject<T extends Json>(entries: Iterable<readonly [string, T]>): JsonObject {
  return Object.fromEntries([...entries].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)));
}
