/** One set of functions for Ed25519 and ML-DSA keys, on Node, in a page and on a runtime without ML-DSA. */
import { deepEqual, equal, notEqual, throws } from "node:assert/strict";
import { test } from "node:test";
import {
  findSeed,
  isKeyId,
  keyPairOf,
  newKey,
  signatureFault,
  signNonce,
} from "../../../src/auth/index.ts";
import { scriptSigner } from "../../../src/auth/keys/script-signer.ts";
import { algorithmOfNkey } from "../../../src/core/bytes/ml-dsa-nkey.ts";
import { NodeCrypto } from "../../../src/platform/crypto/crypto.ts";
import { MlDsaKey } from "./ml-dsa-keys.ts";

const crypto = new NodeCrypto();

for (const algorithm of ["ed25519", "ML-DSA-44", "ML-DSA-65", "ML-DSA-87"] as const) {
  test(`a page and Node agree on a new ${algorithm} key, and a server accepts the page's signature`, () => {
    const user = newKey(crypto, "user", algorithm);
    deepEqual([algorithmOfNkey(user.key), isKeyId(user.key, "user")], [algorithm, true]);
    equal(findSeed(`# a comment\n${user.seed}\n`), user.seed);
    deepEqual(keyPairOf(scriptSigner, user.seed), user);
    const sig = signNonce(scriptSigner, user.seed, "n", "leaf") ?? "";
    equal(signatureFault(crypto, user.publicKey, sig, { nonce: "n", kind: "leaf" }), null);
    notEqual(signatureFault(crypto, user.publicKey, sig, { nonce: "m", kind: "leaf" }), null);
  });
}

test("an ML-DSA seed gives the public key and ID that an independent encoder computes", () => {
  const { seed, public: publicKey, id: key } = new MlDsaKey("account", 65);
  deepEqual(keyPairOf(crypto, seed), { seed, publicKey, key });
});

test("a runtime without ML-DSA names the algorithm", () => {
  const { seed } = new MlDsaKey("user");
  const lacking = { ...scriptSigner, mlDsa: undefined };
  throws(() => keyPairOf(lacking, seed), /ML-DSA keys and JWTs are not supported/);
  throws(() => signNonce(lacking, seed, "n"), /ML-DSA keys and JWTs are not supported/);
});
