/** Finds characters that a word processor or a web page has put into a name or a value. */
import { isSecretKey, quote } from "../language/value.ts";
import type { Advice, Setting } from "./mistake.ts";

const CURLY = "“”„‟‘’‚«»";
const IN_CURLY_QUOTES = new RegExp(`^[${CURLY}].*[${CURLY}]$`, "s");
const QUOTES_AT_ENDS = new RegExp(`^[${CURLY}]|[${CURLY}]$`, "g");

/** Control and format characters and Unicode spaces, except for ordinary white space. */
const HIDDEN = String.raw`(?![ \t\r\n])[\p{Cc}\p{Cf}\p{Z}]`;
/** Between two characters outside ASCII, a joiner or wide space is part of a script or an emoji. */
const IN_SCRIPT = String.raw`(?<=\P{ASCII})[\u200c\u200d\u3000](?=\P{ASCII})`;
const INVISIBLE = new RegExp(`(?!${IN_SCRIPT})${HIDDEN}`, "gu");

const NAMES: Readonly<Record<string, string>> = {
  "\u00a0": "a no-break space",
  "\u202f": "a no-break space",
  "\u00ad": "a soft hyphen",
  "\u200b": "a zero-width space",
  "\ufeff": "a byte order mark",
};

/** Names the first invisible character of a text, or returns null if it has none. */
export function invisibleIn(text: string): string | null {
  const found = text.match(INVISIBLE)?.[0];
  if (found === undefined) return null;
  const code = (found.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
  return `${NAMES[found] ?? "an invisible character"} (U+${code})`;
}

export const hasCurlyQuote = (text: string): boolean => /[“”„‟«»]|(?:^|[\s:=[,])[‘’‚]/.test(text);

/** The text without invisible characters and surrounding curly quotes. Spaces become plain ones. */
export const cleaned = (text: string): string =>
  text
    .replace(INVISIBLE, (character) => (/\p{Z}/u.test(character) ? " " : ""))
    .trim()
    .replace(QUOTES_AT_ENDS, "");

/** Checks the value of `key`, or with null a name such as an account's. */
export function textAdvice(text: string, key: string | null): Advice | null {
  const invisible = invisibleIn(text);
  if (invisible === null && !IN_CURLY_QUOTES.test(text)) return null;
  const what = invisible ?? "the curly quotes around it";
  if (key !== null && isSecretKey(key)) {
    const fix = invisible === null ? 'use straight quotes (")' : "remove that character";
    return { problem: `the value of ${key} includes ${what}`, fix };
  }
  const problem = `${key ?? "the name"} ${quote(text)} includes ${what}`;
  return { problem, fix: `write ${quote(cleaned(text))}` };
}

/** Explains a value with a Unicode space beside it. `padded` includes that space. */
export function paddingAdvice(text: string, padded: string, { key, name }: Setting): Advice {
  const space = invisibleIn(padded) ?? "a wide space";
  if (name === "key" || name === "prev_key") {
    return {
      problem: `the value of ${key} includes ${space} beside it`,
      fix: "put both in quotes if a store is encrypted with it, and otherwise remove that character",
    };
  }
  if (name === "store_dir" || name === "dir") {
    return {
      problem: `${key} has ${space} beside it, and means ${quote(padded)} if that folder exists, and otherwise ${quote(text)}`,
      fix: `remove that character, and move any data to ${quote(text)}`,
    };
  }
  return {
    problem: `${space} beside the value of ${key} is ignored, unlike in nats-server`,
    fix: "remove that character, or put it in quotes if it belongs to the value",
  };
}
