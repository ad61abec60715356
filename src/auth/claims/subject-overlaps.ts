/**
 * Finds overlapping subjects in the claims of one JWT. An untrusted JWT can have thousands, so each
 * is split once, and only wildcard subjects are compared with all the others.
 */
import { areTokensWithin, hasWildcard } from "../../core/subject/subject.ts";

export interface Pattern {
  readonly text: string;
  readonly tokens: readonly string[];
  readonly isWild: boolean;
}

export class Patterns {
  readonly #all: Pattern[] = [];
  readonly #wild: Pattern[] = [];
  readonly #byText = new Map<string, Pattern[]>();

  add(text: string): Pattern {
    const pattern = { text, tokens: text.split("."), isWild: hasWildcard(text) };
    this.#all.push(pattern);
    if (pattern.isWild) this.#wild.push(pattern);
    const equal = this.#byText.get(text);
    if (equal === undefined) this.#byText.set(text, [pattern]);
    else equal.push(pattern);
    return pattern;
  }

  /** Finds another pattern that is a subset of `wide`. */
  within(wide: Pattern): Pattern | undefined {
    const others = wide.isWild ? this.#all : (this.#byText.get(wide.text) ?? []);
    return others.find((other) => other !== wide && areTokensWithin(other.tokens, wide.tokens));
  }

  /** Finds another pattern that is a subset or a superset of `pattern`. */
  overlapping(pattern: Pattern): Pattern | undefined {
    const wider = (other: Pattern): boolean =>
      other !== pattern && areTokensWithin(pattern.tokens, other.tokens);
    return this.within(pattern) ?? this.#wild.find(wider);
  }
}
