/**
 * The accounts of a server in operator mode. Each is fetched from the resolver on first use, and
 * replaced when newer claims arrive.
 *
 * Every loaded account was signed by a trusted key and was valid when it was loaded.
 */
import type { Millis } from "../../core/index.ts";
import { readAccount, type AccountClaims, type UserScope } from "../claims/account.ts";
import { accountIssues } from "../claims/account-check.ts";
import { viewAccount, type AccountClaimsView } from "../claims/account-view.ts";
import { isBlocking } from "../claims/validation-issues.ts";
import { decodeAs, type Decoded } from "../claims/jwt.ts";
import type { TemplateLimit } from "../claims/permission-template.ts";
import type { AuthLog, Crypto } from "../crypto.ts";
import { fetchAccount, type AccountResolver, type Fetched } from "./resolver.ts";
import type { SavedRevocations } from "./saved-revocations.ts";
import { sweeper } from "../abandoned-logins.ts";
import { algorithmOfNkey } from "../../core/bytes/ml-dsa-nkey.ts";
import type { KeysById } from "../claims/ml-dsa-claims.ts";
import { lapseOf, type OperatorClaims, trustedKeys } from "../claims/operator.ts";
import { allowsKeys } from "../keys/algorithms.ts";
import type { Requester } from "../../core/contract/contract.ts";
import { guarded, internalErrorText } from "../../core/runtime/guard.ts";

export type AccountLookup =
  | { readonly ok: true; readonly account: LoadedAccount }
  | { readonly ok: false; readonly error: string };

export interface LoadedAccount {
  /** The claims of the JWT. Their revocations include the account's saved ones. */
  readonly claims: AccountClaims;
  readonly view: AccountClaimsView;
  /** The account JWT, or "" for the placeholder of a system account that is not available yet. */
  readonly jwt: string;
  /** The keys that may sign for this account, each with its scope or null. */
  readonly signers: ReadonlyMap<string, UserScope | null>;
  /** When the account was loaded, in monotonic time. */
  readonly since: Millis;
}

export interface OperatorTrust {
  /** Keys whose signature makes an account trusted. */
  readonly trustedKeys: readonly string[];
  /** The trusted keys whose accounts must sign users with a signing key, not the account key. */
  readonly strictKeys: readonly string[];
  /** The ML-DSA keys behind the IDs in `trustedKeys`. */
  readonly keys?: KeysById;
  /** Their dates limit how long their keys admit users. */
  readonly operators?: readonly OperatorClaims[];
}

/** Receives an account's new claims and its previous ones, which are null on the first load. */
export type AccountChanged = (view: AccountClaimsView, before: AccountClaimsView | null) => void;

/** A loaded account is not fetched again sooner than this. */
const FETCH_PAUSE: Millis = 1000;
/** A fetch that takes longer than this logs a warning. */
const FETCH_SLOW: Millis = 1000;
const LAPSE_LOG_PAUSE: Millis = 60_000;

/** The error for a JWT that would roll an account back, and so could undo a revocation. */
export const OLDER_JWT = "jwt is older than the stored jwt, it must be re-issued";

const LOOKUP = "an account lookup";

interface Waiter {
  readonly later: (lookup: AccountLookup) => void;
  readonly isWaiting: () => boolean;
}

interface Platform {
  readonly crypto: Crypto;
  readonly log: AuthLog;
  readonly templates: TemplateLimit;
  readonly saved?: SavedRevocations;
}

export class OperatorAccounts {
  readonly resolver: AccountResolver;
  /** How many logins named an account that is not pinned (`/varz`). */
  pinnedFails = 0;
  readonly templates: TemplateLimit;
  #trust: OperatorTrust;
  #lapseLogged: Millis = -Infinity;
  readonly #crypto: Crypto;
  readonly #log: AuthLog;
  readonly #saved: SavedRevocations | undefined;
  readonly #changed: AccountChanged;
  readonly #loaded = new Map<string, LoadedAccount>();
  /** Logins that wait for one fetch of an account. */
  readonly #waiting = new Map<string, Waiter[]>();
  readonly #sweepOccasionally = sweeper(() => this.#sweep());

  constructor(
    resolver: AccountResolver,
    trust: OperatorTrust,
    platform: Platform,
    changed: AccountChanged,
  ) {
    this.resolver = resolver;
    this.templates = platform.templates;
    this.#trust = trust;
    this.#crypto = platform.crypto;
    this.#log = platform.log;
    this.#saved = platform.saved;
    this.#changed = changed;
  }

  loaded(key: string): LoadedAccount | null {
    return this.#loaded.get(key) ?? null;
  }

  all(): IterableIterator<LoadedAccount> {
    return this.#loaded.values();
  }

  isTrusted(issuer: string): boolean {
    const { trustedKeys: keys } = this.#trust;
    return keys.includes(issuer) && allowsKeys(this.#crypto, algorithmOfNkey(issuer));
  }

  /** Why no operator is valid now, or null. */
  lapse(): string | null {
    return lapseOf(this.#trust.operators ?? [], this.#crypto.now());
  }

  /** Whether the operator of this key has expired or is not valid yet. Logs that once a minute. */
  hasLapsed(issuer: string): boolean {
    const owners = this.#trust.operators?.filter((one) => trustedKeys([one]).includes(issuer));
    const lapse = lapseOf(owners ?? [], this.#crypto.now());
    if (lapse !== null && this.#crypto.elapsed() - this.#lapseLogged >= LAPSE_LOG_PAUSE) {
      this.#lapseLogged = this.#crypto.elapsed();
      this.#log("error", null, `Logins are refused: ${lapse}; reload a renewed operator JWT`);
    }
    return lapse !== null;
  }

  /** Applies renewed operators to the loaded accounts. The caller removes the untrusted ones. */
  setTrust(trust: OperatorTrust): void {
    this.#trust = trust;
    for (const [key, { claims, jwt, signers }] of this.#loaded)
      if (jwt !== "" && this.#signersOf(claims).size !== signers.size) this.#set(key, claims, jwt);
  }

  get operatorKeys(): KeysById | undefined {
    return this.#trust.keys;
  }

  /** Under strict key usage the account's own key never signs, even if it lists itself. */
  #signersOf(claims: AccountClaims): LoadedAccount["signers"] {
    const { issuer, principal, signingKeys, strictSigningKeyUsage } = claims;
    const signers = new Map(signingKeys);
    if (strictSigningKeyUsage || this.#trust.strictKeys.includes(issuer)) signers.delete(principal);
    else signers.set(principal, null);
    return signers;
  }

  /** Whether an account was issued after this date, by a key that is still trusted. */
  isNewerThan(key: string, issuedAt: number): boolean {
    const claims = this.#loaded.get(key)?.claims;
    return claims !== undefined && claims.issuedAt > issuedAt && this.isTrusted(claims.issuer);
  }

  isExpired(account: LoadedAccount): boolean {
    const { expires } = account.view;
    return expires !== null && this.#crypto.now() >= expires;
  }

  /**
   * Returns the account, or returns null and calls `later` once. `later` may be dropped after
   * `isWaiting` has returned false. An exception in `later` fails only its requester.
   */
  lookup(
    key: string,
    later: Waiter["later"],
    from: Requester & Partial<Pick<Waiter, "isWaiting">>,
  ): AccountLookup | null {
    const account = this.#loaded.get(key);
    if (account !== undefined && !this.isExpired(account)) return { ok: true, account };
    if (account !== undefined) {
      this.#log("debug", null, `Requested account [${key}] has expired`);
      if (this.#crypto.elapsed() - account.since < FETCH_PAUSE) return expired();
    }
    this.#sweepOccasionally();
    const waiter = {
      later: guarded(from, LOOKUP, later),
      isWaiting: from.isWaiting ?? (() => true),
    };
    const waiting = this.#waiting.get(key);
    if (waiting !== undefined) {
      waiting.push(waiter);
      return null;
    }
    const asked = this.#crypto.elapsed();
    const fetched = fetchAccount(this.resolver, key, (late) => {
      const took = this.#crypto.elapsed() - asked;
      if (took > FETCH_SLOW) this.#log("warn", null, `Account [${key}] fetch took ${took / 1000}s`);
      this.#arrive(key, late);
    });
    if (fetched !== null) return this.#load(key, fetched);
    this.#waiting.set(key, [waiter]);
    return null;
  }

  /** Replaces the claims of a loaded account. Returns an error text or null. */
  update(key: string, jwt: string, mayBeOlder = false): string | null {
    const account = this.#loaded.get(key);
    if (account === undefined) return "account missing";
    if (account.jwt === jwt) {
      this.#log("debug", null, `Requested account update for [${key}], same claims detected`);
      return null;
    }
    const claims = this.#successor(key, jwt, mayBeOlder);
    if (typeof claims === "string") return claims;
    this.#set(key, claims, jwt);
    return null;
  }

  /** Whether pushes must go through `updateAndSave`. */
  get savesRevocations(): boolean {
    return this.resolver.kind === "memory" && this.#saved?.savesPushes === true;
  }

  /**
   * As `update`, but also saves the revocations of this JWT and of the one that it replaces. It first
   * loads an account that has had no login. The JWT applies even if the write fails.
   */
  updateAndSave(key: string, jwt: string): string | null {
    const fetched = this.#loaded.has(key) ? null : fetchAccount(this.resolver, key, () => {});
    const lookup = fetched === null ? null : this.#load(key, fetched);
    if (lookup?.ok === false) return lookup.error;
    const claims = this.#successor(key, jwt, false);
    if (typeof claims === "string") return claims;
    const replaced = this.#loaded.get(key)?.claims ?? claims;
    const fault = this.#saved?.add(key, [replaced.revocations, claims.revocations]) ?? null;
    this.#set(key, claims, jwt);
    return fault === null ? null : `the revocations last only until a restart: ${fault}`;
  }

  /** Applies a change of the saved revocations' file, such as that of `frond fleet install --force`. */
  rereadRevocations(): void {
    const failed = (fault: string): void =>
      this.#log("error", null, `The saved revocations stay as they are: ${fault}`);
    for (const key of this.#saved?.reread(failed) ?? []) {
      const jwt = this.#loaded.get(key)?.jwt ?? "";
      const decoded = this.decode(jwt);
      if (decoded.ok) this.#set(key, decoded.claims, jwt);
    }
  }

  /** The claims of a JWT that may replace the account's, or an error text. */
  #successor(key: string, jwt: string, mayBeOlder: boolean): AccountClaims | string {
    const checked = this.verify(jwt);
    if (!checked.ok) return checked.error;
    if (checked.claims.subject !== key) return "account validation failed";
    return !mayBeOlder && this.isNewerThan(key, checked.claims.issuedAt)
      ? OLDER_JWT
      : checked.claims;
  }

  /** Decodes an account JWT and verifies its signature, whether or not its issuer is trusted. */
  decode(jwt: string): Decoded<AccountClaims> {
    return decodeAs(this.#crypto, jwt.trim(), readAccount, this.#trust.keys);
  }

  /** Decodes an account JWT, and checks that it is valid and signed by a trusted key. */
  verify(jwt: string): Decoded<AccountClaims> {
    const decoded = this.decode(jwt);
    if (!decoded.ok) return decoded;
    const { claims } = decoded;
    const issues = accountIssues(this.#crypto, claims, this.#crypto.now());
    if (this.isTrusted(claims.issuer) && !isBlocking(issues, true)) return decoded;
    return { ok: false, error: "account validation failed" };
  }

  /**
   * Adds a system account without claims, so that its users can push the first JWTs. If it stands in
   * for a JWT that cannot be read, it admits nobody, because that JWT may revoke users.
   */
  addPlaceholder(key: string, operator: string, admitsUsers: boolean): void {
    const claims: AccountClaims = {
      ...PLACEHOLDER,
      subject: key,
      principal: key,
      issuer: operator,
    };
    const view = viewAccount(claims);
    const signers = admitsUsers ? this.#signersOf(claims) : new Map<string, null>();
    this.#loaded.set(key, { claims, view, jwt: "", signers, since: 0 });
    this.#changed(view, null);
  }

  /** Forgets a deleted account. */
  remove(key: string): void {
    this.#loaded.delete(key);
  }

  #sweep(): void {
    for (const [key, waiting] of this.#waiting)
      this.#waiting.set(
        key,
        waiting.filter(({ isWaiting }) => isWaiting()),
      );
  }

  #arrive(key: string, fetched: Fetched): void {
    const waiting = this.#waiting.get(key) ?? [];
    this.#waiting.delete(key);
    const lookup = this.#load(key, fetched);
    for (const { later } of waiting) later(lookup);
  }

  /** An exception fails the lookup, so that no login keeps waiting for it. */
  #load(key: string, fetched: Fetched): AccountLookup {
    const wasLoaded = this.#loaded.has(key);
    try {
      if ("thrown" in fetched) throw fetched.thrown;
      return this.#accept(key, fetched);
    } catch (error) {
      // The account's limits may not be in force, so the next login must load it again.
      if (!wasLoaded) this.#loaded.delete(key);
      this.#log("error", null, internalErrorText(LOOKUP, error));
      return { ok: false, error: "internal error" };
    }
  }

  #accept(key: string, fetched: Fetched): AccountLookup {
    const known = this.#loaded.has(key);
    const failed = (error: string): AccountLookup => (known ? expired() : { ok: false, error });
    if (!fetched.ok) {
      this.#log("warn", null, `Account fetch failed: ${fetched.error}`);
      return failed(fetched.error);
    }
    const checked = this.verify(fetched.jwt);
    if (!checked.ok) {
      if (!this.decode(fetched.jwt).ok)
        this.#log("warn", null, `Account ${key} has a damaged JWT: ${checked.error}`);
      return failed(checked.error);
    }
    if (checked.claims.subject !== key) return failed("account validation failed");
    if (this.isNewerThan(key, checked.claims.issuedAt)) return failed(OLDER_JWT);
    return { ok: true, account: this.#set(key, checked.claims, fetched.jwt) };
  }

  #set(key: string, own: AccountClaims, jwt: string): LoadedAccount {
    const revocations = this.#saved?.beside(key, own.revocations) ?? own.revocations;
    const claims = revocations === own.revocations ? own : { ...own, revocations };
    const before = this.#loaded.get(key)?.view ?? null;
    const signers = this.#signersOf(claims);
    const account = {
      claims,
      view: viewAccount(claims),
      jwt,
      signers,
      since: this.#crypto.elapsed(),
    };
    this.#loaded.set(key, account);
    this.#log("debug", null, `Updating account claims: ${key}/${claims.name}`);
    this.#changed(account.view, before);
    return account;
  }
}

function expired(): AccountLookup {
  return { ok: false, error: "account expired" };
}

const NO_SUBJECTS = { allow: [], deny: [] };

const PLACEHOLDER: AccountClaims = {
  audience: "",
  expires: 0,
  id: "",
  issuedAt: 0,
  issuer: "",
  name: "",
  notBefore: 0,
  subject: "",
  description: "",
  infoUrl: "",
  tags: [],
  imports: [],
  exports: [],
  limits: {
    subscriptions: -1,
    data: -1,
    payload: -1,
    imports: -1,
    exports: -1,
    wildcardExports: true,
    disallowBearer: false,
    connections: -1,
    leafnodes: -1,
  },
  jetStream: null,
  principal: "",
  strictSigningKeyUsage: false,
  signingKeys: new Map(),
  revocations: new Map(),
  defaultPermissions: { publish: NO_SUBJECTS, subscribe: NO_SUBJECTS, responses: null },
  mappings: new Map(),
  authorization: { authUsers: [], allowedAccounts: [], xkey: "" },
  trace: null,
  clusterTraffic: "",
};
