/** What the verbs of `frond auth` have in common: signing tokens anew with some of their claims changed. */
import { encodeJwt, type WholeJwt } from "../../../../auth/index.ts";
import { newKey, type NewKey } from "../../../../service/setup/init.ts";
import { CliError } from "../../errors.ts";
import { crypto, type Entry, type NscStore } from "../../client/nsc-store.ts";

export type Claims = Readonly<Record<string, unknown>>;

/** A new token with what an old one says, other than these members of its `nats` object. */
export function resign(by: NewKey, token: WholeJwt, changes: Claims): string {
  const { subject, name, expires, notBefore, nats } = token;
  return sign(by, { subject, name, expires, notBefore, nats: { ...nats, ...changes } });
}

interface Said {
  readonly subject: string;
  readonly name: string;
  readonly expires?: number;
  readonly notBefore?: number;
  readonly nats: Claims;
}

export function sign(
  by: NewKey,
  { subject, name, expires = 0, notBefore = 0, nats }: Said,
): string {
  return encodeJwt(crypto, by.seed, by.key, {
    iat: Math.floor(Date.now() / 1000),
    name,
    sub: subject,
    ...(expires > 0 && { exp: expires }),
    ...(notBefore > 0 && { nbf: notBefore }),
    nats: { ...nats, version: 2 },
  });
}

/** Makes a key and keeps it. */
export function keptKey(store: NscStore, kind: "operator" | "account" | "user"): NewKey {
  const made = newKey(crypto, kind);
  store.saveKey(made);
  return made;
}

/** A key that may sign for this entry: its own, unless the operator wants signing keys only, or one of those. */
export function signerOf(store: NscStore, { name, token }: Entry, operator: Entry): NewKey {
  const isStrict = operator.token.nats["strict_signing_key_usage"] === true;
  const signing = signingKeys(token).filter((key) => typeof key === "string");
  for (const key of isStrict ? signing : [token.subject, ...signing]) {
    const seed = store.seed(key);
    if (seed !== null) return { key, seed };
  }
  throw new CliError(`no ${isStrict ? "signing " : ""}key of ${name} is in nsc's keys`);
}

/** The role that says what the users of this signing key may; null where each user's token says so. */
export function roleOf({ token }: Entry, issuer: string): string | null {
  const scope = signingKeys(token)
    .map(membersOf)
    .find(({ key }) => key === issuer);
  return scope === undefined ? null : String(scope["role"]);
}

function signingKeys({ nats }: WholeJwt): readonly unknown[] {
  const keys = nats["signing_keys"];
  return Array.isArray(keys) ? keys : [];
}

/** Accounts of a managed operator sign themselves, and a service signs them after `nsc push`. */
export function accountSigner(store: NscStore, operator: Entry, account: NewKey): NewKey {
  return store.isManaged(operator.name) ? account : signerOf(store, operator, operator);
}

/** Names become files. */
export function checkName(name: string): string {
  if (/^[^\s/\\.][^/\\]{0,127}$/.test(name)) return name;
  throw new CliError(`${JSON.stringify(name)} is no name for this: it becomes a file`);
}

export const texts = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.map(String) : [];

export const membersOf = (value: unknown): Claims =>
  typeof value === "object" && value !== null ? (value as Claims) : {};

/** Numbers of limits as `nats auth` shows them. */
export function limitText(value: unknown): string {
  const number = Number(value ?? 0);
  return number < 0 ? "unlimited" : number.toLocaleString("en-US");
}
