/** Implements `Crypto` on Node, with Ed25519 from `node:crypto` and bcrypt in worker threads. */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  randomBytes,
  sign,
  timingSafeEqual,
  verify,
  type KeyObject,
} from "node:crypto";
import { poolThreads } from "../../transports/node/index.ts";
import type { LoginOrigin, Crypto, MlDsa } from "../../auth/index.ts";
import type { Millis, WallTime } from "../../core/index.ts";
import { date, now } from "../../runtime/clock.ts";
import { BcryptPool } from "./bcrypt-pool.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import { nodeMlDsa } from "./ml-dsa.ts";
import type { Requester } from "../../core/contract/contract.ts";
import { guarded } from "../../core/runtime/guard.ts";

/** The DER headers of private keys (PKCS #8). */
const PKCS8_HEADERS = {
  Ed25519: Buffer.from("302e020100300506032b657004220420", "hex"),
  X25519: Buffer.from("302e020100300506032b656e04220420", "hex"),
};

/** Ed25519, SHA-256 and bcrypt of this process; `close` ends the workers. */
export class NodeCrypto implements Crypto {
  readonly passwords = new BcryptPool({ workersMax: 2, waitingMax: 4096 });
  allowedAlgorithms: readonly string[] = [];

  get mlDsa(): MlDsa | undefined {
    return nodeMlDsa();
  }

  verifyEd25519(publicKey: Uint8Array, signature: Uint8Array, data: Uint8Array): boolean {
    if (publicKey.length !== 32 || signature.length !== 64) return false;
    try {
      return verify(null, data, publicKeyObject(publicKey), signature);
    } catch {
      return false;
    }
  }

  /**
   * Verifies in libuv's thread pool. Each unauthenticated connection has at most one check pending.
   */
  verifyEd25519Later(
    publicKey: Uint8Array,
    signature: Uint8Array,
    data: Uint8Array,
    then: (ok: boolean) => void,
    from: Requester,
  ): void {
    const done = guarded(from, "a signature check", then);
    if (poolThreads() === 0) {
      queueMicrotask(() => done(this.verifyEd25519(publicKey, signature, data)));
      return;
    }
    try {
      verify(null, data, publicKeyObject(publicKey), signature, (error, ok) => {
        done(error === null && ok);
      });
    } catch {
      queueMicrotask(() => done(false));
    }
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

  bcryptCompare(plain: string, hash: string, from: LoginOrigin, then: (ok: boolean) => void): void {
    const done = guarded(from, "a password check", then);
    if (from.isAgain === true) this.passwords.compareAgain(plain, hash, from.host, done);
    else this.passwords.compare(plain, hash, from.host, done, from.isWaiting);
  }

  timingSafeEqual(a: Uint8Array, b: Uint8Array): boolean {
    return a.length === b.length && timingSafeEqual(a, b);
  }

  sha256(data: Uint8Array): Uint8Array {
    return createHash("sha256").update(data).digest();
  }

  randomBytes(length: number): Uint8Array {
    return randomBytes(length);
  }

  now(): WallTime {
    return date();
  }

  elapsed(): Millis {
    return now();
  }

  async close(): Promise<void> {
    await this.passwords.close();
  }
}

/** A cache of recent public keys, because a user who logs in usually returns. */
const publicKeys = new Map<string, KeyObject>();
const MAX_PUBLIC_KEYS = 1024;

/** Read as a JWK, which costs an eighth of reading DER. */
function publicKeyObject(key: Uint8Array): KeyObject {
  const x = key.toBase64({ alphabet: "base64url", omitPadding: true });
  const known = publicKeys.get(x);
  if (known !== undefined) return known;
  const made = createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x }, format: "jwk" });
  if (publicKeys.size >= MAX_PUBLIC_KEYS) publicKeys.clear();
  publicKeys.set(x, made);
  return made;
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
