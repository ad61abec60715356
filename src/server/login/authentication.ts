/**
 * Builds the server's authenticator from the configured users or from operator mode, with an
 * optional auth callout on top.
 */
import {
  type AdmissionTable,
  ConfigAuthenticator,
  CurveKey,
  loadSealing,
  type AuthLog,
  type CalloutBase,
  type Crypto,
} from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import type {
  Authenticator,
  AuthRequest,
  AuthVerdict,
  ConnectionType,
  Engine,
  Link,
} from "../../core/index.ts";
import { loadPublicSuffixes } from "../../transports/node/websocket/cookie-domain.ts";
import { admissionTable, authOptions } from "./auth-options.ts";
import { reviewLink, reviewLinksOf } from "./callout-review.ts";
import { Callout, hasAccount } from "./callout.ts";
import { onEngine } from "../../runtime/background-errors.ts";
import { OperatorMode, type OperatorHost } from "../accounts/operator.ts";
import { ProgramUsers } from "../program/authenticate.ts";
import type { OperatorSettings } from "../accounts/operator-settings.ts";
import { guarded, internalErrorText } from "../../core/runtime/guard.ts";
import { FAILED_LOGIN } from "../../core/runtime/failure.ts";

export interface AuthenticationHost {
  readonly engine: Engine;
  readonly crypto: Crypto;
  readonly log: AuthLog;
  /** The current options; a reload replaces them. */
  readonly options: Options;
  afterCall(): void;
}

/** Lets a login wait before it is checked. */
export interface LoginGate {
  holds(request: AuthRequest, resume: () => void): boolean;
}

export type GatedHost = OperatorHost & { readonly gate: LoginGate };

/** The authentication state of one server, which survives reloads. */
export class Authentication {
  /** Null outside operator mode. */
  readonly operator: OperatorMode | null;
  readonly curve: CurveKey;
  /** The embedding program's `authenticate` hook. */
  readonly program: ProgramUsers;
  readonly #host: GatedHost;
  readonly #seed: string;
  #admissions: AdmissionTable | null = null;
  #inventedUser = "";
  #callout: Callout | null = null;

  /** `seed` is the encoded seed of the server's nkey. */
  constructor(host: GatedHost, settings: OperatorSettings | null, seed: string) {
    this.#host = host;
    this.#seed = seed;
    this.curve = new CurveKey(host.crypto);
    this.operator = settings === null ? null : new OperatorMode(settings, host);
    if (this.operator !== null) this.operator.onCalloutChanged = (key) => this.#calloutChanged(key);
    this.program = new ProgramUsers({
      crypto: host.crypto,
      log: host.log,
      timeout: () => host.engine.options.authTimeout,
      accountFault: (account) => this.#accountFault(account),
    });
  }

  /** Loads what the first login needs. This runs once, because a reload cannot add an auth callout or a cookie. */
  async prepare(): Promise<void> {
    if (this.#callout !== null) await loadSealing();
    const { jwtCookie, userCookie, passCookie, tokenCookie } = this.#host.options.websocket ?? {};
    if (jwtCookie || userCookie || passCookie || tokenCookie) await loadPublicSuffixes();
    await this.operator?.prepare();
  }

  /** Ends the waits for an auth callout and for accounts. */
  stop(): void {
    this.#callout?.stop();
    this.operator?.stop();
  }

  /** The admission table of the current authenticator. */
  get admissions(): AdmissionTable {
    return (this.#admissions ??= admissionTable(this.#host.options, this.program.check !== null));
  }

  /** Creates an authenticator for the current options. */
  make(): Authenticator {
    this.#admissions = null;
    return new EngineAuthenticator(
      this.program.around(this.#inner(), this.admissions),
      this.program,
      this.#host.gate,
      this.#host,
    );
  }

  /** Closes the link of a callout's user if the server's own checks now refuse its login. */
  reviewCalloutUser(link: Link): void {
    if (this.#callout !== null) reviewLink(this.#host, this.#callout.authenticator, link);
  }

  #calloutChanged(account: string): void {
    if (this.#callout === null) return;
    if (this.operator?.accounts.loaded(account) === null) this.#callout.leave(account);
    this.#host.slices.add(reviewLinksOf(this.#host, this.#callout.authenticator, account));
  }

  #inner(): Authenticator {
    const base = this.#base();
    if (base === null) return this.#configured();
    // A reload keeps the callout and its pending requests. Its configuration cannot change.
    this.#callout ??= new Callout(base, this.#host, { seed: this.#seed, curve: this.curve });
    this.#callout.authenticator.rebase(base);
    return this.#callout.authenticator;
  }

  async #accountFault(account: string): Promise<string | null> {
    if (this.operator !== null) return this.operator.accountFault(account);
    const { options, engine } = this.#host;
    const isKnown = hasAccount(options, engine.options.systemAccount, account);
    return isKnown ? null : `there is no account "${account}"`;
  }

  #base(): CalloutBase | null {
    const { options } = this.#host;
    if (this.operator !== null) {
      const { defaultSentinel, resolverPinnedAccounts: pinned, pinsNoAccount } = options;
      const { leafnodes, trustedProxies } = authOptions(options, "");
      const auth = this.operator.authenticator({
        defaultSentinel: defaultSentinel ?? "",
        pinnedAccounts: pinned.length > 0 || pinsNoAccount === true ? pinned : null,
        systemAccount: this.operator.settings.systemAccount,
        trustedProxies,
        leafnodes,
      });
      return { mode: "operator", auth };
    }
    const callout = options.authorization?.authCallout ?? null;
    if (callout === null) return null;
    return {
      mode: "config",
      auth: this.#configured(),
      options: { ...callout, xkey: callout.xkey ?? "" },
    };
  }

  #configured(): ConfigAuthenticator {
    const { options, crypto, log } = this.#host;
    const configured = new ConfigAuthenticator(
      authOptions(options, this.#inventedUser),
      crypto,
      log,
      this.admissions,
    );
    this.#inventedUser = configured.inventedUser;
    return configured;
  }
}

/**
 * Delivers asynchronous verdicts inside an engine call, which updates the engine's time and timer.
 */
class EngineAuthenticator implements Authenticator {
  readonly #inner: Authenticator;
  readonly #program: ProgramUsers;
  readonly #gate: LoginGate;
  readonly #host: AuthenticationHost;

  constructor(
    inner: Authenticator,
    program: ProgramUsers,
    gate: LoginGate,
    host: AuthenticationHost,
  ) {
    this.#gate = gate;
    this.#program = program;
    this.#inner = inner;
    this.#host = host;
  }

  required(type: ConnectionType): boolean {
    return this.#inner.required(type);
  }

  advertised(type: ConnectionType): boolean {
    return this.#inner.advertised(type);
  }

  admitsWithoutConnect(type: ConnectionType): boolean {
    return this.#inner.admitsWithoutConnect(type);
  }

  needsNonce(): boolean {
    return this.#inner.needsNonce();
  }

  authenticate(request: AuthRequest, later: (verdict: AuthVerdict) => void): AuthVerdict | null {
    const resume = (): void => {
      const verdict = this.#host.engine.authenticator.authenticate(request, later);
      if (verdict !== null) later(verdict);
    };
    if (this.#gate.holds(request, guarded(request, "a login", resume))) return null;
    const { round } = this.#program;
    const onVerdict = (verdict: AuthVerdict): void => {
      const { authenticator } = this.#host.engine;
      // If a reload happened meanwhile, check the accepted login against the new options.
      const isStale =
        verdict.ok &&
        (verdict.source === "hook" ? round !== this.#program.round : authenticator !== this);
      const fresh = isStale ? authenticator.authenticate(request, later) : verdict;
      if (fresh !== null) later(fresh);
    };
    const deliver = onEngine(this.#host, guarded(request, "a login", onVerdict));
    try {
      return this.#inner.authenticate(request, deliver);
    } catch (error) {
      // A reload checks all links in one engine call, which must continue with the next link.
      this.#host.log("error", request.link, internalErrorText("a login", error));
      return FAILED_LOGIN;
    }
  }
}
