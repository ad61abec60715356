/** Explains a syntax error whose cause is hard to see in nats-server's message. */
import { parseTime } from "../../core/index.ts";
import { withoutFraction, withoutSeparators } from "../language/separators.ts";
import { isSecretKey } from "../language/value.ts";
import type { Advice } from "./mistake.ts";
import { hasCurlyQuote, invisibleIn } from "./text.ts";

/** A key, and a value that starts with a digit. */
const NUMBER = /(\w+)[ \t]*[:= \t][ \t]*(\d(?:[\d.]|['’ ](?=\d{3}))*)(?:( ?)([a-z]{1,7}))?\b/gi;
const SIZE_UNIT = /^[kmgt]i?b?$/i;

/** `before` is the text of the line up to a little past the error. */
export function syntaxAdvice(before: string): Advice | null {
  const code = before.replace(/"[^"]*"/g, '""').replace(/(?:^|\s)(?:#|\/\/).*/, "");
  if (hasCurlyQuote(code))
    return { problem: "curly quotes do not enclose a text", fix: 'use straight quotes (")' };
  const [, key = "", digits = "", space = "", unit = ""] = [...code.matchAll(NUMBER)].at(-1) ?? [];
  const number = isSecretKey(key) ? null : numberAdvice(digits, space, unit);
  if (number !== null) return { ...number, problem: `${key}: ${number.problem}` };
  // A run of zero bytes is a damaged file, and not a pasted character.
  const invisible = code.includes("\0\0") ? null : invisibleIn(code.replace(/\p{Zs}/gu, " "));
  if (invisible === null) return null;
  return { problem: `the line includes ${invisible}`, fix: "remove that character" };
}

function numberAdvice(digits: string, space: string, unit: string): Advice | null {
  const plain = withoutSeparators(digits);
  if (plain !== null && /['’ ]/.test(digits))
    return { problem: `${digits} is not one number`, fix: `write ${plain}` };
  if (unit === "" || !/^\d+(?:\.\d+)?$/.test(digits)) return null;
  const isDuration = parseTime(digits + unit) !== null;
  if (!isDuration && !SIZE_UNIT.test(unit)) return null;
  // The options of nats-server know only the short units.
  const short = /^(?:sec|min|hour)/.test(unit) ? unit.charAt(0) : unit;
  const isFraction = digits.includes(".");
  const size = isFraction ? withoutFraction(digits + unit) : digits + unit;
  const fix = `write ${isDuration ? `"${digits}${short}"` : size}`;
  if (space !== "") return { problem: `${digits} ${unit} has a space before its unit`, fix };
  return isFraction
    ? { problem: `${digits}${unit} is an unquoted fraction with a unit`, fix }
    : null;
}
