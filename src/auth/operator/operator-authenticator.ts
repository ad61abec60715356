/**
 * Authenticates user JWTs. Trust runs from the operator's key through the account JWT, which a
 * resolver provides, to the user JWT. The checks run in nats-server's order.
 */
import { quoteText } from "../../core/bytes/ascii.ts";
import type {
  AuthRequest,
  AuthVerdict,
  Authenticator,
  ConnectionType,
  LapsedLogin,
} from "../../core/index.ts";
import {
  ProxyCheck,
  newAttempt,
  refuse,
  type LoginAttempt,
  type Decision,
} from "../login-attempt.ts";
import type { AccountClaims } from "../claims/account.ts";
import { isRevoked } from "../claims/activation.ts";
import { describeIssues, isBlocking } from "../claims/validation-issues.ts";
import { isWithin } from "../claims/cidr.ts";
import { scopedRights } from "../claims/permission-template.ts";
import { windowAt } from "../claims/time-windows.ts";
import { decodeAs, VERIFIED_LATER } from "../claims/jwt.ts";
import {
  accountOf,
  isBlank,
  readUser,
  userIssues,
  type UserClaims,
  type UserRights,
} from "../claims/user.ts";
import type { AuthLog, Crypto } from "../crypto.ts";
import { hasLeafLogins } from "../admission.ts";
import { LeafAuthorization } from "../users/leaf-authorization.ts";
import { checkSignature } from "../keys/nkeys.ts";
import type { AccountLookup, LoadedAccount, OperatorAccounts } from "./operator-accounts.ts";
import { grantUser, typeAdmitted } from "./user-grant.ts";
import type { LeafAuthOptions } from "../users/users.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";

export interface OperatorAuthOptions {
  /** The user JWT assumed for clients that send none, or "". */
  readonly defaultSentinel: string;
  /** The accounts whose users may connect, or null for all. A list that is not empty implies the system account. */
  readonly pinnedAccounts: readonly string[] | null;
  readonly systemAccount: string;
  readonly trustedProxies: readonly string[];
  readonly leafnodes: LeafAuthOptions;
}

/** A decision with the claims of the user's account, or null if it was not found. */
export interface OperatorDecision extends Decision {
  readonly account: AccountClaims | null;
}

type Later = (decision: OperatorDecision) => void;

export class OperatorAuthenticator implements Authenticator {
  readonly accounts: OperatorAccounts;
  readonly #options: OperatorAuthOptions;
  readonly #crypto: Crypto;
  readonly #log: AuthLog;
  readonly #proxies: ProxyCheck;
  readonly #leaf: LeafAuthorization;

  constructor(
    options: OperatorAuthOptions,
    accounts: OperatorAccounts,
    crypto: Crypto,
    log: AuthLog,
  ) {
    this.accounts = accounts;
    this.#options = options;
    this.#crypto = crypto;
    this.#log = log;
    this.#proxies = new ProxyCheck(options.trustedProxies, crypto, log);
    this.#leaf = new LeafAuthorization(options.leafnodes, this.#proxies, crypto, log);
  }

  required(_type: ConnectionType): boolean {
    return true;
  }

  advertised(_type: ConnectionType): boolean {
    return true;
  }

  admitsWithoutConnect(_type: ConnectionType): boolean {
    return false;
  }

  needsNonce(): boolean {
    return true;
  }

  authenticate(request: AuthRequest, later: (verdict: AuthVerdict) => void): AuthVerdict | null {
    return this.decide(request, (decision) => later(decision.verdict))?.verdict ?? null;
  }

  /** Like `authenticate`, but also returns the context that auth callout needs. */
  decide(request: AuthRequest, later: Later): OperatorDecision | null {
    const attempt = newAttempt(request, request.credentials);
    if (request.kind === "leaf" && hasLeafLogins(this.#options.leafnodes))
      return this.#decideLeaf(attempt, later);
    const untrusted = this.#proxies.identify(attempt);
    if (untrusted !== null) return concluded(attempt, untrusted);
    const user = this.#user(attempt);
    if (user === null) {
      return this.#refuse(attempt, "Authentication requires a user JWT");
    }
    const unproxied = this.#proxies.demand(attempt, user.rights.proxyRequired);
    if (unproxied !== null) return concluded(attempt, unproxied);
    const issues = userIssues(user, request.now);
    if (isBlocking(issues, true)) {
      const refusal = this.#refuse(attempt, `User JWT no longer valid: ${describeIssues(issues)}`);
      const isOnlyExpired = hasExpired(user, request.now) && !isBlocking(issues, false);
      return isOnlyExpired && request.kind === "leaf" && request.isAgain !== true
        ? this.#attribute(refusal, user, later)
        : refusal;
    }
    const key = accountOf(user);
    if (!this.#isPinned(key)) {
      this.accounts.pinnedFails++;
      return this.#refuse(attempt, `Account ${key} not listed as operator pinned account`);
    }
    const answer = (decision: OperatorDecision | null): void => {
      if (decision !== null) later(decision);
    };
    const lookup = this.accounts.lookup(
      key,
      (late) => answer(this.#prove(attempt, user, late, answer)),
      request,
    );
    return lookup === null ? null : this.#prove(attempt, user, lookup, answer);
  }

  /** Verifies the nonce's signature, then looks up the account again, as it may have changed. */
  #prove(
    attempt: LoginAttempt,
    user: UserClaims,
    lookup: AccountLookup,
    later: Later,
  ): OperatorDecision | null {
    const conclude = (found: AccountLookup, fault: string | null): OperatorDecision =>
      found.ok
        ? this.#admit(attempt, user, found.account, fault)
        : this.#refuse(attempt, `Account JWT lookup error: ${found.error}`);
    const known = lookup.ok && lookup.account.signers.has(user.issuer);
    // A JWT from an unknown signer is rejected anyway, so skip the costly signature check.
    if (!known) return conclude(lookup, "Signature not verified");
    const { sig } = attempt.credentials;
    const key = user.keys?.get(user.subject) ?? user.subject;
    const proof = checkSignature(this.#crypto, key, sig, attempt.request, (fault) => {
      const again = this.accounts.lookup(
        accountOf(user),
        (late) => later(conclude(late, fault)),
        attempt.request,
      );
      if (again !== null) later(conclude(again, fault));
    });
    return proof === null ? null : conclude(lookup, proof.fault);
  }

  /** Names the login in the refusal of an expired JWT, if that JWT and the signature are genuine. */
  #attribute(refusal: OperatorDecision, user: UserClaims, later: Later): OperatorDecision | null {
    if (!this.#isPinned(accountOf(user))) return refusal;
    const arrived = (late: AccountLookup): void => {
      const decision = this.#proveExpired(refusal, user, late, later);
      if (decision !== null) later(decision);
    };
    const lookup = this.accounts.lookup(accountOf(user), arrived, refusal.attempt.request);
    return lookup && this.#proveExpired(refusal, user, lookup, later);
  }

  #proveExpired(
    refusal: OperatorDecision,
    user: UserClaims,
    lookup: AccountLookup,
    later: Later,
  ): OperatorDecision | null {
    if (!lookup.ok || !lookup.account.signers.has(user.issuer)) return refusal;
    const [{ attempt }, { claims }] = [refusal, lookup.account];
    if (!decodeAs(this.#crypto, attempt.credentials.jwt, readUser, claims.keys).ok) return refusal;
    const cause = isRevoked(claims.revocations, user.subject, user.issuedAt)
      ? "revoked"
      : "expired";
    const conclude = (fault: string | null): OperatorDecision =>
      fault === null ? withLapse(refusal, user, cause) : refusal;
    const key = user.keys?.get(user.subject) ?? user.subject;
    const proof = checkSignature(
      this.#crypto,
      key,
      attempt.credentials.sig,
      attempt.request,
      (fault) => later(conclude(fault)),
    );
    return proof && conclude(proof.fault);
  }

  #decideLeaf(attempt: LoginAttempt, later: Later): OperatorDecision | null {
    const finish = (verdict: AuthVerdict, wait: Later): OperatorDecision | null => {
      if (!verdict.ok) return concluded(attempt, verdict);
      const { account } = verdict;
      const conclude = (lookup: AccountLookup): OperatorDecision => {
        if (lookup.ok) return concluded(attempt, verdict);
        const user = quoteText(attempt.credentials.user);
        const where = `unable to lookup account ${quoteText(account)}: ${lookup.error}`;
        this.#log("error", null, `authentication of user ${user} failed, ${where}`);
        return concluded(attempt, refuse(attempt));
      };
      const lookup = this.accounts.lookup(account, (late) => wait(conclude(late)), attempt.request);
      return lookup === null ? null : conclude(lookup);
    };
    const verdict = this.#leaf.decide(attempt, (late) => {
      const decision = finish(late, later);
      if (decision !== null) later(decision);
    });
    return verdict === null ? null : finish(verdict, later);
  }

  /**
   * The claims of the JWT in CONNECT or, if that is absent or invalid, of the default sentinel.
   * `#admit` verifies an ML-DSA signature, because only the account's JWT has the key.
   */
  #user(attempt: LoginAttempt): UserClaims | null {
    const { jwt } = attempt.credentials;
    const own = decodeAs(this.#crypto, jwt, readUser, VERIFIED_LATER);
    if (own.ok) return own.claims;
    if (jwt !== "") this.#log("debug", attempt.request.link, `User JWT not valid: ${own.error}`);
    const { defaultSentinel } = this.#options;
    if (defaultSentinel === "") return null;
    attempt.credentials = { ...attempt.credentials, jwt: defaultSentinel };
    const sentinel = decodeAs(this.#crypto, defaultSentinel, readUser, VERIFIED_LATER);
    return sentinel.ok ? sentinel.claims : null;
  }

  #isPinned(account: string): boolean {
    const { pinnedAccounts, systemAccount } = this.#options;
    if (pinnedAccounts === null || pinnedAccounts.includes(account)) return true;
    return pinnedAccounts.length > 0 && account === systemAccount;
  }

  /** Runs the account's checks. `unproven` is the signature error, ignored for bearer JWTs. */
  #admit(
    attempt: LoginAttempt,
    user: UserClaims,
    loaded: LoadedAccount,
    unproven: string | null,
  ): OperatorDecision {
    const account = loaded.claims;
    attempt.userId = user.subject;
    const refused = (text: string): OperatorDecision => this.#refuse(attempt, text, account);
    // A reload checks connected users again, and an expired operator does not end their sessions.
    const hasLapsed = attempt.request.isAgain !== true && this.accounts.hasLapsed(account.issuer);
    if (hasLapsed || !this.accounts.isTrusted(account.issuer)) {
      return refused("Account JWT not signed by trusted operator");
    }
    if (algorithmOfNkey(user.issuer) !== "ed25519") {
      const verified = decodeAs(this.#crypto, attempt.credentials.jwt, readUser, account.keys);
      if (!verified.ok) return refused(`User JWT not valid: ${verified.error}`);
    }
    const rights = this.#rights(user, loaded);
    if (typeof rights === "string") return refused(rights);
    const unproxied = this.#proxies.demand(attempt, rights.proxyRequired);
    if (unproxied !== null) return concluded(attempt, unproxied, account);
    if (this.accounts.isExpired(loaded)) return refused("Account JWT has expired");
    const fault = this.#proofFault(attempt, rights, account, unproven);
    if (fault !== null) return refused(fault);
    if (isRevoked(account.revocations, user.subject, user.issuedAt)) {
      const refusal = refused("User authentication revoked");
      return attempt.request.kind === "leaf" ? withLapse(refusal, user, "revoked") : refusal;
    }
    return this.#grant(attempt, user, rights, account);
  }

  /** The user's rights, from its JWT or its signing key's scope, or an error text. */
  #rights(user: UserClaims, { claims: account, signers }: LoadedAccount): UserRights | string {
    const scope = signers.get(user.issuer);
    if (scope === undefined) return "User JWT issuer is not known";
    if (scope === null) return user.rights;
    const scoped = scopedRights(scope, user, account, this.accounts.templates);
    if (scoped.ok) return scoped.rights;
    return scoped.fault === "blank"
      ? `User JWT is not valid: ${scoped.error}`
      : "User JWT generated invalid permissions";
  }

  #proofFault(
    attempt: LoginAttempt,
    rights: UserRights,
    account: AccountClaims,
    unproven: string | null,
  ): string | null {
    const { request } = attempt;
    if (rights.bearer && account.limits.disallowBearer) {
      return "Account does not allow bearer tokens";
    }
    const debug = (text: string): void => this.#log("debug", request.link, text);
    const admitted = typeAdmitted(rights.connectionTypes, request.connectionType, debug);
    // `typeAdmitted` has already logged the unknown types.
    if (admitted !== "yes") return admitted === "no" ? "Connection type not allowed" : "";
    return rights.bearer ? null : unproven;
  }

  #grant(
    attempt: LoginAttempt,
    user: UserClaims,
    rights: UserRights,
    account: AccountClaims,
  ): OperatorDecision {
    const { host, link, now } = attempt.request;
    const closed = (text: string): OperatorDecision => {
      this.#log("error", link, text);
      return concluded(attempt, refuse(attempt), account);
    };
    if (rights.networks.length > 0 && !isWithin(host, rights.networks)) {
      return closed(`Bad src Ip ${host}`);
    }
    const window = windowAt(rights.windows, rights.zone, now);
    if (window === null) return closed("Outside connect times");
    attempt.publicKey = user.subject;
    attempt.nameTag = user.name;
    attempt.tags = user.tags;
    this.#log("debug", link, describeLogin(attempt, user, account));
    const granted = grantUser(attempt, user, rights, account, window.ends);
    const isSentinel = attempt.credentials.jwt === this.#options.defaultSentinel;
    return concluded(attempt, isSentinel ? { ...granted, source: "anonymous" } : granted, account);
  }

  #refuse(
    attempt: LoginAttempt,
    text: string,
    account: AccountClaims | null = null,
  ): OperatorDecision {
    if (text !== "") this.#log("debug", attempt.request.link, text);
    return concluded(attempt, refuse(attempt), account);
  }
}

function concluded(
  attempt: LoginAttempt,
  verdict: AuthVerdict,
  account: AccountClaims | null = null,
): OperatorDecision {
  return { verdict, attempt, delegable: account !== null, account };
}

const hasExpired = ({ expires }: UserClaims, now: number): boolean =>
  expires > 0 && Math.floor(now / 1000) > expires;

function withLapse(
  refusal: OperatorDecision,
  user: UserClaims,
  cause: LapsedLogin["cause"],
): OperatorDecision {
  const { attempt } = refusal;
  const lapsed = {
    cause,
    account: accountOf(user),
    identity: `jwt:${user.subject}`,
    login: user.name || user.subject,
    name: attempt.request.name,
  };
  return { ...refusal, verdict: { ...refuse(attempt), lapsed } };
}

function describeLogin(attempt: LoginAttempt, user: UserClaims, account: AccountClaims): string {
  const kind = attempt.request.kind === "leaf" ? "Leafnode" : "Client";
  const claims = (name: string, tags: readonly string[]): string =>
    `(claim-name: ${quoteText(name)}, claim-tags: [${tags.map(quoteText).join(" ")}])`;
  const signed = `signed with ${quoteText(user.issuer)} by Account ${quoteText(account.subject)}`;
  const mappings = `has mappings ${account.mappings.size > 0}`;
  return (
    `Authenticated JWT: ${kind} ${quoteText(user.subject)} ${claims(user.name, user.tags)} ` +
    `${signed} ${claims(account.name, account.tags)} signed with ${quoteText(account.issuer)} ${mappings}`
  );
}

/** Validates the configured `default_sentinel`. Returns an error text or null. */
export function sentinelFault(crypto: Crypto, sentinel: string): string | null {
  if (sentinel === "") return null;
  const decoded = decodeAs(crypto, sentinel, readUser, VERIFIED_LATER);
  if (!decoded.ok) return "default sentinel JWT not valid";
  const { rights, issuerAccount } = decoded.claims;
  // A scoped user may become a bearer by its template, which is not known yet.
  if (rights.bearer || (issuerAccount !== "" && isBlank(rights))) return null;
  return "default sentinel must be a bearer token";
}
