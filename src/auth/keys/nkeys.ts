/**
 * Encodes and decodes NKeys: base32 of a prefix byte (two for seeds), 32 key bytes and a CRC-16.
 * The platform's `Crypto` does the signing.
 *
 * `@nats-io/nkeys` is not used here because it does not expose the raw bytes that a verifier needs.
 */
import type { Crypto } from "../crypto.ts";
import { decodeSignature } from "../../core/bytes/base64.ts";
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import { decodeChecked, encodeChecked } from "../../core/bytes/base32.ts";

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
 * A public key's kind and bytes; null if the text is not one (length, alphabet, checksum, prefix).
 */
export function decodePublicKey(text: string): DecodedKey | null {
  const raw = decodeChecked(text);
  if (raw === null || raw.length !== 1 + KEY_BYTES) return null;
  const kind = KINDS.get(raw[0] ?? -1);
  return kind === undefined ? null : { kind, key: raw.subarray(1) };
}

/** Whether the text is a public key of this kind (of any kind if none is named). */
export function isPublicKey(text: string, kind?: KeyKind): boolean {
  const key = decodePublicKey(text);
  return key !== null && (kind === undefined || key.kind === kind);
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

/**
 * The public key text that belongs to a seed text; null if the seed is malformed or a curve key.
 */
export function publicKeyOfSeed(crypto: Pick<Crypto, "publicKey">, seed: string): string | null {
  const key = decodeSeed(seed);
  if (key === null || key.kind === "curve") return null;
  return encodePublicKey(key.kind, crypto.publicKey(key.key));
}

/** Verifies a nonce's signature. Returns null, or nats-server's debug text for the failure. */
export function signatureFault(
  crypto: Crypto,
  publicKey: string,
  sig: string,
  nonce: string,
): string | null {
  const proof = readProof(publicKey, sig, nonce);
  if (typeof proof === "string") return proof;
  return faultOf(crypto.verifyEd25519(proof.key, proof.signature, proof.data));
}

/**
 * Like `signatureFault`, but on another thread if possible. Then it returns null and calls `later`.
 */
export function checkSignature(
  crypto: Crypto,
  publicKey: string,
  sig: string,
  nonce: string,
  later: (fault: string | null) => void,
): { readonly fault: string | null } | null {
  const proof = readProof(publicKey, sig, nonce);
  if (typeof proof === "string") return { fault: proof };
  const { key, signature, data } = proof;
  if (crypto.verifyEd25519Later === undefined) {
    return { fault: faultOf(crypto.verifyEd25519(key, signature, data)) };
  }
  crypto.verifyEd25519Later(key, signature, data, (ok) => later(faultOf(ok)));
  return null;
}

function faultOf(ok: boolean): string | null {
  return ok ? null : "Signature not verified";
}

interface Proof {
  readonly key: Uint8Array;
  readonly signature: Uint8Array;
  readonly data: Uint8Array;
}

function readProof(publicKey: string, sig: string, nonce: string): Proof | string {
  if (sig === "") return "Signature missing";
  const signature = decodeSignature(sig);
  if (signature === null) return "Signature not valid base64";
  const key = decodePublicKey(publicKey);
  if (key === null) return "User nkey not valid: nkeys: invalid encoded key";
  // Without a nonce, a signature could be replayed, so it is never accepted.
  if (nonce === "" || signature.length !== 64) return "Signature not verified";
  return { key: key.key, signature, data: utf8Bytes(nonce) };
}
