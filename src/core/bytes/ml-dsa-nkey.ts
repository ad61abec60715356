/**
 * The text of ML-DSA (post-quantum) NKeys. After the role letter come `PQ` and a digit for the
 * parameter set. A public key has thousands of characters, so claims name it by an ID, its hash.
 */
import { base32nopad } from "@scure/base";
import { decodeChecked, encodeChecked } from "./base32.ts";

export type MlDsaAlgorithm = "ML-DSA-44" | "ML-DSA-65" | "ML-DSA-87";
export type KeyAlgorithm = MlDsaAlgorithm | "ed25519";

/** The sizes in bytes, by the digit in the text. */
const PARAMETERS = {
  2: { algorithm: "ML-DSA-44", key: 1312, id: 32 },
  3: { algorithm: "ML-DSA-65", key: 1952, id: 48 },
  5: { algorithm: "ML-DSA-87", key: 2592, id: 64 },
} as const;
const PREFIX = /^(S?)([ACNOU])PQ([235])/;
const MAX_LENGTH = 4156;
/** The third byte of a key ends with these bits: zero, or `ID_BIT` in an ID. */
const FLAG_BITS = 0x0f;
const ID_BIT = 0x08;

export interface MlDsaNkey {
  readonly algorithm: MlDsaAlgorithm;
  /** The role, such as `U` for a user. */
  readonly letter: string;
  readonly form: "key" | "id" | "seed";
  readonly header: Uint8Array;
  readonly body: Uint8Array;
}

/** The algorithm of a key, ID or seed, from its prefix alone. */
export function algorithmOfNkey(text: string): KeyAlgorithm {
  return parametersOf(PREFIX.exec(text)?.[3])?.algorithm ?? "ed25519";
}

const parametersOf = (digit = "") =>
  (PARAMETERS as Record<string, (typeof PARAMETERS)[2 | 3 | 5] | undefined>)[digit];

/** Null unless the text is a well-formed ML-DSA key, ID or seed. */
export function decodeMlDsaNkey(text: string): MlDsaNkey | null {
  const [, seed, letter = "", digit] = PREFIX.exec(text) ?? [];
  const sizes = parametersOf(digit);
  const raw = sizes && decodeChecked(text, MAX_LENGTH);
  // Unused bits in the last character would give one key several names.
  if (!sizes || !raw || encodeChecked(raw) !== text) return null;
  const header = raw.subarray(0, seed === "S" ? 4 : 3);
  const body = raw.subarray(header.length);
  const flags = (header.at(-1) ?? 0) & (seed === "S" ? 0x7f : FLAG_BITS);
  const form = seed === "S" ? "seed" : flags === ID_BIT ? "id" : "key";
  if (form !== "id" && flags !== 0) return null;
  if (body.length !== (form === "seed" ? 32 : sizes[form])) return null;
  return { algorithm: sizes.algorithm, letter, form, header, body };
}

/** The ID of a public key. `digest` is SHA-2 with a result of that many bytes. */
export function encodeMlDsaId(
  { algorithm, header, body }: MlDsaNkey,
  digest: (bytes: number, data: Uint8Array) => Uint8Array,
): string {
  const size = Object.values(PARAMETERS).find((one) => one.algorithm === algorithm)?.id ?? 0;
  const [first = 0, second = 0, third = 0] = header;
  const hash = digest(size, Uint8Array.of(...header, ...body));
  return encodeChecked(Uint8Array.of(first, second, third | ID_BIT, ...hash));
}

/** The public key of a seed, given the key's bytes. Its header is the seed's without the `S`. */
export function encodeMlDsaKey({ header }: MlDsaNkey, key: Uint8Array): string {
  const bits = header.reduce((all, byte) => (all << 8) | byte, 0) << 5;
  return encodeChecked(Uint8Array.of(bits >>> 24, bits >>> 16, bits >>> 8, ...key));
}

/** A seed's text. Its header is the five characters of its prefix, padded with zero bits. */
export function encodeMlDsaSeed(
  letter: string,
  algorithm: MlDsaAlgorithm,
  seed: Uint8Array,
): string {
  const [digit] = Object.entries(PARAMETERS).find(([, one]) => one.algorithm === algorithm) ?? [];
  const header = base32nopad.decode(`S${letter}PQ${digit}AA`);
  return encodeChecked(Uint8Array.of(...header, ...seed));
}
