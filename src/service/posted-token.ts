/**
 * Validates a posted account token, and signs its replacement. The owner's claims stay, and the
 * limits are those of the plan.
 */
import {
  accountIssues,
  decodeWhole,
  encodeJwt,
  idOfKey,
  isKeyId,
  type KeysById,
  readAccount,
  rememberSigned,
  type Crypto,
  type Jwt,
  type WholeJwt,
  type KeyPair,
} from "../auth/index.ts";
import { printable } from "../core/bytes/redaction.ts";
import { hasWildcard } from "../core/subject/subject.ts";
import type { AccountRow } from "./store/account-row.ts";
import type { Limits } from "./plans/plan.ts";
import { Refusal } from "./refusal.ts";
import { algorithmOfNkey } from "../core/bytes/ml-dsa-nkey.ts";

/** Allows for clock skew. A token from further ahead would lock its account until that time. */
const MAX_AHEAD = 24 * 60 * 60;

/** Names appear on terminals and in mails, and nsc uses them as file names. */
const MAX_NAME = 200;

/** Servers compare imports and exports pairwise, so more than this needs an explicit plan limit. */
const MAX_SHARED = 1000;

/** No valid claim is nested this deeply, and signing unbounded nesting would overflow the stack. */
const MAX_LEVELS = 32;

/** The largest JavaScript number that fits into a 64-bit integer. */
const MAX_INTEGER = 2 ** 63 - 1024;

/** The number of errors that a refusal lists. */
const MAX_LISTED_ERRORS = 20;

/** The members of the `nats` object that the owner controls. */
const OWNER_CLAIMS = [
  "public_key",
  "description",
  "info_url",
  "imports",
  "exports",
  "mappings",
  "signing_keys",
  "strict_signing_key_usage",
  "revocations",
  "default_permissions",
  "authorization",
  "trace",
  "cluster_traffic",
  "tags",
] as const;

/** The owner's claims, which are signed again whenever the limits change. */
export interface OwnerClaims {
  readonly account: string;
  readonly name: string;
  readonly expires: number;
  readonly notBefore: number;
  readonly nats: Readonly<Record<string, unknown>>;
  /** The user may forbid bearer tokens where the plan does not. */
  readonly disallowBearer: boolean;
}

export interface PostContext {
  readonly crypto: Crypto;
  /** Public keys whose tokens are the service's own: the operator and its signing keys. */
  readonly operators: readonly string[];
  /** The ML-DSA keys that may have signed: the operator's, and those of the version that is served now. */
  readonly keys: KeysById;
  /** The key that signs the replacement. */
  readonly signer: string;
  /** What is known of the account; null for a new one. */
  readonly row: AccountRow | null;
  /** Signing keys of the version that is served now. */
  readonly signingKeys: readonly string[];
  readonly limits: Limits;
}

export interface Post {
  readonly ownerClaims: OwnerClaims;
  readonly issuer: string;
  readonly issuedAt: number;
  /**
   * Signed by the account or one of its keys, rather than pulled from the service and sent back.
   */
  readonly fresh: boolean;
}

/** Decodes and validates a posted token. Throws a `Refusal`. */
export function readPost(account: string, text: string, context: PostContext): Post {
  const { crypto, row, operators } = context;
  if (!isKeyId(account, "account")) {
    throw new Refusal(400, "BAD_ACCOUNT", "the URL must end in the public key of an account");
  }
  const jwt = text.trim();
  if (jwt === "") throw new Refusal(400, "BAD_TOKEN", "the request contains no account token");
  const decoded = decodeWhole(crypto, jwt, context.keys);
  if (!decoded.ok) {
    throw new Refusal(400, "BAD_TOKEN", `the account token cannot be read: ${decoded.error}`);
  }
  const token = decoded.claims;
  if (token.kind !== "account") {
    throw new Refusal(400, "BAD_TOKEN", `this is a token of kind ${token.kind}, not of an account`);
  }
  if (token.version < 2) {
    throw new Refusal(400, "BAD_TOKEN", "the token has version 1: use an nsc of version 2");
  }
  if (token.name.length > MAX_NAME || printable(token.name) !== token.name) {
    const text = `the account's name must be one line of at most ${MAX_NAME} characters`;
    throw new Refusal(400, "BAD_NAME", text);
  }
  if (token.subject !== account) {
    throw new Refusal(403, "WRONG_ACCOUNT", "the token is for a different account than the URL");
  }
  const fresh = !operators.includes(token.issuer);
  const ownerClaims = ownerClaimsOf(token);
  if (fresh) checkIssuer(token.issuer, ownerClaims, context);
  checkAlgorithm(token, context.signer);
  checkTimes(token, fresh, row, Math.floor(crypto.now() / 1000));
  checkClaims(token, ownerClaims, context);
  return { ownerClaims, issuer: token.issuer, issuedAt: token.issuedAt, fresh };
}

/** The ML-DSA key that owns an account; undefined if the account's name is its key. */
export function publicKeyIn({ account, nats }: OwnerClaims): string | undefined {
  const key = nats["public_key"];
  return typeof key === "string" && key !== "" && key !== account ? key : undefined;
}

/** The name of the account's own key. After a move to an ML-DSA key, the former key has no rights. */
export const ownKeyOf = (crypto: Crypto, account: string, row: AccountRow | null): string =>
  idOfKey(crypto, row?.publicKey ?? account);

function checkIssuer(
  issuer: string,
  claims: OwnerClaims,
  { crypto, row, signingKeys }: PostContext,
): void {
  if (issuer === ownKeyOf(crypto, claims.account, row)) return;
  if (!signingKeys.includes(issuer)) {
    const text = "the token must be signed by the account's key or one of its known signing keys";
    throw new Refusal(403, "WRONG_KEY", text);
  }
  if (publicKeyIn(claims) !== row?.publicKey)
    throw new Refusal(403, "WRONG_KEY", "a signing key cannot replace the account's own key");
}

/** Servers refuse an ML-DSA key under an Ed25519 signature. */
function checkAlgorithm({ keys }: WholeJwt, signer: string): void {
  const [key] = keys?.keys() ?? [];
  if (key === undefined || algorithmOfNkey(signer) !== "ed25519") return;
  const text = `the operator of this service has Ed25519 keys, which cannot sign for your ${algorithmOfNkey(key)} key: create the account with nsc add account --alg ed25519`;
  throw new Refusal(400, "BAD_CLAIMS", text);
}

function checkTimes(token: WholeJwt, fresh: boolean, row: AccountRow | null, now: number): void {
  if (token.expires > 0 && now > token.expires) {
    throw new Refusal(400, "EXPIRED", "the token has expired: sign a new one");
  }
  if (token.issuedAt > now + MAX_AHEAD) {
    throw new Refusal(400, "BAD_TIME", "the token was issued in the future: check your clock");
  }
  // Tokens that we signed from `takenAt` on have the account's latest claims.
  const oldest = fresh ? row?.postedAt : row?.takenAt;
  if (token.issuedAt < (oldest ?? 0)) {
    throw replayed();
  }
}

export function replayed(): Refusal {
  const text = "the token is older than the one that is stored: run nsc pull, then try again";
  return new Refusal(409, "REPLAYED", text);
}

function checkClaims(
  token: WholeJwt,
  ownerClaims: OwnerClaims,
  { crypto, limits }: PostContext,
): void {
  if (isDeeper(ownerClaims.nats, MAX_LEVELS)) {
    throw new Refusal(400, "BAD_CLAIMS", "the claims of the account token are nested too deeply");
  }
  for (const name of ["exports", "imports"]) {
    const shared = ownerClaims.nats[name];
    const max = Number(limits[name]) < 0 ? MAX_SHARED : Number(limits[name]);
    if (!Array.isArray(shared) || shared.length <= max) continue;
    throw new Refusal(400, "BAD_CLAIMS", `your plan allows at most ${max} ${name}`);
  }
  const nats = { ...ownerClaims.nats, limits };
  // The claims were already checked to be an account's.
  const decoded = readAccount({ ...token, nats } as Jwt);
  const faults = accountIssues(crypto, decoded, crypto.now())
    .filter((issue) => issue.level === "error")
    .map((issue) => issue.text);
  const wild = limits["wildcards"] === true ? [] : decoded.exports.map(({ subject }) => subject);
  for (const subject of wild.filter((each) => hasWildcard(each))) {
    faults.push(`your plan allows no exports with wildcards, and "${subject}" has one`);
  }
  if (faults.length > 0)
    throw new Refusal(
      400,
      "BAD_CLAIMS",
      [...new Set(faults)].slice(0, MAX_LISTED_ERRORS).join("\n"),
    );
}

function isDeeper(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return false;
  return levels === 0 || Object.values(value).some((member) => isDeeper(member, levels - 1));
}

/** The user's part of an account token. */
export function ownerClaimsOf(
  token: Pick<WholeJwt, "subject" | "name" | "expires" | "notBefore" | "nats">,
): OwnerClaims {
  const nats: Record<string, unknown> = {};
  for (const name of OWNER_CLAIMS)
    if (token.nats[name] !== undefined) nats[name] = token.nats[name];
  const { subject: account, name, expires, notBefore } = token;
  const limits = token.nats["limits"];
  const disallowBearer =
    typeof limits === "object" &&
    limits !== null &&
    "disallow_bearer" in limits &&
    limits.disallow_bearer === true;
  return { account, name, expires, notBefore, nats, disallowBearer };
}

/** Whether a token has exactly these limits. */
export function hasLimits({ nats }: WholeJwt, wanted: Limits): boolean {
  const have = Object.entries(nats["limits"] ?? {});
  return have.length === Object.keys(wanted).length && have.every(([k, v]) => wanted[k] === v);
}

/** Whether the token may allow more than `wanted`. A changed flag counts as more. */
export function mayExceed({ nats }: WholeJwt, wanted: Limits): boolean {
  const have = new Map<string, unknown>(Object.entries(nats["limits"] ?? {}));
  return Object.entries(wanted).some(([key, limit]) => {
    const held = have.get(key);
    if (typeof held !== "number" || typeof limit !== "number" || held < 0) return held !== limit;
    return limit !== -1 && limit < held;
  });
}

/** The plan's limits as they are signed for an account with these claims. */
export function signedLimits(limits: Limits, ownerClaims: OwnerClaims | null): Limits {
  const disallow = limits["disallow_bearer"] === true || ownerClaims?.disallowBearer === true;
  return { ...limits, disallow_bearer: disallow };
}

/** Signs an account's claims with these limits. */
export function signAccount(
  crypto: Crypto,
  signer: KeyPair,
  ownerClaims: OwnerClaims,
  limits: Limits,
  issuedAt: number,
): string {
  const { account, name, expires, notBefore } = ownerClaims;
  const jwt = encodeJwt(crypto, signer.seed, signer.key, {
    // nats-server overflows on an expiry this late, and would end the account at once.
    ...(expires > 0 && expires <= MAX_INTEGER && { exp: expires }),
    ...(notBefore > 0 && { nbf: Math.min(notBefore, MAX_INTEGER) }),
    iat: issuedAt,
    name,
    sub: account,
    nats: {
      ...withinRange(withinLimits(ownerClaims.nats, limits)),
      limits: signedLimits(limits, ownerClaims),
      type: "account",
      version: 2,
    },
  });
  rememberSigned(crypto, jwt);
  return jwt;
}

/** Decoding rounds the limits of a 64-bit integer to numbers outside its range. */
function withinRange(nats: OwnerClaims["nats"]): OwnerClaims["nats"] {
  const clamped = (value: unknown): unknown => {
    if (typeof value === "number") return Math.max(-MAX_INTEGER, Math.min(value, MAX_INTEGER));
    if (Array.isArray(value)) return value.map(clamped);
    return typeof value === "object" && value !== null ? withinRange({ ...value }) : value;
  };
  return Object.fromEntries(Object.entries(nats).map(([name, value]) => [name, clamped(value)]));
}

/**
 * Servers reject an account that has more imports or exports than its limits allow. Such a post is
 * refused, but when a plan shrinks, the excess is left out.
 */
function withinLimits(nats: OwnerClaims["nats"], limits: Limits): OwnerClaims["nats"] {
  const { imports, exports } = nats;
  const max = (name: string): number => {
    const limit = Number(limits[name]);
    return limit < 0 ? Infinity : limit;
  };
  return {
    ...nats,
    ...(Array.isArray(imports) && { imports: imports.slice(0, max("imports")) }),
    ...(Array.isArray(exports) && {
      exports: exports
        .filter((each: unknown) => limits["wildcards"] === true || !hasWildcardSubject(each))
        .slice(0, max("exports")),
    }),
  };
}

function hasWildcardSubject(claim: unknown): boolean {
  return (
    typeof claim === "object" &&
    claim !== null &&
    "subject" in claim &&
    typeof claim.subject === "string" &&
    hasWildcard(claim.subject)
  );
}
