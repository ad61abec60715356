/**
 * Caches JWTs whose signature was verified, so that reconnecting clients cost one check per JWT.
 * The key is the exact JWT text, and failures are not cached.
 */
import type { Crypto } from "../crypto.ts";

/** A full cache is cleared, so it helps a reconnecting fleet only if all of it fits. A device takes about 600 B. */
const MAX_BYTES = 16 * 2 ** 20;
const MAX_LENGTH = 4096;

const verified = new WeakMap<Crypto, { readonly texts: Set<string>; bytes: number }>();

/** Runs the signature `check`, unless this JWT has passed it before. */
export function verifiedOnce(crypto: Crypto, text: string, check: () => boolean): boolean {
  if (text.length > MAX_LENGTH) return check();
  let known = verified.get(crypto);
  if (known?.texts.has(text) === true) return true;
  if (!check()) return false;
  if (known === undefined || known.bytes + text.length > MAX_BYTES)
    verified.set(crypto, (known = { texts: new Set(), bytes: 0 }));
  known.texts.add(text);
  known.bytes += text.length;
  return true;
}
