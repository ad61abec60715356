/**
 * JSON as operators' tools expect it from a NATS server: members in the order they are given, zero values left
 * out where the contract says so, and the characters `<`, `>`, `&` escaped.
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

/** The value, or undefined (so that the member is left out) where it is a zero value. */
export function omit<T extends Json>(value: T | undefined): T | undefined {
  if (value === undefined || value === null || value === "" || value === 0 || value === false) {
    return undefined;
  }
  if (typeof value === "object" && Object.keys(value).length === 0) return undefined;
  return value;
}

/** Written as the largest `uint64`. */
export const MAX_UINT64 = 2 ** 64;
/** The largest `uint64` and `int64` as JavaScript rounds them. Go's decoder refuses those digits. */
const ROUNDED_LIMIT = /(?:18446744073709552|9223372036854776)000(?<=[^\\]": ?\d+)(?!\d)/g;
const exactLimit = (rounded: string): string =>
  rounded.startsWith("1") ? "18446744073709551615" : "9223372036854775807";

/** `indent` spaces per level; 0 is compact. */
export function encodeJson(value: Json, indent: number): string {
  const text = goJson(value, indent);
  return text.replace(ROUNDED_LIMIT, exactLimit);
}

/** Items of lists, however deep they stand, that are encoded at once. */
const ITEMS_AT_ONCE = 128;

/** Whether a value is better encoded piece by piece. */
function isLong(value: Json): boolean {
  return itemsOf(value, ITEMS_AT_ONCE) > ITEMS_AT_ONCE;
}

/** How many items the lists in a value have; counted no further than a bit above `most`. */
function itemsOf(value: Json | undefined, most: number): number {
  // A long text takes as long as many short ones.
  if (typeof value === "string") return value.length >> 7;
  if (typeof value !== "object" || value === null) return 0;
  let count = 0;
  if (isList(value)) {
    count = value.length;
    for (let at = 0; at < value.length && count <= most; at++)
      count += itemsOf(value[at], most - count);
  } else for (const name in value) if (count <= most) count += itemsOf(value[name], most - count);
  return count;
}

/** What `encodeJson` makes, in pieces that each take little time. `depth`: how deep the value stands in another one. */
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

/** How far a list is encoded at once from here on; not at all where the next item is long itself. */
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

/** Indented as it is inside of `depth` lists. */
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
