/**
 * What authentication needs from the platform: signatures, password hashes, randomness and a log.
 * The layer itself knows no platform; the server, the simulator and the tests hand these in.
 */
import type { LinkId, LogLevel, Millis, WallTime } from "../core/index.ts";
import type { MlDsaAlgorithm } from "../core/bytes/ml-dsa-nkey.ts";
import type { Requester } from "../core/contract/contract.ts";

/** The source of a login, used to queue password checks fairly and to drop abandoned ones. */
export interface LoginOrigin extends Requester {
  readonly host: string;
  readonly isWaiting?: () => boolean;
  readonly isAgain?: boolean;
  /** The same object for every check of one login. */
  readonly credentials?: object;
}

/** ML-DSA (FIPS 204) on raw keys and seeds. A signature is valid only in its `context`. */
export interface MlDsa {
  verify(
    algorithm: MlDsaAlgorithm,
    publicKey: Uint8Array,
    signature: Uint8Array,
    data: Uint8Array,
    context: string,
  ): boolean;
  sign(algorithm: MlDsaAlgorithm, seed: Uint8Array, data: Uint8Array, context: string): Uint8Array;
  publicKey(algorithm: MlDsaAlgorithm, seed: Uint8Array): Uint8Array;
  /** SHA-2 with a result of 32, 48 or 64 bytes. */
  readonly digest: (bytes: number, data: Uint8Array) => Uint8Array;
}

/** What the holder of a seed needs. A page has only this part. */
export interface SigningCrypto {
  /** Undefined where the platform lacks it. */
  readonly mlDsa?: Omit<MlDsa, "verify"> | undefined;
  /** Signs with Ed25519. */
  sign(seed: Uint8Array, data: Uint8Array): Uint8Array;
  /** The Ed25519 public key of a seed. */
  publicKey(seed: Uint8Array): Uint8Array;
}

/**
 * Cryptography and the clock. Keys, seeds and signatures are raw bytes (32, 32 and 64 of them).
 * An exception in a `done` callback goes to `from.failed`.
 */
export interface Crypto extends SigningCrypto {
  readonly mlDsa?: MlDsa | undefined;
  /** The option `allowed_algorithms`. An empty list allows all. */
  readonly allowedAlgorithms?: readonly string[];
  verifyEd25519(publicKey: Uint8Array, signature: Uint8Array, data: Uint8Array): boolean;
  /** Verifies on another thread and calls `done` once, asynchronously. Absent without threads. */
  verifyEd25519Later?(
    publicKey: Uint8Array,
    signature: Uint8Array,
    data: Uint8Array,
    done: (ok: boolean) => void,
    from: Requester,
  ): void;
  /** The X25519 public key of a seed. */
  curvePublicKey(seed: Uint8Array): Uint8Array;
  /**
   * Compares on another thread and calls `done` once, asynchronously. Source addresses are served
   * fairly, and logins whose connection has closed are skipped.
   */
  bcryptCompare(plain: string, hash: string, from: LoginOrigin, done: (ok: boolean) => void): void;
  /** Compares in constant time, except that different lengths return false immediately. */
  timingSafeEqual(a: Uint8Array, b: Uint8Array): boolean;
  sha256(data: Uint8Array): Uint8Array;
  randomBytes(length: number): Uint8Array;
  /** The wall-clock time, for comparing with the times in JWTs. */
  now(): WallTime;
  /** A monotonic clock, for measuring durations. */
  elapsed(): Millis;
}

/** Logs a line about a link, or about the server if `link` is null. */
export type AuthLog = (level: LogLevel, link: LinkId | null, text: string) => void;
