/**
 * Encrypts and decrypts with curve keys (`X…`) in the `xkv1` format. The library takes six
 * megabytes, so only servers with an auth callout load it.
 */
import { latin1Bytes } from "../../core/bytes/ascii.ts";
import type { Crypto } from "../crypto.ts";
import { decodeSeed, encodePublicKey, encodeSeed } from "./nkeys.ts";

type Nkeys = typeof import("@nats-io/nkeys");
let nkeys: Nkeys | null = null;

/** Loads the encryption library. It must resolve before `seal` or `open` is called. */
export async function loadSealing(): Promise<void> {
  nkeys ??= await import("@nats-io/nkeys");
}

/** The library checks with `instanceof`, which fails for a `Buffer` under jsdom. */
const inThisRealm = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

/** A curve key pair of this server. */
export class CurveKey {
  /** The encoded public key (`X…`). */
  readonly publicKey: string;
  readonly #seed: string;
  readonly #crypto: Crypto;

  /** Creates the key pair from a seed (`SX…`), or from a random one. */
  constructor(crypto: Crypto, seed: string = encodeSeed("curve", crypto.randomBytes(32))) {
    const decoded = decodeSeed(seed);
    if (decoded?.kind !== "curve") throw new Error("not a curve seed");
    this.#seed = seed;
    this.#crypto = crypto;
    this.publicKey = encodePublicKey("curve", crypto.curvePublicKey(decoded.key));
  }

  /** Encrypts `data` for `reader`, which must be a valid public curve key. */
  seal(data: Uint8Array, reader: string): Uint8Array {
    return this.#pair().seal(inThisRealm(data), reader, inThisRealm(this.#crypto.randomBytes(24)));
  }

  /** Decrypts `data` from the public key `writer`. Returns null if that fails. */
  open(data: Uint8Array, writer: string): Uint8Array | null {
    const pair = this.#pair();
    try {
      return pair.open(inThisRealm(data), writer);
    } catch {
      // The library throws for a malformed message, and returns null for a wrong key.
      return null;
    }
  }

  #pair(): ReturnType<Nkeys["fromCurveSeed"]> {
    if (nkeys === null) throw new Error("loadSealing() comes first");
    return nkeys.fromCurveSeed(latin1Bytes(this.#seed));
  }
}
