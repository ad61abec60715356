/** Checks the format of NKeys (base32 of a type, a key and a CRC) without cryptography. */
import { decodeChecked } from "../../core/bytes/base32.ts";
import { decodeMlDsaNkey } from "../../core/bytes/ml-dsa-nkey.ts";

export type PublicKeyLetter = "A" | "C" | "N" | "O" | "U" | "X";

/** A public key of one of these types; of any type without `letters`. */
export function isPublicNkey(
  text: string,
  letters: PublicKeyLetter | "ACNOUX" = "ACNOUX",
): boolean {
  const long = decodeMlDsaNkey(text);
  if (long !== null) return long.form === "key" && letters.includes(long.letter);
  if (text.length !== 56 || !letters.includes(text.charAt(0))) return false;
  const bytes = decodeChecked(text);
  // The three low bits of the type byte are zero for every known type.
  return bytes?.length === 33 && ((bytes[0] ?? 0) & 7) === 0;
}

/** An account's name in operator mode: its Ed25519 public key, or the ID of its ML-DSA key. */
export function isAccountId(text: string): boolean {
  const long = decodeMlDsaNkey(text);
  return long === null ? isPublicNkey(text, "A") : long.form === "id" && long.letter === "A";
}

/** A seed of a user key, `SU…`. */
export function isUserSeed(text: string): boolean {
  if (text.startsWith("SU") && decodeMlDsaNkey(text) !== null) return true;
  return text.length === 58 && text.startsWith("SU") && decodeChecked(text)?.length === 34;
}
