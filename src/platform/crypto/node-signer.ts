/** Signs with `node:crypto`. Clients need only this part of `NodeCrypto`. */
import { createPrivateKey, createPublicKey, type KeyObject, sign } from "node:crypto";
import type { MlDsa, SigningCrypto } from "../../auth/index.ts";
import { nodeMlDsa } from "./ml-dsa.ts";

/** The DER headers of private keys (PKCS #8). */
const PKCS8_HEADERS = {
  Ed25519: Buffer.from("302e020100300506032b657004220420", "hex"),
  X25519: Buffer.from("302e020100300506032b656e04220420", "hex"),
};

export class NodeSigner implements SigningCrypto {
  get mlDsa(): MlDsa | undefined {
    return nodeMlDsa();
  }

  sign(seed: Uint8Array, data: Uint8Array): Uint8Array {
    return sign(null, data, privateKeyObject(seed));
  }

  publicKey(seed: Uint8Array): Uint8Array {
    return publicHalf(privateKeyObject(seed));
  }

  curvePublicKey(seed: Uint8Array): Uint8Array {
    return publicHalf(importSeed("X25519", seed));
  }
}

/** A cache of this process's few signing keys. Parsing one costs much more than a signature. */
const privateKeys = new Map<string, KeyObject>();
const MAX_PRIVATE_KEYS = 16;

function privateKeyObject(seed: Uint8Array): KeyObject {
  const name = Buffer.from(seed.buffer, seed.byteOffset, seed.length).toString("latin1");
  const known = privateKeys.get(name);
  if (known !== undefined) return known;
  const made = importSeed("Ed25519", seed);
  if (privateKeys.size >= MAX_PRIVATE_KEYS) privateKeys.clear();
  privateKeys.set(name, made);
  return made;
}

function importSeed(crv: keyof typeof PKCS8_HEADERS, seed: Uint8Array): KeyObject {
  const key = Buffer.concat([PKCS8_HEADERS[crv], seed]);
  return createPrivateKey({ key, format: "der", type: "pkcs8" });
}

function publicHalf(key: KeyObject): Uint8Array {
  const { x = "" } = createPublicKey(key).export({ format: "jwk" });
  return Uint8Array.from(Buffer.from(x, "base64url"));
}
