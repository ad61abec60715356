/**
 * Auth callout: after normal authentication, an external service may accept or reject the login.
 * Each request stays pending until its response arrives or it times out.
 *
 * The server must pass messages on a request's reply subject to `onResponse`.
 */
import type {
  AcceptedUser,
  AuthRequest,
  AuthVerdict,
  Authenticator,
  ClosedState,
  ConnectionType,
  Millis,
  RefusedUser,
} from "../../core/index.ts";
import { refuse, type LoginAttempt, type Decision } from "../login-attempt.ts";
import {
  encodeRequest,
  readResponse,
  type AnsweredUser,
  type CalloutServer,
  type CalloutQuery,
} from "./callout-messages.ts";
import { CALLOUT_SUBJECT, withCalloutDenied } from "./callout-denials.ts";
import { calloutExemption } from "./callout-scope.ts";
import type { AccountClaims } from "../claims/account.ts";
import { isWithin } from "../claims/cidr.ts";
import { scopedRights } from "../claims/permission-template.ts";
import { windowAt } from "../claims/time-windows.ts";
import { decodeAs } from "../claims/jwt.ts";
import type { KeysById } from "../claims/ml-dsa-claims.ts";
import { readUser, userIssues, type UserClaims, type UserRights } from "../claims/user.ts";
import type { ConfigAuthenticator } from "../users/config-authenticator.ts";
import type { CurveKey } from "../keys/curve-key.ts";
import type { AuthLog, Crypto } from "../crypto.ts";
import { encodePublicKey, idOfKey } from "../keys/nkeys.ts";
import type { AccountLookup } from "../operator/operator-accounts.ts";
import type {
  OperatorAuthenticator,
  OperatorDecision,
} from "../operator/operator-authenticator.ts";
import { grantUser, type Referral, typeAdmitted } from "../operator/user-grant.ts";
import { GLOBAL_ACCOUNT } from "../users/users.ts";
import { sweeper } from "../abandoned-logins.ts";
import { guarded } from "../../core/runtime/guard.ts";

/** The header that carries the server's public curve key in encrypted requests. */
export const CALLOUT_XKEY_HEADER = "Nats-Server-Xkey";

/** `authorization { auth_callout {} }`. */
export interface CalloutOptions {
  readonly issuer: string;
  /** The account that the service runs in; "" means `$G`. */
  readonly account: string;
  readonly authUsers: readonly string[];
  /** A public curve key, or "". */
  readonly xkey: string;
  readonly allowedAccounts: readonly string[];
}

export interface CalloutRequest {
  readonly account: string;
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly reply: string;
  /** The value of the `Nats-Server-Xkey` header, or "" to send no headers. */
  readonly xkey: string;
}

/** What callout needs from the server. */
export interface CalloutWorld {
  readonly crypto: Crypto;
  readonly log: AuthLog;
  /** The seed of the server's nkey (`SN…`), and its curve key. */
  readonly seed: string;
  readonly curve: CurveKey;
  /** How long to wait for a response (`authorization.timeout`). */
  readonly timeout: Millis;
  server(): CalloutServer;
  /** The name of the system account, or "" if there is none. */
  readonly systemAccount: string;
  /** Whether a configured account of this name exists. */
  hasAccount(name: string): boolean;
  /** Returns a new, unique reply subject. */
  newReply(): string;
  /** May be called during `authenticate`, so it must not deliver the response synchronously. */
  publishRequest(request: CalloutRequest): void;
  /** Calls `fire` once after the delay. Returns a function that cancels the timer. */
  startTimer(delay: Millis, fire: () => void): () => void;
}

/** The authenticator that runs before the callout. */
export type CalloutBase =
  | {
      readonly mode: "config";
      readonly auth: ConfigAuthenticator;
      readonly options: CalloutOptions;
    }
  | { readonly mode: "operator"; readonly auth: OperatorAuthenticator };

/** A rejection with the details for the authentication error event. */
export interface CalloutRefusal extends RefusedUser {
  /** The reason that the event reports, or "" after a timeout. */
  readonly eventReason: string;
  /** The account in which the event is published. */
  readonly eventAccount: string;
}

type Later = (verdict: AuthVerdict) => void;

/** Takes a login that the service must decide. `callout` is the service's account in operator mode. */
type Ask = (asked: Omit<CalloutQuery, "userKey">, callout: AccountClaims | null) => void;

interface Pending extends CalloutQuery {
  readonly later: Later;
  readonly callout: AccountClaims | null;
  readonly stopTimer: () => void;
}

/** A user from a callout response, with its target account and effective rights. */
interface Placement {
  readonly user: UserClaims;
  readonly rights: UserRights;
  readonly account: Pick<AccountClaims, "subject" | "defaultPermissions">;
}

const NOTHING = { allow: [], deny: [] };
const NO_DEFAULTS = { publish: NOTHING, subscribe: NOTHING, responses: null };

export class CalloutAuthenticator implements Authenticator {
  #base: CalloutBase;
  readonly #world: CalloutWorld;
  readonly #pending = new Map<string, Pending>();
  readonly #sweepOccasionally = sweeper(() => this.#sweep());

  constructor(base: CalloutBase, world: CalloutWorld) {
    this.#base = base;
    this.#world = world;
  }

  /** Replaces the base authenticator after a reload. Pending requests continue. */
  rebase(base: CalloutBase): void {
    this.#base = base;
  }

  /** The number of logins that wait for a response. */
  get pending(): number {
    return this.#pending.size;
  }

  required(type: ConnectionType): boolean {
    return this.#base.auth.required(type);
  }

  advertised(type: ConnectionType): boolean {
    return this.#base.auth.advertised(type);
  }

  admitsWithoutConnect(type: ConnectionType): boolean {
    return this.#base.auth.admitsWithoutConnect(type);
  }

  needsNonce(): boolean {
    return this.#base.auth.needsNonce();
  }

  authenticate(request: AuthRequest, later: Later): AuthVerdict | null {
    return this.#decide(request, later, (asked, callout) => this.#ask(asked, callout, later));
  }

  /**
   * Repeats the server's own checks of a login that the service has accepted. The service is not
   * asked, because a token may be valid only once. If its answer no longer counts, `end` is called,
   * at once or later: with the refusal, or with null if a new login may succeed in another way.
   */
  review(
    request: AuthRequest,
    { from, to, at }: Referral,
    end: (refusal: RefusedUser | null) => void,
  ): void {
    const decided: Later = (verdict) => end(verdict.ok ? null : verdict);
    // The service's answer decides when the user expires, so dates are checked as of the login.
    const again = { ...request, now: at, isAgain: true };
    const verdict = this.#decide(again, decided, ({ attempt, account }, callout) => {
      if (attempt.proxyRequired && attempt.proxyKey === "") end(refuse(attempt, "Proxy Required"));
      else if (account !== from || (callout !== null && !mayPlace(callout, to))) end(null);
    });
    if (verdict !== null) decided(verdict);
  }

  #decide(request: AuthRequest, later: Later, ask: Ask): AuthVerdict | null {
    const base = this.#base;
    const proceed = (decision: Decision | OperatorDecision): AuthVerdict | null =>
      "account" in decision ? this.#afterOperator(decision, ask) : this.#afterConfig(decision, ask);
    const wait = (decision: Decision | OperatorDecision): void => {
      const verdict = proceed(decision);
      if (verdict !== null) later(verdict);
    };
    const decision = base.auth.decide(request, wait);
    return decision === null ? null : proceed(decision);
  }

  /** Handles a message on the reply subject of a callout request. */
  onResponse(reply: string, payload: Uint8Array): void {
    const pending = this.#pending.get(reply);
    if (pending === undefined) return;
    this.#pending.delete(reply);
    pending.stopTimer();
    guarded(pending.attempt.request, "an auth callout", () => this.#answer(pending, payload))();
  }

  #afterConfig(decision: Decision, ask: Ask): AuthVerdict | null {
    const { verdict, attempt, delegable } = decision;
    if (this.#base.mode !== "config" || !delegable || isUntrusted(verdict)) return verdict;
    const { options } = this.#base;
    const account = options.account === "" ? GLOBAL_ACCOUNT : options.account;
    const { userId, request } = attempt;
    const login = { kind: request.kind, userId, account: verdict.ok ? verdict.account : null };
    const exemption = calloutExemption(options, login, this.#world.systemAccount);
    if (exemption !== null) {
      if (exemption === "account" || !isIn(verdict, account)) return verdict;
      return withCalloutDenied(verdict, exemption === "service" ? "service" : "user");
    }
    if (!this.#world.hasAccount(account)) {
      const text = `No valid account "${account}" for auth callout request: account missing`;
      return this.#refuse(attempt, account, text);
    }
    const subject = idOfKey(this.#world.crypto, options.issuer);
    ask({ attempt, account, subject, xkey: options.xkey }, null);
    return null;
  }

  #afterOperator(decision: OperatorDecision, ask: Ask): AuthVerdict | null {
    const { verdict, attempt, account } = decision;
    if (account === null || account.authorization.authUsers.length === 0) return verdict;
    const { authUsers, xkey } = account.authorization;
    if (authUsers.includes(attempt.userId)) {
      return isIn(verdict, account.subject) ? withCalloutDenied(verdict, "service") : verdict;
    }
    // An invalid JWT does not establish an account whose service could be called.
    if (!verdict.ok) return verdict;
    const { subject } = account;
    ask({ attempt, account: subject, subject, xkey }, account);
    return null;
  }

  #ask(asked: Omit<CalloutQuery, "userKey">, callout: AccountClaims | null, later: Later): void {
    const { crypto, seed, curve, timeout } = this.#world;
    // The key never signs anything and only has to be unique, so random bytes suffice.
    const userKey = encodePublicKey("user", crypto.randomBytes(32));
    const query = { ...asked, userKey };
    const reply = this.#world.newReply();
    const expires = crypto.now() + timeout;
    const server = this.#world.server();
    const payload = encodeRequest(crypto, query, server, { seed, curve }, expires);
    const timedOut = guarded(asked.attempt.request, "an auth callout", () => this.#timedOut(reply));
    const stopTimer = this.#world.startTimer(timeout, timedOut);
    this.#sweepOccasionally();
    this.#pending.set(reply, { ...query, callout, later, stopTimer });
    this.#world.publishRequest({
      account: asked.account,
      subject: CALLOUT_SUBJECT,
      payload,
      reply,
      xkey: asked.xkey === "" ? "" : curve.publicKey,
    });
  }

  #sweep(): void {
    for (const [reply, { attempt, stopTimer }] of this.#pending) {
      if (attempt.request.isWaiting?.() !== false) continue;
      this.#pending.delete(reply);
      stopTimer();
    }
  }

  #timedOut(reply: string): void {
    const pending = this.#pending.get(reply);
    if (pending === undefined) return;
    this.#pending.delete(reply);
    const { attempt, account, later } = pending;
    const text = "Authorization callout response not received in time on account";
    this.#world.log("debug", null, `${text} "${account}"`);
    later(calloutRefusal(attempt, account, ""));
  }

  #answer(pending: Pending, payload: Uint8Array): void {
    const { attempt, account, later } = pending;
    const { crypto, curve } = this.#world;
    const failed = (text: string, reason?: ClosedState): void =>
      later(this.#refuse(attempt, account, text, reason));
    const { id } = this.#world.server();
    const keys = this.#serviceKeys(pending);
    const decoded = readResponse(
      crypto,
      payload,
      pending,
      { id, curve, keys },
      (issuer, issuerAccount) => this.#signerFault(pending, issuer, issuerAccount),
    );
    if (!decoded.ok) {
      failed(decoded.error);
      return;
    }
    const user = decoded.claims;
    const required = attempt.proxyRequired || user.rights.proxyRequired;
    if (required && attempt.proxyKey === "") {
      failed("proxy connection required", "Proxy Required");
      return;
    }
    const [issue] = userIssues(user, crypto.now());
    const fault =
      issue === undefined
        ? this.#userFault(pending, user)
        : `Error validating user JWT: ${issue.text}`;
    if (fault !== null) {
      failed(fault);
      return;
    }
    this.#place(pending, user, (placed) => {
      if (typeof placed === "string") failed(placed);
      else if (this.#isCurrent(pending)) this.#admit(pending, placed, failed);
      else {
        // The new claims may revoke the login. If it passes, the same answer is checked again.
        const verdict = this.#decide(attempt.request, later, (_, callout) =>
          this.#answer({ ...pending, callout }, payload),
        );
        if (verdict !== null) later(verdict);
      }
    });
  }

  /** Whether the service's account still has the claims that it had when the service was asked. */
  #isCurrent({ callout }: Pending): boolean {
    const base = this.#base;
    if (base.mode === "config" || callout === null) return true;
    return base.auth.accounts.loaded(callout.subject)?.claims === callout;
  }

  /** The ML-DSA keys with which the service may sign. */
  #serviceKeys({ account, subject }: Pending): KeysById | undefined {
    const base = this.#base;
    if (base.mode === "config") return new Map([[subject, base.options.issuer]]);
    return base.auth.accounts.loaded(account)?.claims.keys;
  }

  /** Checks the signer of a response. Returns an error text or null. */
  #signerFault(
    { account, subject }: Pending,
    issuer: string,
    issuerAccount: string,
  ): string | null {
    const base = this.#base;
    const unknown = "auth callout signing key is unknown";
    if (base.mode === "config") return issuer === subject ? null : unknown;
    if (issuerAccount !== "" && issuerAccount !== account) {
      return `auth callout response issuer account "${issuerAccount}" is not the callout account`;
    }
    // The account may have changed since the request. A key with a scope signs only users.
    return base.auth.accounts.loaded(account)?.signers.get(issuer) === null ? null : unknown;
  }

  #userFault(pending: Pending, user: UserClaims): string | null {
    const { userKey, account, callout } = pending;
    if (user.subject !== userKey) {
      return `Expected authorized user of "${userKey}" but got "${user.subject}" on account "${account}"`;
    }
    const base = this.#base;
    const { issuer, issuerAccount } = user;
    if (base.mode === "config") {
      if (issuerAccount !== "") {
        return `error non operator mode account "${account}": attempted to use issuer_account`;
      }
      const expected = pending.subject;
      if (issuer === expected) return null;
      const where = `wrong issuer for auth callout response on account "${account}"`;
      return `${where}, expected "${expected}" got "${issuer}"`;
    }
    const target = issuerAccount === "" ? issuer : issuerAccount;
    if (callout !== null && mayPlace(callout, target)) return null;
    const option = "not permitted as valid account option for auth callout for account";
    return `account "${issuer}" ${option} "${account}"`;
  }

  /** Resolves the user's account and rights. `done` receives them, or an error text. */
  #place(pending: Pending, user: AnsweredUser, done: (placed: Placement | string) => void): void {
    const base = this.#base;
    const missing = (name: string, error: string): string => {
      const where = `for auth callout response on account "${pending.account}"`;
      return `no valid account "${name}" ${where}: ${error}`;
    };
    const isForged = (keys: KeysById | undefined): boolean => {
      const verified = decodeAs(this.#world.crypto, user.jwt, readUser, keys);
      if (!verified.ok) done(verified.error);
      return !verified.ok;
    };
    if (base.mode === "config") {
      if (isForged(this.#serviceKeys(pending))) return;
      const name = user.audience;
      const account = { subject: name, defaultPermissions: NO_DEFAULTS };
      if (this.#world.hasAccount(name)) done({ user, rights: user.rights, account });
      else done(missing(name, "account missing"));
      return;
    }
    const key = user.issuerAccount === "" ? user.issuer : user.issuerAccount;
    const conclude = (lookup: AccountLookup): void => {
      if (!lookup.ok) {
        done(missing(key, lookup.error));
        return;
      }
      const account = lookup.account.claims;
      const scope = lookup.account.signers.get(user.issuer);
      if (scope === undefined) return done(`user JWT issuer "${user.issuer}" is not known`);
      if (base.auth.accounts.hasLapsed(account.issuer))
        return done("target account JWT not signed by trusted operator");
      if (isForged(account.keys)) return;
      if (scope === null) {
        done({ user, rights: user.rights, account });
      } else {
        const scoped = scopedRights(scope, user, account, base.auth.accounts.templates);
        const what =
          !scoped.ok && scoped.fault === "blank"
            ? "user JWT is not valid"
            : "user JWT generated invalid permissions";
        done(scoped.ok ? { user, rights: scoped.rights, account } : `${what}: ${scoped.error}`);
      }
    };
    const lookup = base.auth.accounts.lookup(key, conclude, pending.attempt.request);
    if (lookup !== null) conclude(lookup);
  }

  #admit(
    pending: Pending,
    { user, rights, account }: Placement,
    failed: (text: string, reason?: ClosedState) => void,
  ): void {
    const { attempt, later } = pending;
    const { log, crypto } = this.#world;
    const { link, connectionType } = attempt.request;
    const someone = `authorized user on account "${pending.account}"`;
    const { host } = attempt.request;
    if (rights.networks.length > 0 && !isWithin(host, rights.networks)) {
      log("error", link, `Bad src Ip ${host}`);
      failed(`${someone} not allowed from source "${host}"`);
      return;
    }
    const window = windowAt(rights.windows, rights.zone, crypto.now());
    if (window === null) {
      log("error", link, "Outside connect times");
      failed(`${someone} outside of valid connect times`);
      return;
    }
    const debug = (text: string): void => log("debug", link, text);
    const admitted = typeAdmitted(rights.connectionTypes, connectionType, debug);
    if (admitted !== "yes") {
      const what =
        admitted === "no" ? "not allowed to use connection type" : "using invalid connection type";
      failed(`${someone} ${what}`);
      return;
    }
    if (rights.proxyRequired && attempt.proxyKey === "") {
      failed("proxy connection required", "Proxy Required");
      return;
    }
    // The connection is now known by the name that the service gave it.
    const kept = { ...attempt.credentials, jwt: "" };
    attempt.credentials =
      user.name === "" ? kept : { ...kept, user: user.name, nkey: "", authToken: "" };
    attempt.publicKey = "";
    const granted = grantUser(attempt, user, rights, account, window.ends);
    // Identify the user by name: its key is new for each request, and only the service knows which
    // credentials it checked.
    const identity = user.name === "" ? "" : `user:${user.name}`;
    const referral = { from: pending.account, to: account.subject, at: attempt.request.now };
    const grant = { ...granted.grant, referral };
    const placed = { ...granted, grant, identity, source: "callout" } as const;
    later(this.#hasService(pending, account.subject) ? withCalloutDenied(placed, "user") : placed);
  }

  /** Whether any callout service, this login's or another, runs in the account. */
  #hasService(pending: Pending, account: string): boolean {
    if (account === pending.account) return true;
    const base = this.#base;
    if (base.mode === "config") return false;
    const loaded = base.auth.accounts.loaded(account);
    return loaded !== null && loaded.claims.authorization.authUsers.length > 0;
  }

  #refuse(
    attempt: LoginAttempt,
    account: string,
    text: string,
    reason: ClosedState = "Authentication Failure",
  ): CalloutRefusal {
    const shown = text.charAt(0).toUpperCase() + text.slice(1);
    this.#world.log("warn", null, shown);
    return calloutRefusal(attempt, account, shown, reason);
  }
}

function calloutRefusal(
  attempt: LoginAttempt,
  eventAccount: string,
  eventReason: string,
  reason?: ClosedState,
): CalloutRefusal {
  return { ...refuse(attempt, reason), eventReason, eventAccount };
}

/** Whether an account's service may place users in the account `target`. */
function mayPlace({ subject, authorization }: AccountClaims, target: string): boolean {
  const allowed = authorization.allowedAccounts;
  return (
    target === subject || allowed.includes(target) || (allowed.length === 1 && allowed[0] === "*")
  );
}

function isUntrusted(verdict: AuthVerdict): boolean {
  return !verdict.ok && verdict.reason === "Proxy Not Trusted";
}

function isIn(verdict: AuthVerdict, account: string): verdict is AcceptedUser {
  return verdict.ok && verdict.account === account;
}
