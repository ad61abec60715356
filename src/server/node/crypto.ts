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
import type { LoginOrigin, Crypto } from "../../auth/index.ts";
import type { Millis, WallTime } from "../../core/index.ts";
import { date, now } from "../clock.ts";
import { BcryptPool } from "./bcrypt-pool.ts";
import { queueMicrotask } from "../../transports/timers.ts";

/** The DER headers of an Ed25519 public key (SubjectPublicKeyInfo) and private key (PKCS #8). */
const SPKI_HEADER = Buffer.from("302a300506032b6570032100", "hex");
const PKCS8_HEADER = Buffer.from("302e020100300506032b657004220420", "hex");
/** The DER header of an X25519 private key. */
const CURVE_HEADER = Buffer.from("302e020100300506032b656e04220420", "hex");

/** Ed25519, SHA-256 and bcrypt of this process; `close` ends the workers. */
export class NodeCrypto implements Crypto {
  readonly passwords = new BcryptPool({ workersMax: 2, waitingMax: 4096 });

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
    done: (ok: boolean) => void,
  ): void {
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
    const der = createPublicKey(privateKeyObject(seed)).export({ format: "der", type: "spki" });
    return Uint8Array.from(der.subarray(SPKI_HEADER.length));
  }

  curvePublicKey(seed: Uint8Array): Uint8Array {
    const key = Buffer.concat([CURVE_HEADER, seed]);
    const pair = createPrivateKey({ key, format: "der", type: "pkcs8" });
    const der = createPublicKey(pair).export({ format: "der", type: "spki" });
    return Uint8Array.from(der.subarray(SPKI_HEADER.length));
  }

  bcryptCompare(plain: string, hash: string, from: LoginOrigin, done: (ok: boolean) => void): void {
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
  const x = Buffer.from(key.buffer, key.byteOffset, key.length).toString("base64url");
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
  const key = Buffer.concat([PKCS8_HEADER, seed]);
  const made = createPrivateKey({ key, format: "der", type: "pkcs8" });
  if (privateKeys.size >= MAX_PRIVATE_KEYS) privateKeys.clear();
  privateKeys.set(name, made);
  return made;
}
