/**
 * The state of a login in progress, the helpers that accept or reject it, and the user names shown
 * in logs and monitoring.
 */
import type {
  AcceptedUser,
  AuthRequest,
  AuthVerdict,
  ClosedState,
  Credentials,
  RefusedUser,
} from "../core/index.ts";
import { shownUser } from "../core/index.ts";
import { quoteText } from "../core/bytes/ascii.ts";
import { decodeBase64Url } from "../core/bytes/base64.ts";
import type { AuthLog, Crypto } from "./crypto.ts";
import { signatureFault } from "./keys/nkeys.ts";

/** The state of one login; the parts that steps fill in are mutable. */
export interface LoginAttempt {
  readonly request: AuthRequest;
  credentials: Credentials;
  /** The matched name, nkey or JWT subject, even if authentication failed. Auth callout uses it. */
  userId: string;
  /** The public key of a verified user JWT. */
  publicKey: string;
  /** The `name` claim of the user JWT. */
  nameTag: string;
  tags: readonly string[];
  proxyKey: string;
  proxyRequired: boolean;
}

/** A verdict with the context that auth callout needs. */
export interface Decision {
  readonly verdict: AuthVerdict;
  readonly attempt: LoginAttempt;
  /** Whether auth callout may override it. False for `leafnodes { authorization {} }` logins. */
  readonly delegable: boolean;
}

/** Receives a decision that is made asynchronously. */
export type Decide = (decision: Decision) => void;

export function newAttempt(request: AuthRequest, credentials: Credentials): LoginAttempt {
  return {
    request,
    credentials,
    userId: "",
    publicKey: "",
    nameTag: "",
    tags: [],
    proxyKey: "",
    proxyRequired: false,
  };
}

const MAX_NAME = 4096;
const NO_LIMITS = { maxPayload: -1, maxSubscriptions: -1 } as const;

/** Accepts a login as `identity`. `details` overrides the defaults of the resulting user. */
export function accept(
  attempt: LoginAttempt,
  identity: string,
  account: string,
  details: Partial<AcceptedUser> = {},
): AcceptedUser {
  const { credentials, publicKey } = attempt;
  return {
    ok: true,
    source: identity === "" ? "anonymous" : "configured",
    account,
    identity,
    label: userLabel(credentials, publicKey),
    permissions: null,
    limits: NO_LIMITS,
    expires: null,
    authorizedUser: rawUser(credentials, publicKey),
    jwt: "",
    issuerKey: "",
    nameTag: "",
    tags: [],
    proxyKey: attempt.proxyKey,
    ...details,
  };
}

export function refuse(
  attempt: LoginAttempt,
  reason: ClosedState = "Authentication Failure",
): RefusedUser {
  const { credentials, publicKey } = attempt;
  // A JWT that is rejected at its first login has no verified key, so no name is logged.
  const named = rawUser(credentials, publicKey) !== "";
  return {
    ok: false,
    error: "Authorization Violation",
    reason,
    who: named ? ` - ${describeUser(credentials, publicKey)}` : "",
  };
}

/** The user as `authorized_user` and events show it. */
export function rawUser(credentials: Credentials, publicKey: string): string {
  if (credentials.nkey !== "") return credentials.nkey;
  if (shownUser(credentials) !== "") return credentials.user;
  if (credentials.jwt !== "") return publicKey;
  return credentials.authToken === "" ? "" : "[REDACTED]";
}

/** The user as log labels show it: `user:alice`, `nkey:U…`, `jwt:U…`, `token`. */
function userLabel(credentials: Credentials, publicKey: string): string {
  if (credentials.nkey !== "") return `nkey:${credentials.nkey}`;
  if (shownUser(credentials) !== "") return `user:${credentials.user}`;
  if (credentials.jwt !== "") return `jwt:${publicKey}`;
  return credentials.authToken === "" ? "" : "token";
}

function describeUser(credentials: Credentials, publicKey: string): string {
  if (credentials.nkey !== "") return `Nkey ${quoteName(credentials.nkey)}`;
  if (shownUser(credentials) !== "") return `User ${quoteName(credentials.user)}`;
  if (credentials.jwt !== "") return `JWT User ${quoteName(publicKey)}`;
  return 'Token "[REDACTED]"';
}

/** Quotes an untrusted name, truncated so that a small compressed CONNECT cannot flood the log. */
function quoteName(name: string): string {
  return quoteText(name.length > MAX_NAME ? `${name.slice(0, MAX_NAME)}...` : name);
}

/** Warns if CONNECT names a user although the certificate determines the user. */
export function warnOfConnectUser(attempt: LoginAttempt, log: AuthLog): void {
  const { user } = attempt.credentials;
  if (user === "") return;
  log("warn", null, `User ${quoteName(user)} found in connect proto, but user required from cert`);
}

/** Checks whether a connection came through a trusted proxy. */
export class ProxyCheck {
  readonly #keys: readonly string[];
  readonly #crypto: Crypto;
  readonly #log: AuthLog;

  constructor(keys: readonly string[], crypto: Crypto, log: AuthLog) {
    this.#keys = keys;
    this.#crypto = crypto;
    this.#log = log;
  }

  get configured(): boolean {
    return this.#keys.length > 0;
  }

  /** Records the key of the proxy that signed the nonce. Rejects the login if it is not trusted. */
  identify(attempt: LoginAttempt): RefusedUser | null {
    const { proxySig } = attempt.credentials;
    const { nonce, link } = attempt.request;
    if (proxySig === "" || this.#keys.length === 0) return null;
    const signature = decodeBase64Url(proxySig);
    if (signature === null) this.#log("debug", link, "Proxy signature not valid base64");
    const challenge = { nonce, kind: "proxy" } as const;
    const isSigner = (key: string): boolean =>
      signatureFault(this.#crypto, key, proxySig, challenge) === null;
    const found = signature !== null && this.#keys.find(isSigner);
    if (typeof found === "string") {
      attempt.proxyKey = found;
      return null;
    }
    this.#log("debug", link, "proxy is not trusted");
    return refuse(attempt, "Proxy Not Trusted");
  }

  /** A refusal if a proxy is required and none vouched for the connection. */
  demand(attempt: LoginAttempt, required: boolean): RefusedUser | null {
    attempt.proxyRequired = required;
    if (!required || attempt.proxyKey !== "") return null;
    this.#log("debug", attempt.request.link, "proxy connection required");
    return refuse(attempt, "Proxy Required");
  }
}
