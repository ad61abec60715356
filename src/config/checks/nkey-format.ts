/** Checks the format of NKeys (base32 of a type, a key and a CRC) without cryptography. */
import { decodeChecked } from "../../core/bytes/base32.ts";

export type PublicKeyLetter = "A" | "C" | "N" | "O" | "U" | "X";

/** A public key of one of these types; of any type without `letters`. */
export function isPublicNkey(
  text: string,
  letters: PublicKeyLetter | "ACNOUX" = "ACNOUX",
): boolean {
  if (text.length !== 56 || !letters.includes(text.charAt(0))) return false;
  const bytes = decodeChecked(text);
  // The three low bits of the type byte are zero for every known type.
  return bytes?.length === 33 && ((bytes[0] ?? 0) & 7) === 0;
}

/** A seed of a user key, `SU…`. */
export function isUserSeed(text: string): boolean {
  return text.length === 58 && text.startsWith("SU") && decodeChecked(text)?.length === 34;
}
