/**
 * Users by token: from checked claims to what the engine is told, and whether a user who is already in may
 * stay when the claims of the account change.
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
import { windowAt } from "../claims/time-windows.ts";
import { permissionsOf, type UserClaims, type UserRights } from "../claims/user.ts";

/** What a millisecond more or less makes of the end of a window. */
const ROUNDING: Millis = 1000;

/** What must be known of a user by token to judge it again. */
export interface UserGrant {
  readonly publicKey: string;
  readonly issuedAt: number;
  /** The signing key that made the token; "" if the account's own key did. */
  readonly signingKey: string;
  readonly bearer: boolean;
  /** The times of day at which it may be connected. */
  readonly times: Pick<UserRights, "windows" | "zone">;
  /** The permissions are the account's default ones and change with them. */
  readonly defaulted: boolean;
  /** An auth callout decided about this user. */
  readonly byCallout: boolean;
  /** What part of an auth callout is kept from this user; null: its account has none. */
  readonly withheld: CalloutRole | null;
}

/** A user who came with a token (or was made one by auth callout). */
export interface GrantedUser extends AcceptedUser {
  readonly grant: UserGrant;
}

/** The grant of a user by token; null for all others. */
export function grantOf(user: AcceptedUser): UserGrant | null {
  return isGranted(user) ? user.grant : null;
}

function isGranted(user: AcceptedUser): user is GrantedUser {
  return "grant" in user;
}

/** The user that checked claims make. `ends`: when its time window closes. */
export function grantUser(
  attempt: LoginAttempt,
  user: UserClaims,
  rights: UserRights,
  account: Pick<AccountClaims, "subject" | "defaultPermissions">,
  ends: Millis | null,
): GrantedUser {
  const own = permissionsOf(rights.permissions);
  const expiries = [ends, user.expires === 0 ? null : user.expires * 1000].filter(
    (t) => t !== null,
  );
  const signingKey = user.issuerAccount === "" ? "" : user.issuer;
  return {
    ...accept(attempt, `jwt:${user.subject}`, account.subject, {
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
      signingKey,
      bearer: rights.bearer,
      times: { windows: rights.windows, zone: rights.zone },
      defaulted: own === null,
      byCallout: false,
      withheld: null,
    },
  };
}

/**
 * Whether a user must log in anew after the machine's clock was set: it may not be connected at this time of day, or not as
 * long as the old time made it seem.
 */
export function outstays(user: AcceptedUser, now: WallTime): boolean {
  const { times = null } = grantOf(user) ?? {};
  if (times === null) return false;
  const window = windowAt(times.windows, times.zone, now);
  if (window === null) return true;
  return window.ends !== null && (user.expires ?? Infinity) > window.ends + ROUNDING;
}

/** What a user is told whose stay new claims end; null if it may stay. */
export function evictionBy(
  grant: UserGrant,
  before: AccountClaims,
  after: AccountClaims,
  signers: ReadonlyMap<string, UserScope | null>,
): WireErrorName | null {
  if (grant.bearer && after.limits.disallowBearer) return "authorization";
  if (isRevoked(after.revocations, grant.publicKey, grant.issuedAt)) return "userRevoked";
  const { signingKey } = grant;
  if (signingKey === "") return null;
  const scope = signers.get(signingKey);
  const was = before.signingKeys.get(signingKey) ?? null;
  const same = scope !== undefined && JSON.stringify(scope) === JSON.stringify(was);
  // nats-server closes these without a word.
  return same ? null : "authorization";
}

const KNOWN_TYPES: readonly string[] = CONNECTION_TYPES;

/** Whether a token's list admits this type: "unknown" if it names nothing that this server knows. */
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
