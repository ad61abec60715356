/** Reads the tokens that the service has signed. Their files can be damaged or out of date. */
import { decodeWhole, isSignedBy, type Crypto, type KeysById, keysIfKnown } from "../auth/index.ts";
import { CLOSED_TAG } from "./closed-token.ts";
import { ownerClaimsOf, type OwnerClaims } from "./posted-token.ts";

/** An account's token, with its dates in Unix seconds (0 if absent). */
export interface StoredToken {
  readonly jwt: string;
  readonly issuedAt: number;
  readonly expires: number;
  readonly notBefore: number;
}

/** Why the token of an existing account is not available. The text may contain a path. */
export interface TokenFault {
  readonly fault: string;
}

type Members = Readonly<Record<string, unknown>>;

/** Releases up to 0.9.0 rounded the limits of a 64-bit integer to this, which no server can read. */
const OVERFLOW = /:-?9223372036854776000[,}]/;

const isObject = (value: unknown): value is Members => typeof value === "object" && value !== null;
const dateOf = (value: unknown): number => (typeof value === "number" ? value : 0);
const payloadOf = (jwt: string): string =>
  Buffer.from(jwt.split(".", 2)[1] ?? "", "base64url").toString();

function membersOf(jwt: string): Members {
  try {
    const members: unknown = JSON.parse(payloadOf(jwt));
    return isObject(members) ? members : {};
  } catch {
    return {};
  }
}

/**
 * Null if the text is no token of this account. It skips the signature, which would be too slow
 * when a hub needs all accounts.
 */
export function peekToken(account: string, jwt: string): StoredToken | null {
  const { sub, iat, exp, nbf } = membersOf(jwt);
  if (sub !== account || !/\.[\w-]{86,}\s*$/.test(jwt.slice(jwt.lastIndexOf(".")))) return null;
  return { jwt, issuedAt: dateOf(iat), expires: dateOf(exp), notBefore: dateOf(nbf) };
}

export const hasOverflow = (jwt: string): boolean => OVERFLOW.test(payloadOf(jwt));

/** Whether a token has the closed tag and admits nobody. It skips the signature. */
export function isTaggedClosed(jwt: string): boolean {
  if (!payloadOf(jwt).includes(CLOSED_TAG)) return false;
  const { nats } = membersOf(jwt);
  const { tags, limits } = isObject(nats) ? nats : {};
  return Array.isArray(tags) && tags.includes(CLOSED_TAG) && isObject(limits) && !limits["conn"];
}

/** As `isTaggedClosed`, but false for the suspended account of an owner who uses that tag too. */
export const lacksOwnerClaims = (jwt: string): boolean =>
  isTaggedClosed(jwt) && !membersOf(jwt)["name"];

/** The owner's claims in a token that the service signed; null if the token is damaged. */
export function storedClaims(
  crypto: Crypto,
  jwt: string,
  operatorKeys: KeysById | undefined,
): OwnerClaims | null {
  const decoded = decodeWhole(crypto, jwt, keysIfKnown(operatorKeys, jwt));
  if (decoded.ok) return decoded.claims.kind === "account" ? ownerClaimsOf(decoded.claims) : null;
  return hasOverflow(jwt) ? overflowedClaims(crypto, jwt) : null;
}

function overflowedClaims(crypto: Crypto, jwt: string): OwnerClaims | null {
  const { iss, sub, name, exp, nbf, nats } = membersOf(jwt);
  if (typeof iss !== "string" || typeof sub !== "string" || typeof name !== "string") return null;
  if (!isObject(nats) || nats["type"] !== "account") return null;
  const end = jwt.lastIndexOf(".");
  const signature = Buffer.from(jwt.slice(end + 1), "base64url");
  if (!isSignedBy(crypto, iss, signature, Buffer.from(jwt.slice(0, end)))) return null;
  return ownerClaimsOf({ subject: sub, name, expires: dateOf(exp), notBefore: dateOf(nbf), nats });
}
