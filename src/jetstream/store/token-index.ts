/**
 * HOT PATH for a new subject. Finds the subjects that may match a pattern, by the hashes of their
 * tokens. A lookup follows the pattern's rarest literal token, wherever its wildcards are, and the
 * caller compares each candidate with the pattern.
 *
 * Subject ids are grouped into pages, and a page has one hash table for each token position. The
 * tables have a fixed size, so they are never rebuilt, and they take 8 bytes per token.
 */
import { effort, type HashKey, hashStep } from "../../core/index.ts";

export const PAGE_SIZE = 4096;
/** Later tokens are not indexed, so a very deep subject costs no more than this many. */
const MAX_DEPTH = 32;
/** Stands for a wildcard among the hashes of a pattern. */
export const ANY_TOKEN = -1;

/** The columns of a table. A bucket is a doubly linked list of `id % PAGE_SIZE + 1`. */
const HEAD = 0;
const COUNT = PAGE_SIZE;
const NEXT = 2 * PAGE_SIZE;
const PREVIOUS = 3 * PAGE_SIZE + 1;
const TABLE_LENGTH = 4 * PAGE_SIZE + 2;
const DOT = 46;

/** The result of the last `hashTokens`. */
export const tokenHashes = new Int32Array(MAX_DEPTH);

/** Hashes each indexed token together with its position, and returns their number. */
export function hashTokens(key: HashKey, subject: string): number {
  let depth = 0;
  let hash = key[0] as number;
  let at = 0;
  for (; at <= subject.length && depth < MAX_DEPTH; at++) {
    const code = at < subject.length ? subject.charCodeAt(at) : DOT;
    if (code !== DOT) hash = hashStep(key, hash, code);
    else {
      tokenHashes[depth++] = (hash ^ (hash >>> 15)) & 0x3fff_ffff;
      hash = key[depth] as number;
    }
  }
  effort.steps += at >> 4;
  return depth;
}

/** The hash of each indexed token of a pattern, or `ANY_TOKEN`. */
export function hashPattern(key: HashKey, pattern: string): number[] {
  const tokens = pattern.split(".", hashTokens(key, pattern));
  tokens.length = tokens.indexOf(">") + 1 || tokens.length;
  effort.steps += tokens.length;
  return tokens.map((token, depth) =>
    token === "*" || token === ">" ? ANY_TOKEN : (tokenHashes[depth] as number),
  );
}

export class TokenIndex {
  readonly #key: HashKey;
  /** By page and token position. */
  readonly #tables: Uint16Array[][] = [];

  constructor(key: HashKey) {
    this.#key = key;
  }

  add(id: number, subject: string): void {
    const tables = (this.#tables[Math.floor(id / PAGE_SIZE)] ??= []);
    const entry = (id % PAGE_SIZE) + 1;
    for (let depth = 0, end = hashTokens(this.#key, subject); depth < end; depth++) {
      const table = (tables[depth] ??= new Uint16Array(TABLE_LENGTH));
      const bucket = (tokenHashes[depth] as number) % PAGE_SIZE;
      const head = table[HEAD + bucket] as number;
      table[NEXT + entry] = head;
      table[PREVIOUS + entry] = 0;
      table[PREVIOUS + head] = table[HEAD + bucket] = entry;
      table[COUNT + bucket] = (table[COUNT + bucket] as number) + 1;
    }
  }

  delete(id: number, subject: string): void {
    const tables = this.#tables[Math.floor(id / PAGE_SIZE)] as Uint16Array[];
    const entry = (id % PAGE_SIZE) + 1;
    for (let depth = 0, end = hashTokens(this.#key, subject); depth < end; depth++) {
      const table = tables[depth] as Uint16Array;
      const bucket = (tokenHashes[depth] as number) % PAGE_SIZE;
      const previous = table[PREVIOUS + entry] as number;
      const next = table[NEXT + entry] as number;
      table[previous === 0 ? HEAD + bucket : NEXT + previous] = next;
      table[PREVIOUS + next] = previous;
      table[COUNT + bucket] = (table[COUNT + bucket] as number) - 1;
    }
  }

  /**
   * The ids of a page that may match one of the hashed patterns, ascending and possibly repeated.
   * Null if there are more than `max`, or if a pattern has no literal token.
   */
  candidates(page: number, patterns: readonly (readonly number[])[], max: number): number[] | null {
    const tables = this.#tables[page] ?? [];
    const ids: number[] = [];
    for (const hashes of patterns) {
      effort.steps += 1 + (hashes.length >> 2);
      if (hashes.length > tables.length) continue;
      let rarest: Uint16Array | null = null;
      let entry = 0;
      let fewest = max - ids.length;
      for (let depth = 0; depth < hashes.length; depth++) {
        if (hashes[depth] === ANY_TOKEN) continue;
        const table = tables[depth] as Uint16Array;
        const bucket = (hashes[depth] as number) % PAGE_SIZE;
        if ((table[COUNT + bucket] as number) > fewest) continue;
        rarest = table;
        entry = table[HEAD + bucket] as number;
        fewest = table[COUNT + bucket] as number;
      }
      if (rarest === null) return null;
      for (; entry !== 0; entry = rarest[NEXT + entry] as number) {
        ids.push(page * PAGE_SIZE + entry - 1);
      }
    }
    return ids.length < 2 ? ids : ids.sort((a, b) => a - b);
  }
}
