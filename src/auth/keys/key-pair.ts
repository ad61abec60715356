/**
 * Creates, reads and signs with the keys that Frond holds. Callers treat Ed25519 and ML-DSA keys
 * alike. Each function throws for an ML-DSA key if the platform lacks that algorithm.
 */
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import { encodeBase64Url } from "../../core/bytes/base64.ts";
import {
  decodeMlDsaNkey,
  encodeMlDsaKey,
  encodeMlDsaSeed,
  type KeyAlgorithm,
} from "../../core/bytes/ml-dsa-nkey.ts";
import type { Crypto, SigningCrypto } from "../crypto.ts";
import { mlDsaOf } from "./algorithms.ts";
import {
  type Challenge,
  contextOf,
  decodeSeed,
  encodePublicKey,
  encodeSeed,
  idOfKey,
} from "./nkeys.ts";

export interface KeyPair {
  readonly seed: string;
  readonly publicKey: string;
  /** The key's name in claims and stores: an Ed25519 public key, or the ID of an ML-DSA key. */
  readonly key: string;
}

const LETTERS = { operator: "O", account: "A", user: "U" } as const;

export function newKey(
  crypto: SigningCrypto & Pick<Crypto, "randomBytes">,
  kind: keyof typeof LETTERS,
  algorithm: KeyAlgorithm = "ed25519",
): KeyPair {
  const bytes = crypto.randomBytes(32);
  const seed =
    algorithm === "ed25519"
      ? encodeSeed(kind, bytes)
      : encodeMlDsaSeed(LETTERS[kind], algorithm, bytes);
  return keyPairOf(crypto, seed) as KeyPair;
}

/** Null if the seed is malformed or a curve key. */
export function keyPairOf(crypto: SigningCrypto, seed: string): KeyPair | null {
  const publicKey = publicKeyOfSeed(crypto, seed);
  return publicKey === null ? null : { seed, publicKey, key: idOfKey(crypto, publicKey) };
}

/** Null if the seed is malformed or a curve key. */
export function publicKeyOfSeed(crypto: SigningCrypto, seed: string): string | null {
  const long = decodeMlDsaNkey(seed);
  if (long?.form === "seed")
    return encodeMlDsaKey(long, mlDsaOf(crypto).publicKey(long.algorithm, long.body));
  const key = decodeSeed(seed);
  if (key === null || key.kind === "curve") return null;
  return encodePublicKey(key.kind, crypto.publicKey(key.key));
}

/** The claim with which the JWT about an ML-DSA key holds that key. Ed25519 needs none. */
export const publicKeyClaim = ({ key, publicKey }: KeyPair): { public_key?: string } =>
  key === publicKey ? {} : { public_key: publicKey };

/** Returns base64url text, or null if the seed is malformed. Ed25519 has no `context`. */
export function signWith(
  crypto: SigningCrypto,
  seed: string,
  data: Uint8Array,
  context = "",
): string | null {
  const long = decodeMlDsaNkey(seed);
  if (long?.form === "seed")
    return encodeBase64Url(mlDsaOf(crypto).sign(long.algorithm, long.body, data, context));
  const key = decodeSeed(seed);
  if (key === null || key.kind === "curve") return null;
  return encodeBase64Url(crypto.sign(key.key, data));
}

/** Signs the nonce of a login. */
export const signNonce = (
  crypto: SigningCrypto,
  seed: string,
  nonce: string,
  kind: Challenge["kind"] = "client",
): string | null => signWith(crypto, seed, utf8Bytes(nonce), contextOf(kind));
