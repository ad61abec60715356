/** ML-DSA from `node:crypto`, on the runtimes that have it with signature contexts. */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  verify,
} from "node:crypto";
import type { MlDsa } from "../../auth/index.ts";

/** The last byte of each algorithm's object identifier. */
const OIDS = { "ML-DSA-44": "11", "ML-DSA-65": "12", "ML-DSA-87": "13" } as const;

function privateKey(algorithm: keyof typeof OIDS, seed: Uint8Array): KeyObject {
  const header = Buffer.from(`3034020100300b06096086480165030403${OIDS[algorithm]}04228020`, "hex");
  return createPrivateKey({ key: Buffer.concat([header, seed]), format: "der", type: "pkcs8" });
}

const inContext = (key: KeyObject, context: string) => ({ key, context: Buffer.from(context) });

const ML_DSA: MlDsa = {
  verify(algorithm, publicKey, signature, data, context) {
    try {
      const jwk = { kty: "AKP", alg: algorithm, pub: Buffer.from(publicKey).toString("base64url") };
      const key = createPublicKey({ key: jwk, format: "jwk" });
      return verify(null, data, inContext(key, context), signature);
    } catch {
      return false;
    }
  },
  sign: (algorithm, seed, data, context) =>
    sign(null, data, inContext(privateKey(algorithm, seed), context)),
  publicKey(algorithm, seed) {
    const jwk = createPublicKey(privateKey(algorithm, seed)).export({ format: "jwk" });
    return Buffer.from(String(Reflect.get(jwk, "pub")), "base64url");
  },
  digest: (bytes, data) =>
    createHash(`sha${8 * bytes}`)
      .update(data)
      .digest(),
};

let isSupported: boolean | undefined;

/** Tries a signature at the first call. A runtime may lack ML-DSA, as Deno does, or ignore the context. */
export function nodeMlDsa(): MlDsa | undefined {
  isSupported ??= honoursContexts();
  return isSupported ? ML_DSA : undefined;
}

function honoursContexts(): boolean {
  const seed = new Uint8Array(32);
  try {
    const key = ML_DSA.publicKey("ML-DSA-44", seed);
    const signature = ML_DSA.sign("ML-DSA-44", seed, seed, "a");
    const holdsIn = (context: string) => ML_DSA.verify("ML-DSA-44", key, signature, seed, context);
    return holdsIn("a") && !holdsIn("b");
  } catch {
    return false;
  }
}
