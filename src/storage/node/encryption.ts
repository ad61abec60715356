/** Encryption at rest with `node:crypto`. `docs/internals/formats.md` describes the keys and the layout. */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import type { CipherGCMTypes } from "node:crypto";
import type { Cipher, Encryption } from "../index.ts";

export type CipherName = "chacha" | "aes";

/** Sealed bytes start with an index into this list, so changing `cipher` needs no conversion. */
const ALGORITHMS = ["chacha20-poly1305", "aes-256-gcm"] as CipherGCMTypes[];
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const SALT_BYTES = 16;
const MAX_CACHED_KEYS = 1024;
const NONCES_PER_DRAW = 256;

class DerivedCipher implements Cipher {
  readonly #secret: Uint8Array;
  readonly #algorithm: number;
  readonly #keys = new Map<string, Uint8Array>();
  #nonces: Uint8Array = new Uint8Array(0);

  constructor(secret: Uint8Array, name: CipherName) {
    this.#secret = secret;
    this.#algorithm = name === "aes" ? 1 : 0;
  }

  seal(context: string, plain: Uint8Array): Uint8Array {
    return Buffer.concat(this.sealPieces(context, plain));
  }

  sealPieces(context: string, plain: Uint8Array): Uint8Array[] {
    if (this.#nonces.length === 0) this.#nonces = randomBytes(NONCES_PER_DRAW * NONCE_BYTES);
    const nonce = this.#nonces.subarray(0, NONCE_BYTES);
    this.#nonces = this.#nonces.subarray(NONCE_BYTES);
    const algorithm = ALGORITHMS[this.#algorithm] as CipherGCMTypes;
    const key = this.#key(context, algorithm);
    const cipher = createCipheriv(algorithm, key, nonce, { authTagLength: TAG_BYTES });
    const sealed = [cipher.update(plain), cipher.final(), cipher.getAuthTag()];
    return [Uint8Array.of(this.#algorithm), nonce, ...sealed];
  }

  open(context: string, sealed: Uint8Array): Uint8Array | null {
    const algorithm = ALGORITHMS[sealed[0] ?? -1];
    if (algorithm === undefined || sealed.length < 1 + NONCE_BYTES + TAG_BYTES) return null;
    const nonce = sealed.subarray(1, 1 + NONCE_BYTES);
    const key = this.#key(context, algorithm);
    const decipher = createDecipheriv(algorithm, key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
    const plain = decipher.update(sealed.subarray(1 + NONCE_BYTES, -TAG_BYTES));
    try {
      decipher.final();
    } catch {
      return null;
    }
    return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
  }

  #key(context: string, algorithm: string): Uint8Array {
    const info = `${algorithm} ${context}`;
    let key = this.#keys.get(info);
    if (key === undefined) {
      if (this.#keys.size === MAX_CACHED_KEYS) this.#keys.clear();
      key = new Uint8Array(hkdfSync("sha256", this.#secret, "frond", info, KEY_BYTES));
      this.#keys.set(info, key);
    }
    return key;
  }
}

/** `key` and `prevKey` are the values of `key` and `prev_key`. An empty `prevKey` means none. */
export function nodeEncryption(options: {
  readonly key: string;
  readonly prevKey?: string;
  readonly cipher?: CipherName;
}): Encryption {
  const name = options.cipher ?? "chacha";
  const wrapper = (key: string): Cipher => new DerivedCipher(Buffer.from(key), name);
  const wrap = (dataKey: Uint8Array): Uint8Array => {
    const salt = randomBytes(SALT_BYTES);
    return Buffer.concat([salt, wrapper(options.key).seal(salt.toString("hex"), dataKey)]);
  };
  const unwrap = (key: string, wrapped: Uint8Array): Uint8Array | null => {
    const salt = Buffer.from(wrapped.subarray(0, SALT_BYTES));
    return wrapper(key).open(salt.toString("hex"), wrapped.subarray(SALT_BYTES));
  };
  return {
    createKey: () => wrap(randomBytes(KEY_BYTES)),
    openKey(wrapped) {
      const current = unwrap(options.key, wrapped);
      const dataKey = current ?? (options.prevKey ? unwrap(options.prevKey, wrapped) : null);
      if (dataKey === null) return null;
      const rewrapped = current === null ? wrap(dataKey) : null;
      return { cipher: new DerivedCipher(dataKey, name), rewrapped };
    },
  };
}
