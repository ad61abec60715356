/** Checks and cleans the addresses and names that go into mails. */
import { domainToASCII } from "node:url";

/** One bare address: no name, list, white space, or control or invisible character. */
const ADDRESS = /^([^\p{C}\s@<>(),;:\\"[\]]{1,64})@([^\p{C}\s@<>(),;:\\"[\]/?#%]{1,189})$/u;

/** The address with its domain in lower-case ASCII (Punycode); null if it is no address. */
export function readAddress(text: string): string | null {
  const [, local, domain = ""] = ADDRESS.exec(text) ?? [];
  const ascii = domainToASCII(domain);
  return local === undefined || !/^[\w.-]+$/.test(ascii) ? null : `${local}@${ascii}`;
}

/** Splits the configured sender, `Name <address>` or a bare address. */
export function mailboxOf(from: string): { readonly name: string; readonly address: string } {
  const [, name = "", given = from] = /^(.*)<([^<>]*)>\s*$/s.exec(from) ?? [];
  const address = given.replaceAll(/[\p{C}\s]/gu, "");
  const unquoted = /^"(.*)"$/s.exec(name.trim())?.[1]?.replaceAll(/\\(.)/g, "$1");
  return { name: oneLine(unquoted ?? name), address: readAddress(address) ?? address };
}

/** Replaces control characters and line separators by a space. */
export const oneLine = (text: string): string =>
  text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}]+/gu, " ").trim();

/** Anyone can choose an account's name, so it must not become a link in someone else's mail. */
export const harmlessName = (name: string): string => name.replaceAll(/[^\p{L}\p{N}_ -]+/gu, " ");
