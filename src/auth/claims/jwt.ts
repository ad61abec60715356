/**
 * Encodes and decodes NATS JWTs: three base64url segments, the last a signature by the
 * issuer. Decoding checks format and signature. Callers check trust and expiry.
 */
import { latin1Bytes, utf8Bytes, utf8Text } from "../../core/bytes/ascii.ts";
import { decodeBase64Url, encodeBase64Url } from "../../core/bytes/base64.ts";
import { verifiedOnce } from "./signature-cache.ts";
import type { Crypto } from "../crypto.ts";
import { encodeBase32 } from "../../core/bytes/base32.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import { allowsHeader, NEEDS_ML_DSA } from "../keys/algorithms.ts";
import { isKeyId, isSignedBy, type KeyKind } from "../keys/nkeys.ts";
import { heldKeys, type KeysById } from "./ml-dsa-claims.ts";
import { readParsed, readStruct, type ReadStruct } from "../../core/bytes/json-struct.ts";
import {
  HEADER,
  IDENTIFIER,
  ISSUER_AND_DATES,
  claimsOf,
  type ClaimsKind,
  type NatsOf,
} from "./schemas.ts";
import { signWith } from "../keys/key-pair.ts";

/** An invalid JWT. `decodeAs` turns it into an error text, so it never leaves this layer. */
export class ClaimsError extends Error {}

/** Larger JWTs are rejected without being parsed. */
const MAX_JWT_BYTES = 1024 * 1024;

const WRITTEN_VERSION = 2;
const WRITTEN_ALGORITHM = "ed25519-nkey";
/** The encoded header of all version 2 JWTs. */
const WRITTEN_HEADER = encoded({ typ: "JWT", alg: WRITTEN_ALGORITHM });

/** The claims that every JWT has. Times are Unix seconds, or 0 if absent. */
export interface CommonClaims {
  readonly audience: string;
  readonly expires: number;
  readonly id: string;
  readonly issuedAt: number;
  readonly issuer: string;
  readonly name: string;
  readonly notBefore: number;
  readonly subject: string;
  readonly tags: readonly string[];
  /** The ML-DSA keys that the JWT holds. Absent if it has none. */
  readonly keys?: KeysById;
}

/**
 * Skips the check of an ML-DSA signature whose key is not known yet. The caller must decode the JWT
 * again with its issuer's keys before it trusts the claims.
 */
export const VERIFIED_LATER = "verified later";

/** Where to find an ML-DSA issuer's key. Without it, such a JWT must be signed by a key it holds. */
export type IssuerKeys = KeysById | typeof VERIFIED_LATER | undefined;

/**
 * For a JWT from one's own files, whose issuer may have been retired since. Its signature is checked
 * for damage if the key is still known. As with Ed25519, the result says nothing about trust.
 */
export const keysIfKnown = (keys: KeysById | undefined, jwt: string): IssuerKeys =>
  keys?.has(peekClaims(jwt).issuer) === true ? keys : VERIFIED_LATER;

interface Signed<Kind extends ClaimsKind> extends CommonClaims {
  readonly kind: Kind;
  readonly version: number;
  /** The account that owns the issuing signing key, or "" if the JWT names none. */
  readonly issuerAccount: string;
  /** The object under `nats`. */
  readonly nats: NatsOf<Kind>;
}

/** A JWT with a verified signature, and the claims of its kind. */
export type Jwt = { [Kind in ClaimsKind]: Signed<Kind> }[ClaimsKind];

export type Decoded<T> =
  | { readonly ok: true; readonly claims: T }
  | { readonly ok: false; readonly error: string };

const ISSUERS: Readonly<Record<ClaimsKind, readonly KeyKind[]>> = {
  operator: ["operator"],
  account: ["account", "operator"],
  user: ["account"],
  activation: ["account", "operator"],
  authorization_request: ["server"],
  authorization_response: ["account"],
  generic: [],
};

/** A verified JWT that keeps unknown claims, so that it can be signed again without loss. */
export interface WholeJwt extends CommonClaims {
  readonly kind: ClaimsKind;
  readonly version: number;
  readonly issuerAccount: string;
  readonly nats: Readonly<Record<string, unknown>>;
}

/** Decodes a JWT of any kind, keeping unknown claims. */
export function decodeWhole(crypto: Crypto, text: string, keys?: IssuerKeys): Decoded<WholeJwt> {
  return decode(text, () => decodeJwt(crypto, text, true, keys));
}

/** Verifies a JWT and converts it with `read`. An invalid JWT yields an error text. */
export function decodeAs<T>(
  crypto: Crypto,
  text: string,
  read: (jwt: Jwt) => T,
  keys?: IssuerKeys,
): Decoded<T> {
  return decode(text, () => read(decodeJwt(crypto, text, false, keys)));
}

function decode<T>(text: string, read: () => T): Decoded<T> {
  // Empty input is common, so avoid the cost of an exception.
  if (text === "") return { ok: false, error: "expected 3 chunks" };
  try {
    return { ok: true, claims: read() };
  } catch (cause) {
    if (cause instanceof ClaimsError) return { ok: false, error: cause.message };
    throw cause;
  }
}

/**
 * Reads a JWT's issuer and dates (Unix seconds, 0 if absent) without verifying it, which would be
 * too slow for a store of many JWTs.
 */
export function peekClaims(text: string): Pick<CommonClaims, "issuer" | "issuedAt" | "expires"> {
  const payload = decodeBase64Url(text.split(".", 2)[1] ?? "");
  const claims = payload === null ? null : readStruct(utf8Text(payload), ISSUER_AND_DATES);
  const { iss = "", iat = 0, exp = 0 } = claims?.ok === true ? claims.value : {};
  return { issuer: iss, issuedAt: iat, expires: exp };
}

/** Parses a JWT and verifies its signature. Throws `ClaimsError`. */
function decodeJwt(crypto: Crypto, text: string, rest: boolean, known: IssuerKeys): Jwt {
  if (text.length > MAX_JWT_BYTES) {
    const sizes = `${text.length} exceeds maximum of ${MAX_JWT_BYTES}`;
    throw new ClaimsError(`token size ${sizes} bytes: token too large`);
  }
  const chunks = text.split(".");
  const [header = "", payload = "", signed = ""] = chunks;
  if (chunks.length !== 3) throw new ClaimsError("expected 3 chunks");
  const algorithm = algorithmOf(header);
  if (!allowsHeader(crypto, algorithm))
    throw new ClaimsError(`jwt: algorithm not allowed: "${algorithm}"`);
  const isMlDsa = algorithm.startsWith("ML-DSA");
  if (isMlDsa && crypto.mlDsa === undefined) throw new ClaimsError(NEEDS_ML_DSA);
  const jwt = readClaims(utf8Text(segment(payload)), rest);
  if (!algorithm.startsWith(algorithmOfNkey(jwt.issuer)) || (isMlDsa && jwt.version < 2))
    throw new ClaimsError("jwt: token algorithm does not match key");
  const keys = heldKeys(crypto, jwt);
  if (typeof keys === "string") throw new ClaimsError(keys);
  // Generic claims have no version, so the algorithm determines which part was signed.
  const old = jwt.kind === "generic" ? algorithm === "ed25519" : jwt.version <= 1;
  const data = old ? payload : `${header}.${payload}`;
  const key = isMlDsa ? issuerKey(jwt.issuer, keys, known) : jwt.issuer;
  // The segments are base64, so each character is one byte.
  const check = (by: string): boolean => isSignedBy(crypto, by, segment(signed), latin1Bytes(data));
  if (key !== null && !verifiedOnce(crypto, text, () => check(key))) {
    const version = old ? "V1" : "V2";
    throw new ClaimsError(`claim failed ${version} signature verification`);
  }
  const issuers = ISSUERS[jwt.kind];
  if (issuers.length > 0 && !issuers.some((kind) => isKeyId(jwt.issuer, kind))) {
    throw new ClaimsError(`unable to validate expected prefixes - [${issuers.join(" ")}]`);
  }
  return keys.size === 0 ? jwt : { ...jwt, keys };
}

/** The key of an ML-DSA issuer, or null if the caller verifies the signature later. */
function issuerKey(issuer: string, held: KeysById, known: IssuerKeys): string | null {
  const key = (known === VERIFIED_LATER ? undefined : known?.get(issuer)) ?? held.get(issuer);
  if (key === undefined && known !== VERIFIED_LATER) throw new ClaimsError("jwt: unknown issuer");
  return key ?? null;
}

/** The algorithm that a header names. The Ed25519 names are returned in lower case. */
function algorithmOf(header: string): string {
  if (header === WRITTEN_HEADER) return WRITTEN_ALGORITHM;
  const read = valueOf(readStruct(utf8Text(segment(header)), HEADER));
  const { typ: type = "", alg: algorithm = "" } = read;
  if (type.toUpperCase() !== "JWT") throw new ClaimsError(`not supported type "${type}"`);
  if (/^ML-DSA-(?:44|65|87)$/.test(algorithm)) return algorithm;
  if (!["ed25519", "ed25519-nkey"].includes(algorithm.toLowerCase())) {
    throw new ClaimsError(`unexpected "${algorithm}" algorithm`);
  }
  return algorithm.toLowerCase();
}

function readClaims(text: string, rest: boolean): Jwt {
  const { type: oldType = "", nats: generic = {} } = valueOf(readStruct(text, IDENTIFIER));
  const version = oldType === "" ? (generic.version ?? 0) : 1;
  if (version > WRITTEN_VERSION) throw new ClaimsError("JWT was generated by a newer version ");
  const kind = kindOf(oldType === "" ? (generic.type ?? "") : oldType);
  if (kind !== "generic" && version < 1) {
    throw new ClaimsError("library supports version 2 or less - received 0");
  }
  const claims = valueOf(readParsed(text, claimsOf(kind, version), rest));
  const nats = claims.nats ?? {};
  const { issuer_account: issuerAccount } = version === 1 ? claims : (nats as typeof claims);
  return {
    kind,
    version,
    nats,
    issuerAccount: issuerAccount ?? "",
    audience: claims.aud ?? "",
    expires: claims.exp ?? 0,
    id: claims.jti ?? "",
    issuedAt: claims.iat ?? 0,
    issuer: claims.iss ?? "",
    name: claims.name ?? "",
    notBefore: claims.nbf ?? 0,
    subject: claims.sub ?? "",
    tags: (version === 1 ? claims.tags : generic.tags) ?? [],
  } as Jwt;
}

function valueOf<T>(read: ReadStruct<T>): T {
  if (read.ok) return read.value;
  throw new ClaimsError(read.error);
}

function kindOf(type: string): ClaimsKind {
  switch (type) {
    case "operator":
    case "account":
    case "user":
    case "activation":
    case "authorization_request":
    case "authorization_response":
      return type;
    case "cluster":
      throw new ClaimsError("ClusterClaims are not supported");
    case "server":
      throw new ClaimsError("ServerClaims are not supported");
    default:
      return "generic";
  }
}

function encoded(part: object): string {
  return encodeBase64Url(utf8Bytes(JSON.stringify(part)));
}

function segment(text: string): Uint8Array {
  const bytes = decodeBase64Url(text);
  if (bytes === null) throw new ClaimsError("illegal base64 data");
  return bytes;
}

/** Marks a JWT that this process just signed as verified, which saves a signature check. */
export function rememberSigned(crypto: Crypto, jwt: string): void {
  verifiedOnce(crypto, jwt, () => true);
}

/** The claims of a JWT to be signed. Undefined members are omitted. */
export interface OutgoingClaims {
  readonly aud?: string;
  readonly exp?: number;
  readonly iat: number;
  readonly name?: string;
  readonly nbf?: number;
  readonly sub: string;
  readonly nats: Readonly<Record<string, unknown>>;
}

/** Encodes and signs a version 2 JWT. */
export function encodeJwt(
  crypto: Crypto,
  seed: string,
  issuer: string,
  claims: OutgoingClaims,
): string {
  const alg = algorithmOfNkey(seed);
  const header = alg === "ed25519" ? WRITTEN_HEADER : encoded({ typ: "JWT", alg });
  const { aud, exp, iat, name, nbf, sub } = claims;
  const common = { aud, exp, iat, iss: issuer, name, nbf, sub };
  const jti = encodeBase32(crypto.sha256(utf8Bytes(JSON.stringify(common))));
  const payload = { aud, exp, jti, iat, iss: issuer, name, nbf, sub, nats: claims.nats };
  const data = `${header}.${encoded(payload)}`;
  const signature = signWith(crypto, seed, latin1Bytes(data));
  if (signature === null) throw new Error("a token needs a well-formed seed");
  return `${data}.${signature}`;
}
