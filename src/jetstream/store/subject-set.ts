/** A set of subject patterns that remembers its verdict for recently seen subjects. */
import { hasWildcard, type Latin1 } from "../../core/index.ts";
import type { StoreFilter } from "./message-store.ts";

const MAX_CACHED = 1024;
const DOT = 46;
const STAR = 42;
const GREATER = 62;

function matchesPattern(pattern: string, subject: string): boolean {
  let at = 0;
  for (let i = 0; i < pattern.length; i++) {
    const code = pattern.charCodeAt(i);
    const isWildcard =
      (code === STAR || code === GREATER) &&
      (i === 0 || pattern.charCodeAt(i - 1) === DOT) &&
      (i + 1 === pattern.length || pattern.charCodeAt(i + 1) === DOT);
    if (at === subject.length) return false;
    if (!isWildcard) {
      if (subject.charCodeAt(at++) !== code) return false;
    } else if (code === GREATER) return true;
    else while (at < subject.length && subject.charCodeAt(at) !== DOT) at++;
  }
  return at === subject.length;
}

export class SubjectSet implements StoreFilter {
  readonly patterns: readonly Latin1[];
  /** The subjects, if no pattern has a wildcard. */
  readonly literals: readonly Latin1[] | null;

  /** Null for a single pattern, which needs no table. */
  readonly #literals: ReadonlySet<Latin1> | null;
  readonly #wildcards: readonly Latin1[];
  /** Indexed by the low bits of a subject's id. The name detects collisions and reused ids. */
  #cachedNames: string[] = [];
  #cachedVerdicts: boolean[] = [];

  constructor(patterns: readonly Latin1[]) {
    this.patterns = patterns;
    this.#wildcards = patterns.filter(hasWildcard);
    const literals = new Set(patterns.filter((pattern) => !hasWildcard(pattern)));
    this.#literals = patterns.length === 1 ? null : literals;
    this.literals = this.#wildcards.length === 0 ? [...literals] : null;
  }

  matches(subject: Latin1): boolean {
    for (const pattern of this.#wildcards) if (matchesPattern(pattern, subject)) return true;
    if (this.#literals === null) return this.literals?.[0] === subject;
    return this.#literals.size > 0 && this.#literals.has(subject);
  }

  /** `matches` for an interned subject. */
  matchesId(id: number, subject: Latin1): boolean {
    const slot = id % MAX_CACHED;
    if (this.#cachedNames[slot] === subject) return this.#cachedVerdicts[slot] as boolean;
    while (this.#cachedNames.length <= slot) {
      this.#cachedNames.push("");
      this.#cachedVerdicts.push(false);
    }
    this.#cachedNames[slot] = subject;
    return (this.#cachedVerdicts[slot] = this.matches(subject));
  }
}
