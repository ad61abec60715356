/**
 * Authenticates incoming leaf links by `leafnodes { authorization {} }`: a single user, an nkey or
 * a list of users. If the block has none of these, leaf links authenticate like clients.
 */
import type { AuthVerdict, RefusedUser } from "../../core/index.ts";
import {
  accept,
  refuse,
  warnOfConnectUser,
  type LoginAttempt,
  type ProxyCheck,
} from "../login-attempt.ts";
import { certificateUser } from "./certificate-user.ts";
import type { AuthLog, Crypto } from "../crypto.ts";
import { signatureFault } from "../keys/nkeys.ts";
import { checkPassword } from "./passwords.ts";
import { GLOBAL_ACCOUNT, type LeafAuthOptions, type LeafUserEntry } from "./users.ts";

export class LeafAuthorization {
  readonly #options: LeafAuthOptions;
  readonly #users: ReadonlyMap<string, LeafUserEntry>;
  readonly #proxies: ProxyCheck;
  readonly #crypto: Crypto;
  readonly #log: AuthLog;

  constructor(options: LeafAuthOptions, proxies: ProxyCheck, crypto: Crypto, log: AuthLog) {
    this.#options = options;
    // Of entries with one name, the first counts.
    this.#users = new Map(options.users.toReversed().map((entry) => [entry.user, entry]));
    this.#proxies = proxies;
    this.#crypto = crypto;
    this.#log = log;
  }

  decide(attempt: LoginAttempt, later: (verdict: AuthVerdict) => void): AuthVerdict | null {
    const { user, pass, nkey, account, proxyRequired } = this.#options;
    if (user !== "") {
      return this.#admit(attempt, { user, pass, account, proxyRequired }, later);
    }
    if (nkey !== "") return this.#admitNkey(attempt);
    const entry = this.#options.tlsMap ? this.#certificateUser(attempt) : this.#named(attempt);
    return entry === null ? refuse(attempt) : this.#admit(attempt, entry, later);
  }

  #named(attempt: LoginAttempt): LeafUserEntry | null {
    const { user } = attempt.credentials;
    return this.#users.get(user) ?? null;
  }

  #certificateUser(attempt: LoginAttempt): LeafUserEntry | null {
    const { request } = attempt;
    const byName = (name: string): LeafUserEntry | null => this.#users.get(name) ?? null;
    // Here nats-server compares texts alone, never distinguished names.
    const candidates = (): [string, LeafUserEntry][] => [];
    const entry = certificateUser(request.tls, { byName, candidates }, this.#log, request.link);
    if (entry === null) return null;
    warnOfConnectUser(attempt, this.#log);
    attempt.credentials = { ...attempt.credentials, user: entry.user };
    return entry;
  }

  #proxied(attempt: LoginAttempt, required: boolean): RefusedUser | null {
    return this.#proxies.identify(attempt) ?? this.#proxies.demand(attempt, required);
  }

  #admit(
    attempt: LoginAttempt,
    entry: LeafUserEntry,
    later: (verdict: AuthVerdict) => void,
  ): AuthVerdict | null {
    const required = entry.proxyRequired || this.#options.proxyRequired;
    const unproxied = this.#proxied(attempt, required);
    if (unproxied !== null) return unproxied;
    if (entry.user !== attempt.credentials.user) return refuse(attempt);
    const conclude = (ok: boolean): AuthVerdict =>
      ok ? accept(attempt, `user:${entry.user}`, bound(entry.account)) : refuse(attempt);
    const { credentials, request } = attempt;
    const ok = checkPassword(this.#crypto, entry.pass, credentials.pass, request, (late) =>
      later(conclude(late)),
    );
    return ok === null ? null : conclude(ok);
  }

  #admitNkey(attempt: LoginAttempt): AuthVerdict {
    const { nkey, account, proxyRequired } = this.#options;
    const unproxied = this.#proxied(attempt, proxyRequired);
    if (unproxied !== null) return unproxied;
    const { credentials, request } = attempt;
    if (credentials.nkey !== nkey) return refuse(attempt);
    const fault = signatureFault(this.#crypto, nkey, credentials.sig, request);
    if (fault === null) return accept(attempt, `nkey:${nkey}`, bound(account));
    this.#log("debug", request.link, fault);
    return refuse(attempt);
  }
}

function bound(account: string): string {
  return account === "" ? GLOBAL_ACCOUNT : account;
}
