/** Helpers that the `frond auth` commands share: creating keys and signing JWTs. */
import { commas } from "../../../../core/index.ts";
import { type Claims, membersOf } from "../../../../auth/claims/members.ts";
import { encodeJwt, type WholeJwt } from "../../../../auth/index.ts";
import { newKey, type NewKey } from "../../../../service/setup/init.ts";
import { CliError } from "../../errors.ts";
import { crypto, type Entry, type NscStore } from "../../client/nsc-store.ts";

export { type Claims, membersOf };

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

/** Signs a copy of a JWT with these fields of its `nats` object replaced. */
export function resign(
  by: NewKey,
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
  by: NewKey,
  { subject, name, issuedAt = nowSeconds(), expires = 0, notBefore = 0, nats }: JwtFields,
): string {
  return encodeJwt(crypto, by.seed, by.key, {
    iat: issuedAt,
    name,
    sub: subject,
    ...(expires > 0 && { exp: expires }),
    ...(notBefore > 0 && { nbf: notBefore }),
    nats: { ...nats, version: 2 },
  });
}

/** Creates a key and saves it in the store. */
export function createKey(store: NscStore, kind: "operator" | "account" | "user"): NewKey {
  const made = newKey(crypto, kind);
  store.saveKey(made);
  return made;
}

/**
 * A key that may sign for this entry: its own key or a signing key. A strict operator allows only
 * signing keys.
 */
export function signerOf(store: NscStore, { name, token }: Entry, operator: Entry): NewKey {
  const isStrict = operator.token.nats["strict_signing_key_usage"] === true;
  const signing = signingKeys(token).filter((key) => typeof key === "string");
  for (const key of isStrict ? signing : [token.subject, ...signing]) {
    const seed = store.seed(key);
    if (seed !== null) return { key, seed };
  }
  throw new CliError(`no ${isStrict ? "signing " : ""}key of ${name} is in nsc's keys`);
}

/** The account's own key or one of its signing keys, by public key or by role. */
export function keyOf(store: NscStore, { name, token }: Entry, wanted: string): NewKey {
  const found = [token.subject, ...signingKeys(token)]
    .map((one) => (typeof one === "string" ? { key: one } : membersOf(one)))
    .find((one: Claims) => one["key"] === wanted || one["role"] === wanted);
  if (found === undefined) throw new CliError(`account ${name} has no signing key ${wanted}`);
  const key = String(found["key"]);
  const seed = store.seed(key);
  if (seed === null) throw new CliError(`the signing key ${wanted} is not in nsc's keys`);
  return { key, seed };
}

/** The role of a scoped signing key, which sets its users' permissions; null for any other key. */
export const roleOf = (account: Entry, issuer: string): string | null =>
  scopeOf(account, issuer)?.role ?? null;

export function scopeOf(
  { token }: Entry,
  issuer: string,
): { role: string; template: Claims } | null {
  const scope = signingKeys(token)
    .map(membersOf)
    .find(({ key }) => key === issuer);
  if (scope === undefined) return null;
  return { role: String(scope["role"]), template: membersOf(scope["template"]) };
}

export function signingKeys({ nats }: WholeJwt): readonly unknown[] {
  const keys = nats["signing_keys"];
  return Array.isArray(keys) ? keys : [];
}

/** Accounts of a managed operator sign themselves, and a service signs them after `nsc push`. */
export function accountSigner(store: NscStore, operator: Entry, account: NewKey): NewKey {
  return store.isManaged(operator.name) ? account : signerOf(store, operator, operator);
}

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
