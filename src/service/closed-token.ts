/**
 * The claims with which servers get a closed account. Its limit of 0 connections admits nobody.
 *
 * Official clients retry after that limit's error, but give up after `Authorization Violation`. So
 * the token must still list the signing keys of the account's users.
 *
 * nats-server applies a token in steps, and checks a login in steps. A login that overlaps with the
 * closing or the reopening can therefore get these claims together with the open limits. So they must
 * grant no user more than the owner's claims do.
 */
import { type OwnerClaims, publicKeyIn } from "./posted-token.ts";

/** Marks a token that lacks most of its owner's claims, and so must never get open limits. */
export const CLOSED_TAG = "closed-by-service";

/** The owner's claims that restrict logins, and that work without the other claims. */
const RESTRICTIONS = ["revocations", "default_permissions", "strict_signing_key_usage"] as const;

const DENY_ALL = { pub: { deny: [">"] }, sub: { deny: [">"] } };

type SigningKey =
  | string
  | { readonly key?: string; readonly template?: { readonly bearer_token?: boolean } };

/** The claims of the bare token, which has no claim of the owner that a server could refuse. */
export function bareClaims(account: string, publicKey?: string): OwnerClaims {
  const nats = { tags: [CLOSED_TAG], ...(publicKey && { public_key: publicKey }) };
  return { account, name: "", expires: 0, notBefore: 0, nats, disallowBearer: false };
}

/** The bare claims with the owner's signing keys and restrictions; null if the owner has none. */
export function claimsWithKeys(owner: OwnerClaims): OwnerClaims | null {
  const { account, nats, disallowBearer } = owner;
  const kept: Record<string, unknown> = {};
  for (const name of RESTRICTIONS) if (nats[name] !== undefined) kept[name] = nats[name];
  const keys = nats["signing_keys"];
  if (Array.isArray(keys)) kept["signing_keys"] = keys.map(withoutRights);
  if (Object.keys(kept).length === 0) return null;
  const bare = bareClaims(account, publicKeyIn(owner));
  return { ...bare, nats: { ...kept, ...bare.nats }, disallowBearer };
}

/** Replaces a key's scope by one that allows nothing. Without a scope, it could grant any right. */
function withoutRights(item: SigningKey): object | string {
  if (typeof item === "string") return item;
  // A bearer sends no signature, and would get `Authorization Violation` for that.
  const bearer = item.template?.bearer_token === true && { bearer_token: true };
  const template = { ...DENY_ALL, ...bearer };
  return { kind: "user_scope", key: item.key ?? "", role: CLOSED_TAG, template };
}
