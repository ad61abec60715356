/**
 * Parses one token of a transform's destination: a literal, `$1`, or a call such as
 * `{{split(1,-)}}`. The input is Unicode and the output `Latin1`. Errors match nats-server's.
 */

import { type Latin1, utf8ToLatin1 } from "../bytes/ascii.ts";

/** A parsed destination token. `at` is the 1-based number of a `*` in the source. */
export type TransformToken =
  | { readonly kind: "literal"; readonly text: Latin1 }
  | { readonly kind: "wildcard"; readonly at: number }
  | { readonly kind: "partition"; readonly buckets: number; readonly of: readonly number[] }
  | { readonly kind: "split"; readonly at: number; readonly delimiter: Latin1 }
  | { readonly kind: "cut"; readonly how: Cut; readonly at: number; readonly size: number }
  | { readonly kind: "random"; readonly ceiling: number }
  /** `>`: the tokens that the source's `>` stands for. */
  | { readonly kind: "rest" };

/** The functions that cut a token at `size` characters. */
const CUTS = {
  left: (token: string, size: number) => token.slice(0, size),
  right: (token: string, size: number) => token.slice(token.length - size),
  splitfromleft: (token: string, size: number) => `${token.slice(0, size)}.${token.slice(size)}`,
  splitfromright: (token: string, size: number) =>
    `${token.slice(0, token.length - size)}.${token.slice(token.length - size)}`,
  slicefromleft: (token: string, size: number) => sliced(token, size, size),
  slicefromright: (token: string, size: number) => sliced(token, token.length % size || size, size),
} as const;
type Cut = keyof typeof CUTS;

export interface TransformFault {
  readonly fault: string;
}

const FUNCTION = /^\{\{\s*([A-Za-z]+)\s*\((.*)\)\s*\}\}$/;

type FunctionName = "wildcard" | "partition" | "split" | "random" | Cut;

const FUNCTIONS: readonly (readonly [FunctionName, readonly string[]])[] = [
  ["wildcard", ["wildcard"]],
  ["partition", ["partition"]],
  ["split", ["split"]],
  ["splitfromleft", ["split", "from", "left"]],
  ["splitfromright", ["split", "from", "right"]],
  ["slicefromleft", ["slice", "from", "left"]],
  ["slicefromright", ["slice", "from", "right"]],
  ["left", ["left"]],
  ["right", ["right"]],
  ["random", ["random"]],
];

/** Maps each accepted spelling to its function. Each word of a name may be capitalised. */
const NAMES: ReadonlyMap<string, FunctionName> = new Map(
  FUNCTIONS.flatMap(([name, words]) =>
    spellings(words).map((text): [string, FunctionName] => [text, name]),
  ),
);

function spellings(words: readonly string[]): readonly string[] {
  let found = [""];
  for (const word of words) {
    const capital = word.charAt(0).toUpperCase() + word.slice(1);
    found = found.flatMap((start) => [start + word, start + capital]);
  }
  return found;
}

export function faultOf(reason: string, token: string): TransformFault {
  return { fault: `invalid mapping destination: ${reason} in ${token}` };
}

export function parseTransformToken(token: string): TransformToken | TransformFault {
  if (token === ">") return { kind: "rest" };
  if (/^\$[+-]?\d+$/.test(token)) return { kind: "wildcard", at: Number(token.slice(1)) };
  if (token.length <= 4 || !token.startsWith("{{") || !token.endsWith("}}")) {
    return { kind: "literal", text: utf8ToLatin1(token) };
  }
  const match = FUNCTION.exec(token);
  const name = NAMES.get(match?.[1] ?? "");
  if (match === null || name === undefined) return faultOf("unknown function", token);
  return parseCall(name, token, (match[2] ?? "").split(/,\s*/));
}

function parseCall(
  name: FunctionName,
  token: string,
  args: readonly string[],
): TransformToken | TransformFault {
  const numbers = args.map(integer);
  const [first, second] = numbers;
  const bad = faultOf("function argument is invalid or in the wrong format", token);
  const few = faultOf("not enough arguments passed to the function", token);
  const many = faultOf("too many arguments passed to the function", token);
  if (isCut(name)) {
    if (args.length < 2) return few;
    if (args.length > 2) return many;
    if (typeof first !== "number" || typeof second !== "number") return bad;
    return { kind: "cut", how: name, at: first, size: second };
  }
  switch (name) {
    case "wildcard":
      if (args[0] === "") return few;
      if (args.length > 1) return many;
      return first === null || first === undefined ? bad : { kind: "wildcard", at: first };
    case "partition":
      if (numbers.includes(null)) return bad;
      return { kind: "partition", buckets: first ?? 0, of: numbers.slice(1).map(Number) };
    case "random":
      if (args.length !== 1) return few;
      return first === null || first === undefined ? bad : { kind: "random", ceiling: first };
    case "split":
      break;
  }
  const delimiter = args[1];
  if (delimiter === undefined) return few;
  if (args.length > 2) return many;
  if (first === null || first === undefined || /[ .]/.test(delimiter)) return bad;
  return { kind: "split", at: first, delimiter: utf8ToLatin1(delimiter) };
}

function isCut(name: FunctionName): name is Cut {
  return name in CUTS;
}

function integer(text: string): number | null {
  const number = Number(/^ *([+-]?\d+) *$/.exec(text)?.[1]);
  return number <= 0x7fffffff ? number : null;
}

/** Applies a cutting function such as `splitfromleft`. An out-of-range size has no effect. */
export function cutToken(how: Cut, token: string, size: number): string {
  return size <= 0 || size >= token.length ? token : CUTS[how](token, size);
}

/** Splits a token into a piece of `first` characters followed by pieces of `size`. */
function sliced(token: string, first: number, size: number): string {
  const pieces = [token.slice(0, first)];
  for (let i = first; i < token.length; i += size) pieces.push(token.slice(i, i + size));
  return pieces.join(".");
}
