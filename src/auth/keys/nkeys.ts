/**
 * Encodes and decodes NKeys: base32 of a prefix byte (two for seeds), 32 key bytes and a CRC-16.
 * `core/bytes/ml-dsa-nkey.ts` has the longer ML-DSA form. The platform's `Crypto` does the signing.
 *
 * `@nats-io/nkeys` is not used here because it does not expose the raw bytes that a verifier needs.
 */
import type { Crypto, SigningCrypto } from "../crypto.ts";
import { decodeSignature } from "../../core/bytes/base64.ts";
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import { decodeChecked, encodeChecked } from "../../core/bytes/base32.ts";
import { algorithmOfNkey, decodeMlDsaNkey, encodeMlDsaId } from "../../core/bytes/ml-dsa-nkey.ts";
import { allowsKeys, mlDsaOf, NEEDS_ML_DSA } from "./algorithms.ts";
import type { Requester } from "../../core/contract/contract.ts";

export type KeyKind = "operator" | "account" | "user" | "server" | "cluster" | "curve";

const PREFIX: Readonly<Record<KeyKind, number>> = {
  operator: 14 << 3,
  account: 0,
  user: 20 << 3,
  server: 13 << 3,
  cluster: 2 << 3,
  curve: 23 << 3,
};
const KEY_KINDS = ["operator", "account", "user", "server", "cluster", "curve"] as const;
const KINDS: ReadonlyMap<number, KeyKind> = new Map(KEY_KINDS.map((kind) => [PREFIX[kind], kind]));
const SEED_PREFIX = 18 << 3;
const KEY_BYTES = 32;

export interface DecodedKey {
  readonly kind: KeyKind;
  readonly key: Uint8Array;
}

/** Encodes a public key as 56 characters (`A…`, `U…`). */
export function encodePublicKey(kind: KeyKind, key: Uint8Array): string {
  return encodeChecked(Uint8Array.of(PREFIX[kind], ...key));
}

/**
 * An Ed25519 or X25519 key's kind and bytes; null for a wrong length, alphabet, checksum or prefix.
 */
export function decodePublicKey(text: string): DecodedKey | null {
  const raw = decodeChecked(text);
  if (raw === null || raw.length !== 1 + KEY_BYTES) return null;
  const kind = KINDS.get(raw[0] ?? -1);
  return kind === undefined ? null : { kind, key: raw.subarray(1) };
}

/** Whether the text is a public key of this kind (of any kind if none is named). */
export function isPublicKey(text: string, kind?: KeyKind): boolean {
  return hasKind(text, "key", kind);
}

/** Whether claims can name a key by this text: an Ed25519 public key, or the ID of an ML-DSA key. */
export function isKeyId(text: string, kind?: KeyKind): boolean {
  return hasKind(text, "id", kind);
}

function hasKind(text: string, form: "key" | "id", kind?: KeyKind): boolean {
  const long = decodeMlDsaNkey(text);
  if (long !== null && long.form !== form) return false;
  const found =
    long === null ? decodePublicKey(text)?.kind : KINDS.get((long.header[0] ?? 0) & 0xf8);
  return found !== undefined && (kind === undefined || found === kind);
}

/** The ID of an ML-DSA public key. Any other text is its own ID. Throws without ML-DSA. */
export function idOfKey(crypto: SigningCrypto, publicKey: string): string {
  const long = decodeMlDsaNkey(publicKey);
  return long?.form === "key" ? encodeMlDsaId(long, mlDsaOf(crypto).digest) : publicKey;
}

/** Encodes a seed as 58 characters (`SU…`). */
export function encodeSeed(kind: KeyKind, seed: Uint8Array): string {
  const prefix = PREFIX[kind];
  return encodeChecked(Uint8Array.of(SEED_PREFIX | (prefix >> 5), (prefix & 31) << 3, ...seed));
}

/** A seed's kind and bytes, or null. */
export function decodeSeed(text: string): DecodedKey | null {
  const raw = decodeChecked(text);
  if (raw === null || raw.length !== 2 + KEY_BYTES) return null;
  const [first = 0, second = 0] = raw;
  if ((first & 0xf8) !== SEED_PREFIX) return null;
  const kind = KINDS.get(((first & 7) << 5) | ((second & 0xf8) >> 3));
  return kind === undefined ? null : { kind, key: raw.subarray(2) };
}

/** Verifies a signature of either algorithm. Ed25519 has no `context`. */
export function isSignedBy(
  crypto: Crypto,
  publicKey: string,
  signature: Uint8Array,
  data: Uint8Array,
  context = "",
): boolean {
  const long = decodeMlDsaNkey(publicKey);
  if (long?.form === "key")
    return crypto.mlDsa?.verify(long.algorithm, long.body, signature, data, context) === true;
  const key = decodePublicKey(publicKey);
  if (key === null || key.kind === "curve" || signature.length !== 64) return false;
  return crypto.verifyEd25519(key.key, signature, data);
}

/** A nonce, and who signs it. An ML-DSA signature for one kind of link is invalid for another. */
export interface Challenge {
  readonly nonce: string;
  readonly kind: "client" | "leaf" | "proxy";
}

export const contextOf = (kind: Challenge["kind"]): string => `NATS ${kind} auth nonce v1`;

/** Verifies a nonce's signature. Returns null, or nats-server's debug text for the failure. */
export function signatureFault(
  crypto: Crypto,
  publicKey: string,
  sig: string,
  { nonce, kind }: Challenge,
): string | null {
  const signature = readSignature(crypto, publicKey, sig, nonce);
  if (typeof signature === "string") return signature;
  return faultOf(isSignedBy(crypto, publicKey, signature, utf8Bytes(nonce), contextOf(kind)));
}

/**
 * Like `signatureFault`, but on another thread if possible. Then it returns null and calls `later`.
 */
export function checkSignature(
  crypto: Crypto,
  publicKey: string,
  sig: string,
  challenge: Challenge & Requester,
  later: (fault: string | null) => void,
): { readonly fault: string | null } | null {
  const key = decodePublicKey(publicKey);
  const signature = readSignature(crypto, publicKey, sig, challenge.nonce);
  if (typeof signature === "string") return { fault: signature };
  if (crypto.verifyEd25519Later === undefined || key === null || signature.length !== 64)
    return { fault: signatureFault(crypto, publicKey, sig, challenge) };
  const data = utf8Bytes(challenge.nonce);
  crypto.verifyEd25519Later(key.key, signature, data, (ok) => later(faultOf(ok)), challenge);
  return null;
}

function faultOf(ok: boolean): string | null {
  return ok ? null : "Signature not verified";
}

/** The signature's bytes, or why it cannot be valid. */
function readSignature(
  crypto: Crypto,
  publicKey: string,
  sig: string,
  nonce: string,
): Uint8Array | string {
  if (sig === "") return "Signature missing";
  const signature = decodeSignature(sig);
  if (signature === null) return "Signature not valid base64";
  if (!isPublicKey(publicKey)) return "User nkey not valid: nkeys: invalid encoded key";
  const algorithm = algorithmOfNkey(publicKey);
  if (!allowsKeys(crypto, algorithm))
    return `User nkey algorithm ${algorithm.toLowerCase()} not allowed`;
  if (algorithm !== "ed25519" && crypto.mlDsa === undefined) return NEEDS_ML_DSA;
  // Without a nonce, a signature could be replayed, so it is never accepted.
  return nonce === "" ? "Signature not verified" : signature;
}
