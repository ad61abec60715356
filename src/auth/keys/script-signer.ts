/**
 * Signatures for a page, in JavaScript. The engine signs synchronously, which WebCrypto cannot do.
 * The browser leaf loads this file only when a remote needs it.
 */
import { fromSeed } from "@nats-io/nkeys";
import { sha256, sha384, sha512 } from "@noble/hashes/sha2.js";
import { ml_dsa44, ml_dsa65, ml_dsa87 } from "@noble/post-quantum/ml-dsa.js";
import { utf8Bytes } from "../../core/bytes/ascii.ts";
import type { SigningCrypto } from "../crypto.ts";
import { decodePublicKey, encodeSeed } from "./nkeys.ts";

const ML_DSA = { "ML-DSA-44": ml_dsa44, "ML-DSA-65": ml_dsa65, "ML-DSA-87": ml_dsa87 };

const ed25519 = (seed: Uint8Array) => fromSeed(utf8Bytes(encodeSeed("user", seed)));

export const scriptSigner: SigningCrypto = {
  sign: (seed, data) => ed25519(seed).sign(data),
  publicKey: (seed) => decodePublicKey(ed25519(seed).getPublicKey())?.key ?? new Uint8Array(0),
  mlDsa: {
    sign(algorithm, seed, data, context) {
      const { secretKey } = ML_DSA[algorithm].keygen(seed);
      return ML_DSA[algorithm].sign(data, secretKey, { context: utf8Bytes(context) });
    },
    publicKey: (algorithm, seed) => ML_DSA[algorithm].keygen(seed).publicKey,
    digest: (bytes, data) => (bytes === 32 ? sha256 : bytes === 48 ? sha384 : sha512)(data),
  },
};
