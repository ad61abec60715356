/** Checks passwords and auth tokens: plain text in constant time, bcrypt hashes asynchronously. */
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import type { LoginOrigin, Crypto } from "../crypto.ts";

const BCRYPT = /^\$2[abxy]\$\d{2}\$.*/;

/** What each open login has proven, so that a reload need not hash thousands of passwords again. */
const proven = new WeakMap<object, { readonly configured: string; readonly given: string }>();

/** Whether a configured password or token is a bcrypt hash. */
export function isBcrypt(configured: string): boolean {
  return BCRYPT.test(configured);
}

/** Returns whether the password matches, or returns null and calls `later` once, asynchronously. */
export function checkPassword(
  crypto: Crypto,
  configured: string,
  given: string,
  from: LoginOrigin,
  later: (ok: boolean) => void,
): boolean | null {
  if (!isBcrypt(configured)) {
    return crypto.timingSafeEqual(utf8Bytes(configured), utf8Bytes(given));
  }
  const { credentials, isAgain } = from;
  const known = isAgain === true && credentials ? proven.get(credentials) : undefined;
  if (known?.configured === configured && known.given === given) return true;
  crypto.bcryptCompare(given, configured, from, (ok) => {
    if (ok && credentials) proven.set(credentials, { configured, given });
    later(ok);
  });
  return null;
}
