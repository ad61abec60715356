/**
 * Expands `{{account-hash()}}` and related functions in subjects to the hash of an account name.
 * Expansion happens once, when a subject is applied, so matching never sees the functions.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8Bytes } from "../bytes/ascii.ts";
import type { TransformFault } from "./transform-token.ts";

/** The account names that the functions can refer to. An omitted one is not available. */
export interface HashedAccounts {
  readonly account: string;
  readonly imported?: string;
  /** The account at the other end of a leaf link. While it is null, the token is not expanded. */
  readonly leafRemote?: string | null;
}

const FUNCTION = /^\{\{\s*[aA]ccount-[hH]ash(-[iI]mport|-[lL]eaf-[rR]emote|)\s*\((.*)\)\s*\}\}$/;
const DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const LENGTH = 8;

/** The eight-character hash that represents a name in subjects. */
export function accountHash(name: string): string {
  const bytes = sha256(utf8Bytes(name)).subarray(0, LENGTH);
  return Array.from(bytes, (byte) => DIGITS.charAt(byte % DIGITS.length)).join("");
}

/** Expands the account hash functions and leaves others. `hashes` caches the results by name. */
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

/** Expands account hashes in a deny list. An entry that cannot be expanded stays as written. */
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
