/**
 * Finds the subjects in the claims of one JWT that lie within one another. An untrusted JWT can have
 * thousands, so each distinct subject is looked up once in an index of the wildcard subjects.
 */
import type { Latin1 } from "../../core/bytes/ascii.ts";
import { PatternIndex } from "../../core/subject/pattern-index.ts";
import { areTokensWithin, hasWildcard } from "../../core/subject/subject.ts";

/** Positions in the list of subjects. Infinity means that there is none. */
export interface Overlap {
  /** The first other subject that is a subset of this one, or equal to it. */
  readonly narrower: number;
  /** The first other subject that is a superset of this one, or equal to it. */
  readonly wider: number;
}

/** A distinct subject. Its `narrower` and `wider` leave out its own repetitions. */
interface Pattern {
  readonly tokens: readonly string[];
  readonly positions: number[];
  narrower: number;
  wider: number;
}

export function overlapsOf(subjects: readonly string[]): Overlap[] {
  const byText = new Map<string, Pattern>();
  const wild = new PatternIndex<Pattern>();
  const patterns = subjects.map((text, at) => {
    let pattern = byText.get(text);
    if (pattern === undefined) {
      pattern = { tokens: text.split("."), positions: [], narrower: Infinity, wider: Infinity };
      byText.set(text, pattern);
      if (hasWildcard(text)) wild.set(pattern, [text]);
    }
    pattern.positions.push(at);
    return pattern;
  });
  for (const [text, narrow] of byText) {
    // Every superset matches the subject, if the subject's own wildcards are read as literals.
    for (const wide of wild.matching(text as Latin1)) {
      if (wide === narrow || !areTokensWithin(narrow.tokens, wide.tokens)) continue;
      wide.narrower = Math.min(wide.narrower, narrow.positions[0] as number);
      narrow.wider = Math.min(narrow.wider, wide.positions[0] as number);
    }
  }
  return patterns.map(({ positions, narrower, wider }, at) => {
    const equal = positions[positions[0] === at ? 1 : 0] ?? Infinity;
    return { narrower: Math.min(narrower, equal), wider: Math.min(wider, equal) };
  });
}
