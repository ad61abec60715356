/**
 * Values by subject patterns, such as streams, consumers or exports. A search costs as much as the
 * patterns near it, and never much more than a visit of all values.
 *
 * A search returns candidates, which the caller must check: the trie needs a node per token, so very
 * many or very deep patterns are widened. A search must use the encoding of the stored patterns.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";
import { Sublist, trieBytes } from "./sublist.ts";

const MAX_PATTERNS = 1024;
const MAX_TOKENS = 16;
/** Up to this many values, checking each one is cheaper than a search. */
const MAX_SCANNED = 16;

/** Patterns that cover these. Nothing follows a `>`, even if the pattern was not valid. */
function keysOf(patterns: readonly string[]): Latin1[] {
  if (patterns.length > MAX_PATTERNS) return [">" as Latin1];
  const keys = patterns.map((pattern) => {
    const tokens = pattern.split(".", MAX_TOKENS + 1).fill(">", MAX_TOKENS);
    return tokens.slice(0, tokens.indexOf(">") + 1 || tokens.length).join(".") as Latin1;
  });
  return [...new Set(keys)];
}

/** An upper estimate of the memory that the index needs for a value's patterns. */
export function indexBytes(patterns: readonly string[]): number {
  return keysOf(patterns).reduce((sum, key) => sum + trieBytes(key), 0);
}

interface Entry<T> {
  readonly value: T;
  readonly keys: readonly Latin1[];
  readonly position: number;
}

export class PatternIndex<T> {
  readonly #entries = new Map<T, Entry<T>>();
  readonly #trie = new Sublist<Entry<T>>(Number, () => true);
  #added = 0;

  /** Adds a value after all others. If it was there before, it loses its earlier patterns. */
  set(value: T, patterns: readonly string[]): void {
    this.delete(value);
    const entry = { value, keys: keysOf(patterns), position: this.#added++ };
    this.#entries.set(value, entry);
    for (const key of entry.keys) this.#trie.insert(key, entry);
  }

  delete(value: T): void {
    const entry = this.#entries.get(value);
    if (entry === undefined) return;
    this.#entries.delete(value);
    for (const key of entry.keys) this.#trie.remove(key, entry);
  }

  /** HOT PATH. At least the values that match a subject without empty tokens, each once. */
  matching(subject: Latin1): T[] {
    const buckets = this.#trie.buckets(subject);
    const found: T[] = [];
    for (const { values } of buckets) for (const { value } of values) found.push(value);
    return buckets.length > 1 ? [...new Set(found)] : found;
  }

  /** At least the values with a pattern that overlaps one of these, in the order of their addition. */
  overlapping(patterns: readonly string[]): T[] {
    const { size } = this.#entries;
    const found = size > MAX_SCANNED ? this.#search(patterns, size) : null;
    if (found !== null) return found.map(({ value }) => value);
    effort.steps += size;
    return [...this.#entries.keys()];
  }

  /** Returns null once the search has taken `limit` steps, as wide patterns do. */
  #search(patterns: readonly string[], limit: number): Entry<T>[] | null {
    const found = new Set<Entry<T>>();
    let steps = 0;
    for (const key of keysOf(patterns)) {
      for (const entry of this.#trie.overlapping(key)) {
        effort.steps++;
        if (++steps > limit) return null;
        if (entry !== null) found.add(entry);
      }
    }
    return [...found].sort((a, b) => a.position - b.position);
  }
}

const indexes = new WeakMap<readonly unknown[], PatternIndex<unknown>>();

/**
 * At least the items whose subject overlaps a pattern, in the list's order. A long list keeps its
 * index, so neither the list nor a subject may change.
 */
export function itemsNear<T extends { readonly subject: string }>(
  list: readonly T[],
  pattern: string,
): readonly T[] {
  if (list.length <= MAX_SCANNED) return list;
  let index = indexes.get(list);
  if (index === undefined) {
    indexes.set(list, (index = new PatternIndex()));
    for (const item of list) index.set(item, [item.subject]);
  }
  return index.overlapping([pattern]) as T[];
}
