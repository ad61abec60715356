/**
 * Compiles and applies subject transforms, which have a source pattern and a destination template.
 * Mappings may use all functions. Imports (`strict`) may use only `wildcard`, and must use every
 * wildcard of the source.
 *
 * Subjects are `Latin1`, so lengths and positions count bytes. Callers cache the results.
 */
import { type Latin1, latin1Bytes, utf8ToLatin1 } from "../bytes/ascii.ts";
import { fnv1a } from "./hash.ts";
import { isValidSubject } from "./subject.ts";
import {
  cutToken,
  faultOf,
  parseTransformToken,
  type TransformFault,
  type TransformToken,
} from "./transform-token.ts";

/**
 * The maximum result length for a subject of `length` under the `renamed_subject` limit. A subject
 * that is already longer may gain a prefix but not multiply, because transforms can be chained.
 */
export const longestRenamed = (length: number, limit: number): number =>
  Math.max(limit, length + (limit >> 2));

export class SubjectTransform {
  readonly source: string;
  readonly destination: string;
  /** False if the destination uses `{{random}}`, so results must not be cached. */
  readonly isConstant: boolean;
  readonly #from: readonly string[];
  readonly #to: readonly TransformToken[];
  /** Index in the source of its n-th `*`. */
  readonly #wildcards: readonly number[];

  constructor(source: string, destination: string, to: readonly TransformToken[]) {
    this.source = source;
    this.destination = destination;
    this.#from = utf8ToLatin1(source).split(".");
    this.#to = to;
    this.#wildcards = this.#from.flatMap((token, i) => (token === "*" ? [i] : []));
    this.isConstant = to.every((token) => token.kind !== "random");
  }

  /**
   * Transforms a subject that matches the source. A destination can repeat a token many times, so
   * this returns null if the result exceeds `limit` or its functions would read twice that length.
   */
  apply(subject: Latin1, random: () => number, limit: number): Latin1 | null {
    const tokens = subject.split(".");
    const made: string[] = [];
    let room = longestRenamed(subject.length, limit) + 1;
    let toRead = 2 * room;
    for (const token of this.#to) {
      toRead -= this.#readBy(token, subject, tokens);
      if (toRead < 0) return null;
      const text = this.#expand(token, subject, tokens, random);
      room -= text.length + 1;
      if (room < 0) return null;
      made.push(text);
    }
    return made.join(".") as Latin1;
  }

  /** The bytes that a function must read, which can be far more than it writes. */
  #readBy(token: TransformToken, subject: string, tokens: readonly string[]): number {
    if (token.kind === "split") return this.#wildcard(token.at, tokens).length;
    if (token.kind !== "partition") return 0;
    if (this.#takesWhole(token.of)) return subject.length;
    return token.of.reduce((sum, number) => sum + this.#wildcard(number, tokens).length, 0);
  }

  #takesWhole(of: readonly number[]): boolean {
    return of.length === 0 || this.#wildcards.length === 0;
  }

  /**
   * Maps a pattern of results back to a pattern of source subjects, or null if there is none. The
   * transform must be strict, and `pattern` must be a subset of its `destinationPattern`.
   */
  reverse(pattern: Latin1): Latin1 | null {
    const tokens = pattern.split(".");
    const found = [...this.#from];
    for (const [i, token] of this.#to.entries()) {
      if (token.kind === "rest") {
        found.pop();
        if (i < tokens.length) found.push(tokens.slice(i).join("."));
        break;
      }
      if (token.kind !== "wildcard") continue;
      const at = this.#wildcards[token.at - 1] ?? 0;
      const wanted = tokens[i] ?? "*";
      if (wanted === "*") continue;
      const known = found[at];
      if (known !== "*" && known !== wanted) return null;
      found[at] = wanted;
    }
    return found.join(".") as Latin1;
  }

  #expand(
    token: TransformToken,
    subject: string,
    tokens: readonly string[],
    random: () => number,
  ): string {
    switch (token.kind) {
      case "literal":
        return token.text;
      case "rest":
        return tokens.slice(this.#from.length - 1).join(".");
      case "random":
        return String(token.ceiling <= 0 ? 0 : Math.floor(random() * token.ceiling));
      case "partition":
        return this.#partition(token.buckets, token.of, subject, tokens);
      case "wildcard":
        return this.#wildcard(token.at, tokens);
      case "split": {
        const pieces = this.#wildcard(token.at, tokens).split(token.delimiter);
        return pieces.filter((piece) => piece !== "").join(".");
      }
      case "cut":
        break;
    }
    return cutToken(token.how, this.#wildcard(token.at, tokens), token.size);
  }

  /** As in nats-server, number 0 stands for the first token of the subject. */
  #wildcard(number: number, tokens: readonly string[]): string {
    return tokens[this.#wildcards[number - 1] ?? 0] ?? "";
  }

  #partition(
    buckets: number,
    of: readonly number[],
    subject: string,
    tokens: readonly string[],
  ): string {
    if (buckets <= 0) return "0";
    const key = this.#takesWhole(of)
      ? subject
      : of.map((number) => this.#wildcard(number, tokens)).join("");
    return String(fnv1a(latin1Bytes(key)) % buckets);
  }
}

/** Compiles a transform, or returns nats-server's error text. */
export function compileTransform(
  source: string,
  destination: string,
  strict: boolean,
): SubjectTransform | TransformFault {
  const src = source === "" ? ">" : source;
  const from = src.split(".");
  const to = destination.split(".");
  const endsOpen = (tokens: readonly string[]): boolean => tokens.at(-1) === ">";
  const valid = isValidSubject(src) && isValidSubject(destination.replaceAll(" ", ""));
  if (!valid || to.includes("*") || endsOpen(from) !== endsOpen(to))
    return { fault: "invalid subject" };
  const wildcards = from.filter((token) => token === "*").length;
  const literal = wildcards === 0 && !endsOpen(from);
  const compiled: TransformToken[] = [];
  let used = 0;
  for (const text of to) {
    const token = parseTransformToken(text);
    if ("fault" in token) return token;
    const problem = checkToken(token, text, { wildcards, literal, strict });
    if (problem !== null) return problem;
    used += positionsOf(token).length;
    compiled.push(token);
  }
  if (strict && !literal && used < wildcards) {
    return faultOf("not using all of the token wildcard(s)", destination);
  }
  return new SubjectTransform(src, destination, compiled);
}

function checkToken(
  token: TransformToken,
  text: string,
  source: { readonly wildcards: number; readonly literal: boolean; readonly strict: boolean },
): TransformFault | null {
  // Spaces are allowed only inside a function. In a result they would break the control line.
  if (token.kind === "literal") return text.includes(" ") ? { fault: "invalid subject" } : null;
  if (token.kind === "rest") return null;
  if (source.literal) {
    if (token.kind === "partition" || token.kind === "random") return null;
    return faultOf("wildcard index out of range", text);
  }
  if (source.strict && token.kind !== "wildcard") {
    const reason = "the only mapping function allowed for import transforms is {{Wildcard()}}";
    return faultOf(reason, text);
  }
  const beyond = positionsOf(token).find((position) => position > source.wildcards);
  if (beyond === undefined) return null;
  return faultOf("wildcard index out of range", `${text}: [${beyond}]`);
}

function positionsOf(token: TransformToken): readonly number[] {
  switch (token.kind) {
    case "literal":
    case "rest":
    case "random":
      return [];
    case "partition":
      return token.of;
    case "wildcard":
    case "split":
    case "cut":
      break;
  }
  return [token.at];
}

/**
 * `orders.$2.{{wildcard(1)}}` -> `orders.*.*`: the subjects a strict transform's result can have.
 */
export function destinationPattern(destination: string): string {
  return destination
    .split(".")
    .map((token) => (refersToWildcard(token) ? "*" : token))
    .join(".");
}

function refersToWildcard(text: string): boolean {
  if (/^\$[1-9]/.test(text)) return true;
  if (!text.startsWith("{{")) return false;
  const token = parseTransformToken(text);
  return "kind" in token && token.kind === "wildcard";
}

/** `a.*.b.*` -> `a.$1.b.$2`. */
export function numberWildcards(subject: string): string {
  let next = 1;
  return subject
    .split(".")
    .map((token) => (token === "*" ? `$${next++}` : token))
    .join(".");
}
