/** Helpers that the `frond auth` commands share: creating keys and signing JWTs. */
import { commas } from "../../../../core/index.ts";
import { type Claims, membersOf } from "../../../../auth/claims/members.ts";
import {
  encodeJwt,
  type WholeJwt,
  newKey,
  type KeyPair,
  decodeWhole,
  idAmong,
  idOfKey,
  principalOf,
  rememberSigned,
  VERIFIED_LATER,
} from "../../../../auth/index.ts";
import { CliError } from "../../errors.ts";
import { crypto, type Entry, type NscStore } from "../../client/nsc-store.ts";
import { algorithmOfNkey } from "../../../../core/bytes/ml-dsa-nkey.ts";

export { type Claims, membersOf };

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

/** Signs a copy of a JWT with these fields of its `nats` object replaced. */
export function resign(
  by: KeyPair,
  token: WholeJwt,
  changes: Claims,
  issuedAt = nowSeconds(),
): string {
  const { subject, name, expires, notBefore, nats } = token;
  return sign(by, { subject, name, issuedAt, expires, notBefore, nats: { ...nats, ...changes } });
}

interface JwtFields {
  readonly subject: string;
  readonly name: string;
  readonly issuedAt?: number;
  readonly expires?: number;
  readonly notBefore?: number;
  readonly nats: Claims;
}

export function sign(
  by: KeyPair,
  { subject, name, issuedAt = nowSeconds(), expires = 0, notBefore = 0, nats }: JwtFields,
): string {
  const jwt = encodeJwt(crypto, by.seed, by.key, {
    iat: issuedAt,
    name,
    sub: subject,
    ...(expires > 0 && { exp: expires }),
    ...(notBefore > 0 && { nbf: notBefore }),
    nats: { ...nats, version: 2 },
  });
  // Nothing may be saved that servers refuse, such as an ML-DSA key under an Ed25519 signature.
  rememberSigned(crypto, jwt);
  const decoded = decodeWhole(crypto, jwt, VERIFIED_LATER);
  if (decoded.ok) return jwt;
  throw new CliError(`the key ${by.key} cannot sign ${name}: ${decoded.error}`);
}

/** Creates a key and saves it in the store. As in nsc, it has the algorithm of the key `like`. */
export function createKey(store: NscStore, kind: "operator" | "account", like = ""): KeyPair {
  const made = newKey(crypto, kind, algorithmOfNkey(like));
  store.saveKey(made);
  return made;
}

/** The key pair of an entry itself. */
export function ownKey(store: NscStore, { name, token }: Entry): KeyPair {
  const pair = store.keyPair(principalOf(token));
  if (pair === null) throw new CliError(`the key of ${name} is not in nsc's keys`);
  return pair;
}

/**
 * A key that may sign for this entry: its own key or a signing key. A strict operator or account
 * allows only signing keys. ML-DSA keys come first, because an Ed25519 key cannot sign for one.
 */
export function signerOf(store: NscStore, { name, token }: Entry, operator: Entry): KeyPair {
  const isStrict = [operator.token, token].some(
    ({ nats }) => nats["strict_signing_key_usage"] === true,
  );
  const plain = signingKeys(token).filter((key) => typeof key === "string");
  const signing = plain.map((key) => signingKeyId(token, key));
  const keys = isStrict ? signing : [principalOf(token), ...signing];
  const rank = (key: string): number => Number(algorithmOfNkey(key) === "ed25519");
  for (const key of keys.sort((one, other) => rank(one) - rank(other))) {
    const pair = store.keyPair(key);
    if (pair !== null) return pair;
  }
  throw new CliError(`no ${isStrict ? "signing " : ""}key of ${name} is in nsc's keys`);
}

/** The account's own key or one of its signing keys, by public key, ID or role. */
export function keyOf(store: NscStore, { name, token }: Entry, wanted: string): KeyPair {
  const id = idOfKey(crypto, wanted);
  const found = [principalOf(token), ...signingKeys(token)].find(
    (one) => signingKeyId(token, one) === id || membersOf(one)["role"] === wanted,
  );
  if (found === undefined) throw new CliError(`account ${name} has no signing key ${id}`);
  const pair = store.keyPair(signingKeyId(token, found));
  if (pair === null) throw new CliError(`the signing key ${id} is not in nsc's keys`);
  return pair;
}

/** The name by which JWTs refer to an item of `signing_keys`, which is a key or a scope. */
export const signingKeyId = ({ keys }: WholeJwt, item: unknown): string =>
  idAmong(keys, String(typeof item === "string" ? item : membersOf(item)["key"]));

/** The role of a scoped signing key, which sets its users' permissions; null for any other key. */
export const roleOf = (account: Entry, issuer: string): string | null =>
  scopeOf(account, issuer)?.role ?? null;

export function scopeOf(
  { token }: Entry,
  issuer: string,
): { role: string; template: Claims } | null {
  const scope = signingKeys(token)
    .map(membersOf)
    .find((one) => "key" in one && signingKeyId(token, one) === issuer);
  if (scope === undefined) return null;
  return { role: String(scope["role"]), template: membersOf(scope["template"]) };
}

export function signingKeys({ nats }: WholeJwt): readonly unknown[] {
  const keys = nats["signing_keys"];
  return Array.isArray(keys) ? keys : [];
}

/** Null for a managed operator: its accounts sign themselves, and a service signs them after `nsc push`. */
export const operatorSigner = (store: NscStore, operator: Entry): KeyPair | null =>
  store.isManaged(operator.name) ? null : signerOf(store, operator, operator);

/** Checks that a name is safe to use as a file name. */
export function checkName(name: string): string {
  if (/^[^\s/\\.][^/\\]{0,127}$/.test(name)) return name;
  throw new CliError(
    `${JSON.stringify(name)} is not a valid name: it must be usable as a file name`,
  );
}

export const texts = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.map(String) : [];

/** Formats a limit as `nats auth` does. */
export function limitText(value: unknown): string {
  const number = Number(value ?? 0);
  return number < 0 ? "unlimited" : commas(number);
}
