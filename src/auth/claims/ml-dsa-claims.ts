/**
 * The ML-DSA keys in a JWT. Claims name such a key by its ID, and only the JWT of its owner holds
 * the key itself, as `public_key` or among `signing_keys`.
 */
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import type { Crypto } from "../crypto.ts";
import { idOfKey, isPublicKey } from "../keys/nkeys.ts";
import type { Jwt, WholeJwt } from "./jwt.ts";

/** ML-DSA public keys by their ID. */
export type KeysById = ReadonlyMap<string, string>;

const isMlDsa = (key: string): boolean => algorithmOfNkey(key) !== "ed25519";

/** The keys that a JWT holds, or an error text if they do not fit its subject and issuer. */
export function heldKeys(crypto: Crypto, jwt: Jwt): KeysById | string {
  if (jwt.kind !== "operator" && jwt.kind !== "account" && jwt.kind !== "user") return new Map();
  const { kind, subject, issuer } = jwt;
  const { public_key: given = "" } = jwt.nats;
  const own = given === subject ? "" : given;
  const listed = jwt.kind === "user" ? [] : (jwt.nats.signing_keys ?? []);
  const signing = listed.map((one) => (typeof one === "string" ? one : (one.key ?? "")));
  const keys = [own, ...signing].filter(isMlDsa);
  // Otherwise an attacker who breaks Ed25519 could replace the stronger keys.
  if (!isMlDsa(issuer) && (isMlDsa(subject) || keys.length > 0))
    return `classical issuer cannot sign post-quantum ${kind}`;
  if (kind === "operator" && !isMlDsa(subject) && keys.length > 0)
    return "classical operator cannot have post-quantum signing keys";
  if (keys.some((key) => !isPublicKey(key, kind)) || new Set(keys).size < keys.length)
    return `post-quantum ${kind} keys must be distinct public keys of that kind`;
  if (own === "" && isMlDsa(subject)) return "post-quantum subject requires public_key";
  // Only an account can move to another key, and keeps its name when it does.
  const fits = kind === "account" ? isMlDsa(own) : idOfKey(crypto, own) === subject;
  if (own !== "" && !fits) return "public_key does not match subject ID";
  return new Map(keys.map((key) => [idOfKey(crypto, key), key]));
}

/** The name by which claims refer to one of these keys. An Ed25519 key is its own name. */
export function idAmong(keys: KeysById | undefined, key: string): string {
  for (const [id, held] of keys ?? []) if (held === key) return id;
  return key;
}

/** The name of the key that owns a JWT's subject. An account keeps its name when it moves to another key. */
export function principalOf({
  keys,
  subject,
  nats,
}: Pick<WholeJwt, "keys" | "subject" | "nats">): string {
  const key = nats["public_key"];
  return typeof key === "string" && key !== "" ? idAmong(keys, key) : subject;
}
