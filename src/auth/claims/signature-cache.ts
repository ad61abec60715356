/**
 * Caches JWTs whose signature was verified, so that reconnecting clients cost one check per JWT.
 * The key is the exact JWT text, and failures are not cached.
 */
import type { Crypto } from "../crypto.ts";

const MAX_ENTRIES = 8192;
const MAX_LENGTH = 4096;

const verified = new WeakMap<Crypto, Set<string>>();

/** Runs the signature `check`, unless this JWT has passed it before. */
export function verifiedOnce(crypto: Crypto, text: string, check: () => boolean): boolean {
  if (text.length > MAX_LENGTH) return check();
  let known = verified.get(crypto);
  if (known === undefined) verified.set(crypto, (known = new Set()));
  if (known.has(text)) return true;
  if (!check()) return false;
  if (known.size >= MAX_ENTRIES) known.clear();
  known.add(text);
  return true;
}
