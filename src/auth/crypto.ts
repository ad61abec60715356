/**
 * What authentication needs from the platform: signatures, password hashes, randomness and a log. The layer
 * itself knows no platform; the server, the simulator and the tests hand these in.
 */
import type { LinkId, LogLevel, Millis, WallTime } from "../core/index.ts";

/** Who waits for a verdict. */
export interface LoginOrigin {
  readonly host: string;
  readonly isWaiting?: () => boolean;
  readonly isAgain?: boolean;
}

/** Cryptography and the clock. Keys, seeds and signatures are raw bytes (32, 32 and 64 of them). */
export interface Crypto {
  verifyEd25519(publicKey: Uint8Array, signature: Uint8Array, data: Uint8Array): boolean;
  /** The same in another thread: calls `done` once, never from inside this call. Absent: there is no other. */
  verifyEd25519Later?(
    publicKey: Uint8Array,
    signature: Uint8Array,
    data: Uint8Array,
    done: (ok: boolean) => void,
  ): void;
  sign(seed: Uint8Array, data: Uint8Array): Uint8Array;
  /** The Ed25519 public key of a seed. */
  publicKey(seed: Uint8Array): Uint8Array;
  /** The X25519 public key of a seed. */
  curvePublicKey(seed: Uint8Array): Uint8Array;
  /**
   * Calls `done` once, never from inside this call: the work belongs in another thread. Each address has its share,
   * and nothing is compared for who has gone.
   */
  bcryptCompare(plain: string, hash: string, from: LoginOrigin, done: (ok: boolean) => void): void;
  /** False at once if the lengths differ; otherwise in constant time. */
  timingSafeEqual(a: Uint8Array, b: Uint8Array): boolean;
  sha256(data: Uint8Array): Uint8Array;
  randomBytes(length: number): Uint8Array;
  /** The date, by the machine's clock: for what tokens say. */
  now(): WallTime;
  /** A clock that nobody sets: for how long something took or lasts. */
  elapsed(): Millis;
}

/** One log line about a link; null for a line of the server's own. */
export type AuthLog = (level: LogLevel, link: LinkId | null, text: string) => void;
