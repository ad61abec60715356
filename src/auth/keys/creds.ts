/**
 * Decorated files: armoured sections between dashed lines, as `.creds` files (user JWT, then seed) and
 * operator files hold them; and the signature that proves who holds a seed.
 */
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import { encodeBase64Url } from "./base64.ts";
import type { Crypto } from "../crypto.ts";
import { decodeSeed } from "./nkeys.ts";

const ARMOUR = /^\s*-{3,}.*-{3,}$/;
const CLOSING = /^-{3,}.*-{3,}$/;
const BODY = /^[\w\-.=]+$/;

/** The bodies of the armoured sections of a text, in order. Lines may end in LF or CRLF. */
export function sections(text: string): string[] {
  const lines = text.split(/\r?\n/);
  const bodies: string[] = [];
  for (let i = 0; i + 2 < lines.length; i++) {
    const [opening = "", body = "", closing = ""] = lines.slice(i, i + 3);
    if (!ARMOUR.test(opening) || !BODY.test(body) || !CLOSING.test(closing)) continue;
    bodies.push(body);
    i += 2;
  }
  return bodies;
}

/** The JWT of a decorated text: the first section, or the whole text if it has none. */
export function decoratedJwt(text: string): string {
  return sections(text)[0] ?? text.trim();
}

/** The signature of a nonce's text, base64url; null if the seed is malformed. */
export function signNonce(crypto: Crypto, seed: string, nonce: string): string | null {
  const key = decodeSeed(seed);
  if (key === null || key.kind === "curve") return null;
  return encodeBase64Url(crypto.sign(key.key, utf8Bytes(nonce)));
}
