/**
 * Validates and matches subjects. Tokens are separated by ".", `*` and `>` are wildcards only as
 * whole tokens, and comparison is bytewise.
 */
import type { Latin1 } from "../bytes/ascii.ts";
import { effort } from "../contract/effort.ts";

/** More tokens than fit in a client's control line. Only a server link can exceed it. */
export const MAX_TOKENS = 2048;

const WHITE = /[ \t\n\r\f]/;

/** Every token non-empty, no white space, `>` only as the last token, at most `MAX_TOKENS`. */
export function isValidSubject(subject: string): boolean {
  if (subject === "" || WHITE.test(subject)) return false;
  return isValidInterest(subject);
}

/** `isValidSubject` for subjects from a control line, which cannot contain white space. */
export function isValidInterest(subject: string): boolean {
  let start = 0;
  let sawFull = false;
  let tokens = 0;
  for (let i = 0; i <= subject.length; i++) {
    if (i < subject.length && subject.charCodeAt(i) !== 46) continue;
    if (i === start || sawFull || ++tokens > MAX_TOKENS) return false;
    sawFull = i - start === 1 && subject.charCodeAt(start) === 62;
    start = i + 1;
  }
  return true;
}

/** Whether some token is exactly `*` or `>`. */
export function hasWildcard(subject: string): boolean {
  if (!subject.includes("*") && !subject.includes(">")) return false;
  for (let i = 0; i < subject.length; i++) {
    const c = subject.charCodeAt(i);
    if (c !== 42 && c !== 62) continue;
    const before = i === 0 || subject.charCodeAt(i - 1) === 46;
    const after = i + 1 === subject.length || subject.charCodeAt(i + 1) === 46;
    if (before && after) return true;
  }
  return false;
}

/** Whether the subject has an empty token. No pattern matches such a subject. */
export function hasEmptyToken(subject: string): boolean {
  return (
    subject === "" || subject.startsWith(".") || subject.endsWith(".") || subject.includes("..")
  );
}

/** Whether a client in pedantic mode may publish to the subject. */
export function isPublishable(subject: string): boolean {
  return isValidInterest(subject) && !hasWildcard(subject);
}

/** A valid subject without wildcards: what may be published to. */
export function isValidLiteral(subject: string): boolean {
  return !WHITE.test(subject) && isPublishable(subject);
}

/** Whether every subject that `narrow` stands for is covered by `wide`; both may hold wildcards. */
export function isSubset(narrow: Latin1, wide: Latin1): boolean {
  // Avoid splitting: this runs per receiver, and reads only as many tokens as `wide` has.
  for (let [mine, at] = [0, 0]; mine <= narrow.length;) {
    const end = tokenEnd(wide, at);
    const wildcard = end === at + 1 ? wide.charAt(at) : "";
    if (wildcard === ">") return true;
    const myEnd = tokenEnd(narrow, mine);
    if (myEnd === mine + 1 && narrow.charAt(mine) === ">") return false;
    const isSame = myEnd - mine === end - at && narrow.startsWith(wide.slice(at, end), mine);
    if (wildcard !== "*" && !isSame) return false;
    if (end === wide.length) return myEnd === narrow.length;
    mine = myEnd + 1;
    at = end + 1;
  }
  return false;
}

function tokenEnd(subject: string, start: number): number {
  const dot = subject.indexOf(".", start);
  return dot < 0 ? subject.length : dot;
}

/** `isSubset` for patterns that are split already, in any one encoding. */
export function areTokensWithin(narrow: readonly string[], wide: readonly string[]): boolean {
  for (let i = 0; i < wide.length; i++) {
    const token = wide[i];
    if (token === ">") return narrow.length > i;
    const mine = narrow[i];
    if (mine === undefined || mine === ">") return false;
    if (token !== "*" && token !== mine) return false;
  }
  return narrow.length === wide.length;
}

/** `isSubset` for Unicode patterns, such as those in a configuration or a JWT. */
export function isTextSubset(narrow: string, wide: string): boolean {
  return isSubset(narrow as Latin1, wide as Latin1);
}

/** Whether some literal subject matches both. */
export function collide(a: Latin1, b: Latin1): boolean {
  for (let i = 0, k = 0; ;) {
    const s = a.slice(i, tokenEnd(a, i));
    const t = b.slice(k, tokenEnd(b, k));
    effort.steps += 1 + ((s.length + t.length) >> 10);
    if (s === ">" || t === ">") return true;
    if (s !== t && s !== "*" && t !== "*") return false;
    i += s.length + 1;
    k += t.length + 1;
    if (i > a.length || k > b.length) return i > a.length && k > b.length;
  }
}

/** `collide` for patterns as text. */
export function textsCollide(a: string, b: string): boolean {
  return collide(a as Latin1, b as Latin1);
}

/** Whether the literal subject in `bytes[start, end)` matches a pattern of subscription bytes. */
export function matchesBytes(
  pattern: Uint8Array,
  bytes: Uint8Array,
  start: number,
  end: number,
): boolean {
  let p = 0;
  let i = start;
  while (p < pattern.length) {
    const c = pattern[p] as number;
    const isWildcard =
      (c === 42 || c === 62) &&
      (p === 0 || pattern[p - 1] === 46) &&
      (p + 1 === pattern.length || pattern[p + 1] === 46);
    if (isWildcard) {
      if (c === 62) return i < end;
      const from = i;
      while (i < end && bytes[i] !== 46) i++;
      if (i === from) return false;
      p++;
      continue;
    }
    if (i >= end || bytes[i] !== c) return false;
    p++;
    i++;
  }
  return i === end;
}

/** The pattern that matches what both token lists match; null if no subject matches both. */
export function intersect(x: readonly string[], y: readonly string[]): Latin1 | null {
  // Most have nothing in common from the start.
  if (x[0] !== y[0] && isLiteralToken(x[0]) && isLiteralToken(y[0])) return null;
  if (x[0] === ">") return y.join(".") as Latin1;
  const common: string[] = [];
  for (let i = 0; ; i++) {
    const s = x[i];
    const t = y[i];
    if (s === undefined && t === undefined) return common.join(".") as Latin1;
    // `>` stands for one token at least.
    if (s === ">") return t === undefined ? null : ([...common, ...y.slice(i)].join(".") as Latin1);
    if (t === ">") return s === undefined ? null : ([...common, ...x.slice(i)].join(".") as Latin1);
    if (s === undefined || t === undefined) return null;
    if (s === "*") common.push(t);
    else if (t === "*" || s === t) common.push(s);
    else return null;
  }
}

const isLiteralToken = (token: string | undefined): boolean => token !== "*" && token !== ">";
