/**
 * Builds the engine's user from validated JWT claims, and decides whether a connected user may stay
 * after its account's claims or the clock change.
 */
import { quoteText } from "../../core/bytes/ascii.ts";
import {
  CONNECTION_TYPES,
  wallTime,
  type AcceptedUser,
  type ConnectionType,
  type Millis,
  type WallTime,
  type WireErrorName,
} from "../../core/index.ts";
import { accept, type LoginAttempt } from "../login-attempt.ts";
import type { CalloutRole } from "../callout/callout-denials.ts";
import type { AccountClaims, UserScope } from "../claims/account.ts";
import { isRevoked } from "../claims/activation.ts";
import { narrowsScope } from "../claims/permission-template.ts";
import { windowAt } from "../claims/time-windows.ts";
import { permissionsOf, type UserClaims, type UserRights } from "../claims/user.ts";

/** The tolerance for rounding errors when the ends of time windows are compared. */
const ROUNDING: Millis = 1000;

/** The facts about a JWT user that are needed to check it again later. */
export interface UserGrant {
  readonly publicKey: string;
  readonly issuedAt: number;
  /** When the JWT expires, in Unix milliseconds; null for never. */
  readonly expires: number | null;
  /** The key that signed the JWT: the account's own, or a signing key. */
  readonly issuer: string;
  readonly bearer: boolean;
  /** The times of day at which it may be connected. */
  readonly times: Pick<UserRights, "windows" | "zone">;
  /** The permissions are the account's default ones and change with them. */
  readonly defaulted: boolean;
  /**
   * The role whose callout deny rules apply to this user, or null if its account has no callout.
   */
  readonly withheld: CalloutRole | null;
  /** Set if an auth callout has admitted the user. */
  readonly referral?: Referral;
}

/** How an auth callout has admitted a user. */
export interface Referral {
  /** The account of the service, and the one in which it has placed the user. */
  readonly from: string;
  readonly to: string;
  /** When the user logged in. */
  readonly at: WallTime;
}

/** A user authenticated by a JWT or by auth callout. */
export interface GrantedUser extends AcceptedUser {
  readonly grant: UserGrant;
}

/** The grant of a JWT user, or null for other users. */
export function grantOf(user: AcceptedUser): UserGrant | null {
  return isGranted(user) ? user.grant : null;
}

function isGranted(user: AcceptedUser): user is GrantedUser {
  return "grant" in user;
}

/** Builds the user from validated claims. `ends` is when its time window closes. */
export function grantUser(
  attempt: LoginAttempt,
  user: UserClaims,
  rights: UserRights,
  account: Pick<AccountClaims, "subject" | "defaultPermissions">,
  ends: Millis | null,
): GrantedUser {
  const own = permissionsOf(rights.permissions);
  const expires = user.expires === 0 ? null : user.expires * 1000;
  const expiries = [ends, expires].filter((t) => t !== null);
  const signingKey = user.issuerAccount === "" ? "" : user.issuer;
  return {
    ...accept(attempt, `jwt:${user.subject}`, account.subject, {
      source: "jwt",
      permissions: own ?? permissionsOf(account.defaultPermissions),
      limits: { maxPayload: rights.maxPayload, maxSubscriptions: rights.maxSubscriptions },
      expires: expiries.length === 0 ? null : wallTime(Math.min(...expiries)),
      jwt: rights.bearer ? "" : attempt.credentials.jwt,
      issuerKey: signingKey === "" ? account.subject : signingKey,
      nameTag: user.name,
      tags: user.tags,
    }),
    grant: {
      publicKey: user.subject,
      issuedAt: user.issuedAt,
      expires,
      issuer: user.issuer,
      bearer: rights.bearer,
      times: { windows: rights.windows, zone: rights.zone },
      defaulted: own === null,
      withheld: null,
    },
  };
}

/**
 * Why a user must be disconnected after the system clock was set: it is now `outside` its time windows,
 * or its window is `shorter` than was computed at login. Null if it may stay.
 */
export function timeWindowFault(user: AcceptedUser, now: WallTime): "outside" | "shorter" | null {
  const { times = null } = grantOf(user) ?? {};
  if (times === null) return null;
  const window = windowAt(times.windows, times.zone, now);
  if (window === null) return "outside";
  const isShorter = window.ends !== null && (user.expires ?? Infinity) > window.ends + ROUNDING;
  return isShorter ? "shorter" : null;
}

/**
 * Why new account claims disconnect a user. `signer` means that its signing key or that key's scope
 * has changed. That is no error, because the user may still be valid.
 */
export type Eviction = Extract<WireErrorName, "authorization" | "userRevoked"> | "signer";

/** Returns null if the user may stay. */
export function evictionBy(
  grant: UserGrant,
  before: AccountClaims,
  after: AccountClaims,
  signers: ReadonlyMap<string, UserScope | null>,
): Eviction | null {
  if (grant.bearer && after.limits.disallowBearer) return "authorization";
  if (isRevoked(after.revocations, grant.publicKey, grant.issuedAt)) return "userRevoked";
  const signer = grant.issuer;
  const scope = signers.get(signer);
  const was = signer === before.principal ? null : (before.signingKeys.get(signer) ?? null);
  const same = scope !== undefined && JSON.stringify(scope) === JSON.stringify(was);
  return same && (scope === null || !narrowsScope(scope, before, after)) ? null : "signer";
}

const KNOWN_TYPES: readonly string[] = CONNECTION_TYPES;

/** Whether a JWT allows this connection type, or "unknown" if it lists only unknown types. */
export function typeAdmitted(
  listed: readonly string[],
  type: ConnectionType,
  debug: (text: string) => void,
): "yes" | "no" | "unknown" {
  if (listed.length === 0) return "yes";
  const upper = listed.map((each) => each.toUpperCase());
  const known = upper.filter((each) => KNOWN_TYPES.includes(each));
  const unknown = upper.filter((each) => !KNOWN_TYPES.includes(each));
  if (unknown.length > 0) debug(`invalid connection types [${unknown.map(quoteText).join(" ")}]`);
  if (known.length === 0) return "unknown";
  return known.includes(type) ? "yes" : "no";
}
