/**
 * Runs operator mode. Accounts are loaded through a resolver on first use. Their claims are applied
 * to the engine's accounts and to open links, and applied again when they change.
 */
import {
  ClaimsService,
  JwtStore,
  MemoryResolver,
  OLDER_JWT,
  OperatorAccounts,
  OperatorAuthenticator,
  peekClaims,
  pushAgain,
  StoreResolver,
  UrlResolver,
  encodeBase64Url,
  fetchAccount,
  type AccountClaimsView,
  type AccountLookup,
  type AccountResolver,
  type AuthLog,
  type Crypto,
  type Fetched,
  type HttpGet,
  type JwtFiles,
  type OperatorAuthOptions,
  type SavedRevocations,
} from "../../auth/index.ts";
import type { Options } from "../../config/index.ts";
import {
  type Account,
  defineAccounts,
  emptySpec,
  type Engine,
  messageOf,
  withCause,
  type Millis,
  type Task,
} from "../../core/index.ts";
import type { AccountFacts } from "../../monitoring/index.ts";
import type { SharedAccount } from "./accounts.ts";
import { StorePreload } from "./store-preload.ts";
import { validImports, type ValidImports } from "./token-imports.ts";
import { reloadUrlResolver } from "./url-resolver.ts";
import { expireLinks, updateLinks } from "./apply-claims.ts";
import { ClaimsResponder } from "./claims-service.ts";
import { inBackground, onEngine } from "../../runtime/background-errors.ts";
import { accountFacts } from "./operator-facts.ts";
import { operatorSettings, type OperatorSettings } from "./operator-settings.ts";
import type { Slices } from "../sliced-tasks.ts";
import { StartError } from "../../runtime/start-error.ts";
import { Timer } from "../../runtime/timer.ts";
import { loggingRequester } from "../../core/runtime/guard.ts";

/** The directory in which a FULL or CACHE resolver stores its JWTs. */
interface JwtFolder extends JwtFiles {
  /** The absolute path, for logs. */
  readonly path: string;
}

export interface OperatorHost {
  readonly engine: Engine;
  readonly crypto: Crypto;
  /** Applies new claims to the affected links in time slices. */
  readonly slices: Slices;
  readonly log: AuthLog;
  readonly options: Options;
  /** The HTTP client of a URL resolver, configured by the `resolver_tls` block. */
  accountGet(): HttpGet;
  /** Throws an error that says why the directory cannot be used. */
  openDirectory(path: string): JwtFolder;
  /** Throws a StartError if their file is damaged. */
  openRevocations(): SavedRevocations;
  /** The current value of the `server` field in replies. */
  serverInfo(): object;
  /** Applies the exports, imports, mappings and limits of an account. */
  applyAccount(account: SharedAccount): void;
  accountDeleted?(key: string): void;
  /** Must be called after each outside call into the engine, to update the engine's timer. */
  afterCall(): void;
}

/**
 * How many accounts get their own counter when the resolver is too full for their JWT. Further
 * accounts are counted under the system account.
 */
const MAX_COUNTED_ACCOUNTS = 256;
const BOOTSTRAP_EVERY: Millis = 1000;

export class OperatorMode {
  /** Called when an account with an auth callout has changed, has expired or was deleted. */
  onCalloutChanged: (account: string) => void = () => {};
  settings: OperatorSettings;
  readonly accounts: OperatorAccounts;
  readonly #host: OperatorHost;
  readonly #resolver: AccountResolver;
  readonly #store: JwtStore | null;
  readonly #preload: StorePreload;
  readonly #claims: ClaimsResponder;
  /**
   * One timer per account, for the expiry of its claims or of an activation that an import needs.
   */
  readonly #timers = new Map<string, Timer>();
  /** Accounts that have their own counter for the resolver's `limit`. */
  readonly #countedAccounts = new Set<string>();
  /** The valid imports of each account. */
  readonly #validImports = new Map<string, ValidImports>();
  readonly #importers = new Map<string, Set<string>>();
  readonly #requester = loggingRequester((text) => this.#log("error", text));
  #bootstrap: Timer | null = null;
  #built = false;
  #started = false;

  constructor(settings: OperatorSettings, host: OperatorHost) {
    this.settings = settings;
    this.#host = host;
    const { crypto } = host;
    // Do not log the lookups that happen before the server has started.
    const log: AuthLog = (level, link, text) => {
      if (this.#started) host.log(level, link, text);
    };
    this.#store = this.#openStore();
    this.#preload = new StorePreload(settings.systemAccount, host.log);
    this.#resolver = this.#makeResolver();
    const changed = (view: AccountClaimsView, before: AccountClaimsView | null): void =>
      this.#changed(view, before);
    const templates = {
      maxBytes: () => host.options.maxTemplateSize,
      reached: (account: string) => host.engine.limits.report("max_template_size", account),
    };
    const platform = { crypto, log, templates, saved: host.openRevocations() };
    this.accounts = new OperatorAccounts(this.#resolver, settings.trust, platform, changed);
    const { systemAccount } = settings;
    const service = new ClaimsService(
      {
        systemAccount,
        serverInfo: () => host.serverInfo(),
      },
      this.accounts,
      crypto,
      log,
    );
    const inbox = `$SYS._INBOX.${encodeBase64Url(crypto.randomBytes(6))}`;
    const claimsHost = {
      get engine() {
        return host.engine;
      },
      log,
      systemAccount,
      hasHubs: () =>
        host.options.leafnodes.remotes.some(
          (one) => one.account === systemAccount && !one.disabled && !one.hub,
        ),
      afterCall: () => host.afterCall(),
    };
    this.#claims = new ClaimsResponder(claimsHost, service, this.#store, inbox);
    this.#built = true;
  }

  authenticator(options: OperatorAuthOptions): OperatorAuthenticator {
    return new OperatorAuthenticator(options, this.accounts, this.#host.crypto, this.#host.log);
  }

  /** Checks that the resolver responds, and loads the system account. Rejects with a StartError. */
  async prepare(): Promise<void> {
    if (this.#resolver instanceof UrlResolver) {
      const resolver = this.#resolver;
      const fault = await new Promise<string | null>((resolve) => {
        resolver.probe(resolve);
      });
      if (fault !== null) throw withCause(new StartError("BAD_OPTIONS", fault), "unreachable");
    }
    const { systemAccount, operators } = this.settings;
    if (systemAccount === "" || (this.#store !== null && operators.length === 0)) return;
    const [operator] = operators;
    const mayWait = operator !== undefined && this.#resolver.kind !== "memory";
    const fetched = mayWait ? await this.#fetch(systemAccount) : null;
    const found = fetched?.ok === false ? fetched : await this.lookup(systemAccount);
    if (found.ok) return;
    const fault =
      this.#store === null ? null : storedFault(this.#store, this.accounts, systemAccount);
    if (operator === undefined || (fault === null && fetched?.ok !== false))
      throw new StartError("BAD_OPTIONS", `error resolving system account: ${found.error}`);
    if (fault !== null)
      this.#log("error", `The system account admits nobody until its JWT is repaired: ${fault}`);
    this.accounts.addPlaceholder(systemAccount, operator.subject, fault === null);
  }

  /** Starts answering requests. Throws a StartError. */
  start(): void {
    const { systemAccount, resolver, operators } = this.settings;
    this.#started = true;
    if (this.#store !== null && operators.length === 0) {
      throw new StartError("BAD_OPTIONS", "Could not start resolver: no operator key found");
    }
    if (systemAccount !== "")
      this.#claims.start(resolver.type === "full" ? resolver.interval : null);
    if (this.#store !== null && (resolver.type === "full" || resolver.type === "cache")) {
      const which = resolver.type === "full" ? "all" : "some";
      const { path } = openDirectory(this.#host, resolver.dir);
      this.#log("notice", `Managing ${which} jwt in exclusive directory ${path}`);
    }
    if (this.accounts.loaded(systemAccount)?.jwt === "") this.#awaitSystemAccount(systemAccount);
  }

  stop(): void {
    this.#claims.stop();
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
    this.#bootstrap?.cancel();
  }

  /** Returns an account, fetching it first if it is not loaded. */
  lookup(key: string): Promise<AccountLookup> {
    return new Promise((resolve) => {
      const lookup = this.accounts.lookup(key, resolve, this.#requester);
      if (lookup !== null) resolve(lookup);
    });
  }

  /**
   * Stores a JWT that another thread of this process signed. It needs no verification, so this is
   * much cheaper than an update request. Returns false if the caller must send a request instead,
   * because there are other servers or there is no store.
   */
  takeSigned(account: string, jwt: string, expires: number): boolean {
    const store = this.#store;
    if (store === null || this.#claims.others > 0) return false;
    let taken = false;
    onEngine(this.#host, () => {
      taken = store.save(account, jwt, expires) === null;
    })();
    return taken;
  }

  /** Applies a JWT from another server as a memory resolver applies a push, if it is newer than the account's. */
  takeIfNewer(key: string, jwt: string): void {
    const { accounts } = this;
    const own = accounts.lookup(key, () => {}, this.#requester);
    if (own?.ok === true && own.account.claims.issuedAt >= peekClaims(jwt).issuedAt) return;
    const fault = accounts.savesRevocations
      ? accounts.updateAndSave(key, jwt)
      : accounts.update(key, jwt);
    if (fault === null) this.#log("notice", `Took a newer JWT of account ${key} from the cluster`);
    else this.#log("error", `The cluster has a newer JWT of account ${key}: ${fault}`);
  }

  /** What monitoring shows of an account; null if it is not loaded. */
  facts(key: string): AccountFacts | null {
    const loaded = this.accounts.loaded(key);
    const spec = this.#host.engine.accounts.get(key)?.spec ?? null;
    if (loaded === null || spec === null) return null;
    return accountFacts(loaded, this.accounts, this.#validImports.get(key)?.imports ?? [], spec);
  }

  /**
   * Re-reads the resolver's directory and the preload after a reload. Only a memory resolver deletes
   * the accounts that have left the preload.
   */
  reloaded(): void {
    this.#followOperators();
    this.accounts.rereadRevocations();
    if (this.#store !== null) this.#host.slices.add(this.#reloadStore(this.#store));
    this.#followOptions();
    if (this.#resolver instanceof MemoryResolver) this.#followPreload(this.#resolver);
    if (this.#store === null) this.#dropUntrusted();
  }

  *#reloadStore(store: JwtStore): Task {
    yield* store.reload((account, fault) =>
      this.#log("error", `Account ${account} not reloaded: ${fault}`),
    );
    yield* this.#preload.write(store, this.#host.options.resolverPreload ?? {});
    // This comes last, because the same reload may bring JWTs that a new key has signed.
    this.#dropUntrusted();
  }

  #dropUntrusted(): void {
    for (const { claims, jwt } of this.accounts.all())
      if (jwt !== "" && !this.accounts.isTrusted(claims.issuer))
        this.#drop(claims.subject, "untrusted issuer");
  }

  /** Applies renewed operator JWTs, which may have other signing keys and dates. */
  #followOperators(): void {
    const { options, crypto } = this.#host;
    const renewed = operatorSettings(options, crypto, options.operator);
    if (renewed === null) return;
    this.settings = { ...this.settings, operators: renewed.operators, trust: renewed.trust };
    this.accounts.setTrust(renewed.trust);
  }

  /** A pushed JWT stays in force unless the preload has changed and is at least as new. */
  #followPreload(resolver: MemoryResolver): void {
    const preload = new Map(Object.entries(this.#host.options.resolverPreload ?? {}));
    const keep = (name: string): void =>
      this.#log(
        "notice",
        `Reloaded: keeping newer claims for account "${name}"; preload in config is stale`,
      );
    // An account that has had no login yet is not loaded, and must not be rolled back either.
    for (const [name, jwt] of preload) {
      const held = resolver.fetch(name);
      if (!held.ok || held.jwt === jwt || this.accounts.loaded(name) !== null) continue;
      const isNewer = peekClaims(held.jwt).issuedAt > peekClaims(jwt).issuedAt;
      if (!isNewer || !this.accounts.verify(held.jwt).ok) continue;
      preload.set(name, held.jwt);
      keep(name);
    }
    const before = resolver.replace(preload);
    for (const { view, claims, jwt: inUse } of this.accounts.all()) {
      const { name } = view;
      const jwt = preload.get(name);
      if (jwt === undefined) this.#drop(name, "removed");
      if (jwt === undefined || jwt === inUse) continue;
      const offered = this.accounts.decode(jwt);
      const isUnchanged = jwt === before.get(name) && this.accounts.isTrusted(claims.issuer);
      if (isUnchanged || (offered.ok && this.accounts.isNewerThan(name, offered.claims.issuedAt)))
        keep(name);
      else if (this.accounts.update(name, jwt) !== null) this.#drop(name, "bad claims");
    }
  }

  #drop(account: string, why: string): void {
    if (account === this.settings.systemAccount) return;
    this.#log("notice", `Reloaded: deleting account [${why}]: "${account}"`);
    this.#deleted(account);
  }

  /** Applies the claims of all loaded accounts again, under the current options. */
  applyAll(): void {
    for (const { view } of this.accounts.all()) this.#apply(view);
  }

  /** Why a leaf remote cannot be bound to this account now; null if it can. */
  async accountFault(key: string): Promise<string | null> {
    const lookup = await this.lookup(key);
    if (lookup.ok) return null;
    return `Unable to lookup account ${key} for solicited leafnode connection: ${lookup.error}`;
  }

  #openStore(): JwtStore | null {
    const { resolver } = this.settings;
    const { crypto } = this.#host;
    if (resolver.type !== "full" && resolver.type !== "cache") return null;
    const isCache = resolver.type === "cache";
    const deleting = isCache || resolver.hardDelete ? "remove" : "rename";
    return new JwtStore(
      {
        limit: resolver.limit,
        evict: isCache,
        deleting: isCache || resolver.allowDelete ? deleting : "no",
        ttl: resolver.ttl,
      },
      openDirectory(this.#host, resolver.dir),
      crypto,
      {
        trusts: (issuer) => this.settings.trust.trustedKeys.includes(issuer),
        issuerKeys: () => this.settings.trust.keys,
        changed: (account) => this.#stored(account),
        deleted: (account) => this.#deleted(account),
        stillOffered: (account) =>
          this.#log("warn", `Another server still has a deleted JWT: ${pushAgain(account)}`),
        restored: (account) =>
          this.#log("notice", `Account ${account} restored: the other resolvers still have it`),
        inUse: (account) => this.#inUse(account),
        full: (account) => this.#limitReached(account),
        failed: (account, not, fault) =>
          this.#log("error", `Account ${account} not ${not}: ${fault}`),
        repaired: (account) => {
          const jwt = this.#host.options.resolverPreload?.[account];
          if (this.#store !== null) this.#preload.retry(this.#store, account, jwt);
        },
      },
    );
  }

  /**
   * The JWT in use for an account. A JWT issued in the future does not count, so that deleting its
   * file lets a correct one replace it.
   */
  #inUse(account: string): string | null {
    const loaded = this.#built ? this.accounts.loaded(account) : null;
    if (loaded === null || loaded.jwt === "") return null;
    return loaded.claims.issuedAt * 1000 <= this.#host.crypto.now() ? loaded.jwt : null;
  }

  #followOptions(): void {
    const [store, before, { resolver }] = [this.#store, this.settings.resolver, this.#host.options];
    if (resolver === null) return;
    const [was, is] = [before, resolver].map((one) => JSON.stringify({ ...one, limit: 0 }));
    if (was !== is) {
      const text = "The resolver stays as it is: changes other than its limit need a restart";
      this.#host.log("warn", null, text);
    } else if (this.#resolver instanceof UrlResolver) reloadUrlResolver(this.#resolver, this.#host);
    else if (store !== null && "limit" in resolver && resolver.limit !== store.options.limit) {
      this.#log("notice", `Reloaded: resolver limit = ${resolver.limit}`);
      this.#host.slices.add(store.setLimit(resolver.limit));
    }
  }

  #limitReached(account: string): void {
    // The preload is stored before the engine exists, and logs its own failures.
    if (!this.#started) return;
    const named = this.#countedAccounts;
    if (named.size < MAX_COUNTED_ACCOUNTS) named.add(account);
    const whose = named.has(account) ? account : this.settings.systemAccount;
    this.#host.engine.limits.report("limit of the resolver", whose);
  }

  #makeResolver(): AccountResolver {
    const { resolver } = this.settings;
    const preload = Object.entries(this.#host.options.resolverPreload ?? {});
    if (resolver.type === "memory") return new MemoryResolver(preload);
    if (resolver.type === "url") {
      if (preload.length > 0) {
        const text =
          "resolver preloads only available for writeable resolver types MEM/DIR/CACHE_DIR";
        throw new StartError("BAD_OPTIONS", text);
      }
      return new UrlResolver(resolver.url, this.#host.accountGet());
    }
    const store = this.#store;
    if (store === null) throw new Error("a resolver of this type has a store");
    for (const _ of this.#preload.write(store, this.#host.options.resolverPreload ?? {}));
    return new StoreResolver(resolver.type, store, (account, later) =>
      this.#claims.lookup(account, resolver.timeout, later),
    );
  }

  #fetch(account: string): Promise<Fetched> {
    return new Promise((resolve) => {
      const fetched = fetchAccount(this.#resolver, account, resolve);
      if (fetched !== null) resolve(fetched);
    });
  }

  /**
   * Polls for the system account's JWT. Meanwhile, users of the placeholder account may push it.
   */
  #awaitSystemAccount(key: string): void {
    this.#log("notice", "Using bootstrapping system account");
    const retry = (): void => {
      const fetched = this.#fetch(key).then((found) => this.#systemAccountFound(key, found));
      inBackground((level, _, text) => this.#host.log(level, null, text), "bootstrap", fetched);
    };
    this.#bootstrap = new Timer(retry, { unref: true }).every(BOOTSTRAP_EVERY);
  }

  #systemAccountFound(key: string, fetched: Fetched): void {
    if (!fetched.ok || this.#bootstrap === null) return;
    if (![null, OLDER_JWT].includes(this.accounts.update(key, fetched.jwt))) return;
    this.#bootstrap.cancel();
    this.#bootstrap = null;
    this.#log("notice", "System account fetched and updated");
  }

  /** Called when a JWT was saved in the store. */
  #stored(account: string): void {
    // Preloaded JWTs are saved during construction, before any account is loaded.
    if (!this.#built) return;
    this.#claims.stored(account);
    const jwt = this.accounts.loaded(account) === null ? null : this.#store?.load(account);
    if (typeof jwt !== "string") return;
    const fault = this.accounts.update(account, jwt, this.#inUse(account) === null);
    if (fault === null) return;
    const who = this.#resolver.kind === "cache" ? "CacheDirResolver" : "DirResolver";
    this.#log("error", `${who} - Update for account "${account}" resulted in error ${fault}`);
  }

  #deleted(key: string): void {
    const loaded = this.accounts.loaded(key);
    if (loaded === null) return;
    const { engine } = this.#host;
    this.#log("debug", `Disable account ${key} due to remove`);
    this.accounts.remove(key);
    this.#timers.get(key)?.cancel();
    this.#timers.delete(key);
    this.#validImports.delete(key);
    this.#host.accountDeleted?.(key);
    const account = engine.account(key);
    const limits = { maxConnections: 0, maxLeafNodes: 0, maxSubscriptions: 0, maxPayload: 0 };
    // Each import holds a subscription, and could still relay messages to the account's importers.
    defineAccounts(engine, [{ ...emptySpec(key), label: account.label, limits }]);
    this.#host.slices.add(expireLinks(engine, account));
    this.#calloutChanged(loaded.view);
  }

  #calloutChanged({ name, claims }: AccountClaimsView): void {
    if (claims.authorization.authUsers.length > 0) this.onCalloutChanged(name);
  }

  /** Applies new or replaced claims: at once for new connections, and in slices for open links. */
  #changed(view: AccountClaimsView, before: AccountClaimsView | null): void {
    const { engine } = this.#host;
    try {
      this.#apply(view);
    } finally {
      // Revocations take effect even if the rest of the claims cannot be applied.
      if (before !== null) {
        this.#host.slices.add(updateLinks(engine, this.accounts, before, view));
        this.#calloutChanged(before);
      }
    }
    const importers = this.#importers.get(view.name);
    if (importers !== undefined && importers.size > 0)
      this.#host.slices.add(this.#reapply(importers));
  }

  *#reapply(importers: ReadonlySet<string>): Generator<void> {
    for (const key of importers) {
      const importer = this.accounts.loaded(key);
      if (importer !== null) this.#apply(importer.view);
      yield;
    }
  }

  #apply(view: AccountClaimsView): void {
    for (const key of new Set(view.imports.map((each) => each.account)))
      this.#needExporter(view, key);
    const held = validImports(
      view,
      (key) => this.accounts.loaded(key),
      this.#host.crypto,
      (key) => this.#validImports.get(key),
      this.settings.systemAccount,
    );
    if (held.fault !== null) this.#log("error", held.fault);
    this.#validImports.set(view.name, held);
    this.#host.applyAccount({ ...view, imports: held.imports });
    this.#schedule(view, held.until);
  }

  /**
   * Loads an exporter, and registers the importer to be applied again when the exporter changes.
   */
  #needExporter(view: AccountClaimsView, key: string): void {
    const importers = this.#importers.get(key) ?? new Set();
    importers.add(view.name);
    this.#importers.set(key, importers);
    if (this.accounts.loaded(key) !== null) return;
    const conclude = (lookup: AccountLookup): void => {
      if (lookup.ok) return;
      for (const { account, subject, kind } of view.imports) {
        if (account !== key) continue;
        const what = `for import of [${subject}] ${kind} (err=${lookup.error})`;
        this.#log("debug", `Can't locate account [${key}] ${what}`);
      }
    };
    const lookup = this.accounts.lookup(key, conclude, this.#requester);
    if (lookup !== null) conclude(lookup);
  }

  #schedule(view: AccountClaimsView, activationsEnd: Millis | null): void {
    this.#timers.get(view.name)?.cancel();
    this.#timers.delete(view.name);
    const at = Math.min(view.expires ?? Infinity, activationsEnd ?? Infinity);
    if (at === Infinity) return;
    const timer = new Timer(
      onEngine(this.#host, () => this.#due(view.name)),
      { unref: true },
    );
    this.#timers.set(view.name, timer.after(at - this.#host.crypto.now()));
  }

  /** Reschedules the expiry of claims and activations after the system clock has changed. */
  clockSet(): void {
    this.#host.slices.add(this.#recheck());
  }

  *#recheck(): Generator<void> {
    for (const { view } of this.accounts.all()) {
      this.#timers.get(view.name)?.cancel();
      this.#due(view.name);
      yield;
    }
  }

  #due(key: string): void {
    this.#timers.delete(key);
    const loaded = this.accounts.loaded(key);
    if (loaded === null) return;
    if (!this.accounts.isExpired(loaded)) {
      this.#apply(loaded.view);
      return;
    }
    const account: Account = this.#host.engine.account(key);
    this.#host.slices.add(expireLinks(this.#host.engine, account));
    this.#calloutChanged(loaded.view);
  }

  #log(level: "notice" | "debug" | "warn" | "error", text: string): void {
    this.#host.log(level, null, text);
  }
}

/** Why the stored JWT of an account cannot be read or decoded; null if it can, or if there is none. */
function storedFault(store: JwtStore, accounts: OperatorAccounts, key: string): string | null {
  const jwt = store.readFault(key) === null ? store.lookUp(key) : null;
  const decoded = jwt === null ? null : accounts.decode(jwt);
  return decoded?.ok === false ? decoded.error : store.readFault(key);
}

function openDirectory(host: OperatorHost, path: string): JwtFolder {
  try {
    return host.openDirectory(path);
  } catch (error) {
    const reason = messageOf(error);
    throw new StartError("BAD_OPTIONS", reason, error);
  }
}
