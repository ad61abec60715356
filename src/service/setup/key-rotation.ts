/** Adds or retires signing keys. This is the only use of the operator's own key after `init`. */
import { readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import {
  decodeWhole,
  decoratedJwt,
  encodeJwt,
  idOfKey,
  keyPairOf,
  type Crypto,
  newKey,
} from "../../auth/index.ts";
import { writeAtomicallySync } from "../../platform/files/atomic-write.ts";
import { syncDirectorySync } from "../../platform/files/durable-folders.ts";
import { FILES, seedFiles } from "./folder.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";

export interface Rotation {
  /** Where the operator's own seed is. */
  readonly operatorKey: string;
  /** Trust no signing key but the newest from now on, instead of adding one. */
  readonly retire: boolean;
}

/** Writes a new `operator.jwt` and returns the newest signing key. */
export function rotateSigningKey(
  dir: string,
  { operatorKey, retire }: Rotation,
  crypto: Crypto,
): string {
  const root = resolve(dir);
  const file = join(root, FILES.operator);
  const decoded = decodeWhole(crypto, decoratedJwt(readFileSync(file, "utf8")));
  if (!decoded.ok) throw new Error(`${file}: ${decoded.error}`);
  const { subject, name, nats } = decoded.claims;
  const seed = readFileSync(operatorKey, "utf8").trim();
  if (keyPairOf(crypto, seed)?.key !== subject) {
    throw new Error(`${operatorKey} is not the seed of the operator ${subject}`);
  }
  const before = Array.isArray(nats["signing_keys"]) ? nats["signing_keys"].map(String) : [];
  const keys = retire ? before.slice(-1) : [...before];
  if (!retire) {
    const signing = newKey(crypto, "operator", algorithmOfNkey(subject));
    // The seed must be on the disk before the token that names its key.
    writeAtomicallySync(join(root, FILES.keys, `${signing.key}.nk`), `${signing.seed}\n`);
    keys.push(signing.publicKey);
  }
  const jwt = encodeJwt(crypto, seed, subject, {
    iat: Math.floor(crypto.now() / 1000),
    name,
    sub: subject,
    nats: { ...nats, signing_keys: keys },
  });
  writeAtomicallySync(file, `${jwt}\n`, { mode: 0o644 });
  for (const { publicKey, path } of seedFiles(join(root, FILES.keys), crypto).values()) {
    if (before.includes(publicKey) && !keys.includes(publicKey)) rmSync(path);
  }
  syncDirectorySync(join(root, FILES.keys));
  return idOfKey(crypto, keys.at(-1) ?? "");
}
