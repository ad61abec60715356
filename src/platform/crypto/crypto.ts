/** Implements `Crypto` on Node, with Ed25519 from `node:crypto` and bcrypt in worker threads. */
import {
  createHash,
  createPublicKey,
  randomBytes,
  timingSafeEqual,
  verify,
  type KeyObject,
} from "node:crypto";
import { poolThreads } from "../../transports/node/index.ts";
import type { LoginOrigin, Crypto } from "../../auth/index.ts";
import type { Millis, WallTime } from "../../core/index.ts";
import { date, now } from "../../runtime/clock.ts";
import { BcryptPool } from "./bcrypt-pool.ts";
import { queueMicrotask } from "../../transports/timers.ts";
import type { Requester } from "../../core/contract/contract.ts";
import { guarded } from "../../core/runtime/guard.ts";
import { NodeSigner } from "./node-signer.ts";

/** Ed25519, SHA-256 and bcrypt of this process; `close` ends the workers. */
export class NodeCrypto extends NodeSigner implements Crypto {
  readonly passwords = new BcryptPool({ workersMax: 2, waitingMax: 4096 });
  allowedAlgorithms: readonly string[] = [];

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
