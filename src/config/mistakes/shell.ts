/** Finds shell syntax in a value. The language expands only a whole, unquoted `$NAME`. */
import { isSecretKey, quote } from "../language/value.ts";
import type { Advice, Setting } from "./mistake.ts";

/** `${NAME}` anywhere, or `$NAME` as the whole value or a whole part of a path, URL or name. */
const VARIABLE = /\$\{(\w+)|(?:^|[/:@-])\$([A-Z][A-Z\d_]+)(?=$|[/:@-])/;
/** Accounts and groups such as `$SYS` and `$G` start with a dollar sign by convention. */
const NAMES_ACCOUNT = /account|^(?:acc|local|system)$/;
const NAMES_PATH = /(?:^|_)(?:dir|file)$|^credentials$/;

export function shellAdvice(
  text: string,
  { key, name, label, isOfRemote }: Setting,
): Advice | null {
  if (NAMES_PATH.test(name) && text.startsWith("~/")) {
    return {
      problem: `${key} ${quote(text)} is below a folder named ~ in the working directory`,
      fix: "write the full path",
    };
  }
  // Subjects such as `$KV` are ordinary.
  if (NAMES_ACCOUNT.test(name) || /subject|permissions|mapping/.test(label)) return null;
  const [found, braced, bare] = VARIABLE.exec(text) ?? [];
  if (found === undefined) return null;
  // A password may look like a variable by chance, so no part of it is shown.
  const isSecret = isSecretKey(key);
  const variable = isSecret || !/^\$\{?\w+\}?$/.test(text) ? "NAME" : (braced ?? bare);
  // Anybody can guess a login that is only the name of a variable.
  const isGuessable = /^(?:token|pass(?:word)?)$/.test(name) && /^\$\{?\w+\}?$/.test(text);
  return {
    ...(isGuessable && isOfRemote !== true && { isRefused: true }),
    problem: `${isSecret ? `the value of ${key}` : `${key} ${quote(text)}`} is taken literally, because variables are not expanded inside a text`,
    fix: `put the whole value into one variable, and write $${variable} without quotes`,
    isOmittedBesideErrors: true,
  };
}
