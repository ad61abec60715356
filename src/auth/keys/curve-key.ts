/**
 * Curve keys (`X…`): sealing for one reader, opening from one writer, in the `xkv1` format. The library for both takes six
 * megabytes, so only servers with an auth callout load it.
 */
import { latin1Bytes } from "../../core/bytes/ascii.ts";
import type { Crypto } from "../crypto.ts";
import { decodeSeed, encodePublicKey, encodeSeed } from "./nkeys.ts";

type Nkeys = typeof import("@nats-io/nkeys");
let nkeys: Nkeys | null = null;

/** Must have resolved before anything is sealed or opened. */
export async function loadSealing(): Promise<void> {
  nkeys ??= await import("@nats-io/nkeys");
}

/** A curve key pair of this server. */
export class CurveKey {
  /** `X…`. */
  readonly publicKey: string;
  readonly #seed: string;
  readonly #crypto: Crypto;

  /** A fresh key, or the one of a seed text (`SX…`). */
  constructor(crypto: Crypto, seed: string = encodeSeed("curve", crypto.randomBytes(32))) {
    const decoded = decodeSeed(seed);
    if (decoded?.kind !== "curve") throw new Error("not a curve seed");
    this.#seed = seed;
    this.#crypto = crypto;
    this.publicKey = encodePublicKey("curve", crypto.curvePublicKey(decoded.key));
  }

  /** The data sealed for the holder of `reader`, a well-formed public curve key. */
  seal(data: Uint8Array, reader: string): Uint8Array {
    return this.#pair().seal(data, reader, this.#crypto.randomBytes(24));
  }

  /** The data that the holder of `writer` sealed for this key; null if it was not so. */
  open(data: Uint8Array, writer: string): Uint8Array | null {
    const pair = this.#pair();
    try {
      return pair.open(data, writer);
    } catch {
      // The library throws for a malformed message, and answers null for a wrong key.
      return null;
    }
  }

  #pair(): ReturnType<Nkeys["fromCurveSeed"]> {
    if (nkeys === null) throw new Error("loadSealing() comes first");
    return nkeys.fromCurveSeed(latin1Bytes(this.#seed));
  }
}
