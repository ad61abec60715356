/**
 * Ed25519 for remotes with credentials or an nkey. The engine signs synchronously, which WebCrypto
 * cannot do. A bundler loads this file only when a remote needs it.
 */
import { fromSeed } from "@nats-io/nkeys";
import { decodePublicKey, encodeSeed } from "../auth/keys/nkeys.ts";
import { utf8Bytes } from "../core/index.ts";
import type { LeafPlatform } from "../runtime/platform.ts";

const keyPair = (seed: Uint8Array) => fromSeed(utf8Bytes(encodeSeed("user", seed)));

export const signer: LeafPlatform["crypto"] = {
  sign: (seed, data) => keyPair(seed).sign(data),
  publicKey: (seed) => decodePublicKey(keyPair(seed).getPublicKey())?.key ?? new Uint8Array(0),
};
