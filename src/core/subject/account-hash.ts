/**
 * `{{account-hash()}}` and its kin in subjects: tokens that stand for an account by its hash. They are replaced once,
 * when the subject is put in force; whoever matches subjects never sees them.
 */
import { utf8Bytes } from "../bytes/ascii.ts";
import { sha256 } from "../bytes/sha256.ts";
import type { TransformFault } from "./transform-token.ts";

/** The accounts that the functions may stand for; one that is left out is not available. */
export interface HashedAccounts {
  readonly account: string;
  readonly imported?: string;
  /** On the other side of a leaf link; null: not known yet, the token stays. */
  readonly leafRemote?: string | null;
}

const FUNCTION = /^\{\{\s*[aA]ccount-[hH]ash(-[iI]mport|-[lL]eaf-[rR]emote|)\s*\((.*)\)\s*\}\}$/;
const DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const LENGTH = 8;

/** Eight characters that stand for a name in subjects. */
export function accountHash(name: string): string {
  const bytes = sha256(utf8Bytes(name)).subarray(0, LENGTH);
  return Array.from(bytes, (byte) => DIGITS.charAt(byte % DIGITS.length)).join("");
}

/** The subject with hashes in place of these functions; other functions stay. `hashes`: those made so far, by name. */
export function withAccountHashes(
  subject: string,
  accounts: HashedAccounts,
  hashes = new Map<string, string>(),
): string | TransformFault {
  if (!subject.includes("{{")) return subject;
  const tokens = subject.split(".");
  for (const [i, token] of tokens.entries()) {
    const call = FUNCTION.exec(token);
    if (call === null) continue;
    const [, which = "", given = ""] = call;
    const fault = (text: string): TransformFault => ({
      fault: `invalid mapping destination: ${text} in ${token}`,
    });
    if (given.trim() !== "") return fault("too many arguments passed to the function");
    const { account, imported, leafRemote } = accounts;
    const name = which === "" ? account : /import/i.test(which) ? imported : leafRemote;
    if (name === null) continue;
    if (name === undefined || name === "") {
      return fault("function is not available in this context");
    }
    tokens[i] = hashes.get(name) ?? accountHash(name);
    hashes.set(name, tokens[i]);
  }
  return tokens.join(".");
}

/** Entries of a list of what may not cross; one that cannot be resolved denies just what it says. */
export function hashedEntries(
  entries: readonly string[],
  accounts: HashedAccounts,
): readonly string[] {
  const hashes = new Map<string, string>();
  return entries.map((entry) => {
    // A queue group may follow the subject, and a function may hold blanks.
    const end = /\}\}[ \t]/.exec(entry)?.index ?? entry.length;
    const resolved = withAccountHashes(entry.slice(0, end + 2), accounts, hashes);
    return typeof resolved === "string" ? resolved + entry.slice(end + 2) : entry;
  });
}
