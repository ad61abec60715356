/** A set of subject patterns that remembers its verdict for recently seen subjects. */
import { effort, type HashKey, hasWildcard, isSubset, type Latin1 } from "../../core/index.ts";
import type { StoreFilter } from "./message-store.ts";
import { ANY_TOKEN, hashPattern, hashTokens, tokenHashes } from "./token-index.ts";

const MAX_CACHED = 4096;
const MAX_CACHED_LENGTH = 128;
/** Up to this many patterns are compared one by one. */
const MAX_COMPARED = 4;
const DOT = 46;
const STAR = 42;
const GREATER = 62;

/**
 * Recent verdicts of all sets, so that the cache does not grow with the number of consumers. A verdict
 * is the set's serial number, negated for a mismatch. The name detects collisions and reused ids.
 */
const cachedNames = Array.from({ length: MAX_CACHED }, () => "");
const cachedVerdicts = new Float64Array(MAX_CACHED);
let lastSerial = 0;

function matchesPattern(pattern: string, subject: string): boolean {
  effort.steps++;
  // Only a wildcard that matches an empty token takes fewer characters than it has.
  if (pattern.length > 2 * subject.length) return false;
  effort.steps += subject.length >> 4;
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

function matchesAny(patterns: readonly string[], subject: string): boolean {
  for (const pattern of patterns) if (matchesPattern(pattern, subject)) return true;
  return false;
}

/** The literal token that has the fewest patterns so far, or `ANY_TOKEN` if there is none. */
function leastUsed(byToken: ReadonlyMap<number, readonly Latin1[]>, hashes: number[]): number {
  let best = ANY_TOKEN;
  for (let depth = hashes.length - 1, fewest = Infinity; depth >= 0 && fewest > 0; depth--) {
    const hash = hashes[depth] as number;
    const count = hash === ANY_TOKEN ? Infinity : (byToken.get(hash)?.length ?? 0);
    if (count < fewest) best = hash;
    fewest = Math.min(fewest, count);
  }
  return best;
}

export class PatternSet implements StoreFilter {
  readonly patterns: readonly Latin1[];
  /** Whether no pattern has a wildcard. */
  readonly isLiteral: boolean;

  readonly #key: HashKey;
  /** The patterns that every subject is compared with. */
  readonly #compared: readonly Latin1[];
  /** The others, each under the hash of one literal token that few patterns share. */
  readonly #byToken: Map<number, Latin1[]> | null = null;
  #hashes: number[][] | null = null;
  readonly #serial = ++lastSerial;

  constructor(key: HashKey, patterns: readonly Latin1[]) {
    this.#key = key;
    this.patterns = this.#compared = patterns.length === 1 ? patterns : [...new Set(patterns)];
    this.isLiteral = !patterns.some(hasWildcard);
    if (patterns.length <= MAX_COMPARED) return;
    const byToken = (this.#byToken = new Map<number, Latin1[]>());
    for (const pattern of this.patterns) {
      const hash = leastUsed(byToken, hashPattern(key, pattern));
      const group = byToken.get(hash);
      if (group === undefined) byToken.set(hash, [pattern]);
      else group.push(pattern);
    }
    this.#compared = byToken.get(ANY_TOKEN) ?? [];
  }

  /** The patterns in the form that `TokenIndex` looks up. */
  get hashes(): readonly (readonly number[])[] {
    return (this.#hashes ??= this.patterns.map((pattern) => hashPattern(this.#key, pattern)));
  }

  matches(subject: Latin1): boolean {
    if (this.isLiteral && this.#byToken === null) return this.patterns.includes(subject);
    if (matchesAny(this.#compared, subject)) return true;
    if (this.#byToken === null) return false;
    for (let depth = hashTokens(this.#key, subject) - 1; depth >= 0; depth--) {
      effort.steps++;
      const group = this.#byToken.get(tokenHashes[depth] as number);
      if (group !== undefined && matchesAny(group, subject)) return true;
    }
    return false;
  }

  /** `matches` for an interned subject. */
  matchesId(id: number, subject: Latin1): boolean {
    // The cache would keep a long subject in memory after its last message is gone.
    if (subject.length > MAX_CACHED_LENGTH) return this.matches(subject);
    const serial = this.#serial;
    const slot = (id + Math.imul(61, serial)) & (MAX_CACHED - 1);
    if (cachedNames[slot] !== subject || Math.abs(cachedVerdicts[slot] as number) !== serial) {
      cachedNames[slot] = subject;
      cachedVerdicts[slot] = this.matches(subject) ? serial : -serial;
    }
    return cachedVerdicts[slot] === serial;
  }

  hasWiderThan(pattern: Latin1): boolean {
    const hashes = hashPattern(this.#key, pattern).filter((hash) => hash !== ANY_TOKEN);
    return [this.#compared, ...hashes.map((hash) => this.#byToken?.get(hash) ?? [])].some((group) =>
      group.some(
        (other) => other !== pattern && matchesPattern(other, pattern) && isSubset(pattern, other),
      ),
    );
  }
}
